"""Upgrades of a cloud from which a compute was removed. One cloud, in this order."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described
from tests.lab.day_two import hosts, servers_on, services_that_list, undisturbed
from tests.lab.instances import ONE_CONTROLLER
from tests.lab.support.own_changes import UP, change
from tests.lab.support.releases import assert_only

pytestmark = [pytest.mark.long("upgrade-instances"), pytest.mark.timeout(3 * LIMIT)]
#: What releases up to 1c9eb354 left of a removed compute in nova.
LEAVE_THE_ROW = "UPDATE nova.services SET deleted = 0, deleted_at = NULL WHERE host = 'compute-2'"


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    with described("removal", ONE_CONTROLLER) as made:
        made = replace(made, timeout=2 * LIMIT)
        made.run(*UP, "--no-verify")
        yield made


def test_the_upgrade_to_2026_1_passes_after_a_removal(lab: Cli) -> None:
    with attach(lab) as cloud, servers_on(cloud, ["compute-2"]) as servers:
        change(lab, "roles: {compute: {count: 1}}")
        lab.run(*UP, "--no-verify")
        assert (hosts(cloud, servers), services_that_list(cloud, "compute-2")) == (["compute-1"], set())
        change(lab, "release: '2026.1'")
        with undisturbed(cloud, servers):
            lab.run(*UP, "--no-verify")
    assert_only(lab, "2026.1")


def test_a_row_that_an_earlier_release_has_left_is_refused_until_a_repair(lab: Cli) -> None:
    with attach(lab) as cloud:
        cloud.sql(LEAVE_THE_ROW)
    report = json.JSONDecoder().raw_decode(lab.run("status", "--json", code=1))[0]
    assert report["troubles"] == ["compute-2 is no node of the stack, but is still known to nova"]
    change(lab, "release: '2026.2'")
    assert "compute-2 is no node of the stack" in lab.run(*UP, code=2)
    change(lab, "release: '2026.1'")
    assert "compute-2 is forgotten by nova" in lab.run(*UP, "--no-verify", "--repair")


def test_the_upgrade_to_2026_2_passes_and_the_cloud_is_verified(lab: Cli) -> None:
    change(lab, "release: '2026.2'")
    lab.run(*UP)
    assert_only(lab, "2026.2")
