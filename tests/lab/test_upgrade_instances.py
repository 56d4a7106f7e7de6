"""Upgrades of the cloud with instances: the right one, and one that fails for want of nova's RPC pin."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.own_changes import UP, change
from tests.lab.support.releases import assert_only, rehearsal

pytestmark = [pytest.mark.long("upgrade-instances"), pytest.mark.timeout(3 * LIMIT)]


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    with described("instances", shipped("instances")) as made:
        made.run(*UP)
        yield replace(made, timeout=2 * LIMIT)


def test_the_canary_runs_on_and_a_server_is_created_in_every_phase(lab: Cli) -> None:
    result = rehearsal(lab, "2026.1")
    assert result["verdict"] == "pass"
    assert [phase["name"] for phase in result["phases"] if not phase["created"]["server"]] == []
    (canary,) = (check for check in result["checks"] if check["check"].startswith("nova: the instance answers"))
    assert "not rebooted" in canary["evidence"]
    assert_only(lab, "2026.1")
    lab.run("verify")


def test_without_novas_rpc_pin_the_phase_nova_fails(lab: Cli) -> None:
    if len(lab.workspace.topology.stack.history) > 1:
        lab.run("upgrade", "--back")
    change(lab, "settings: {nova: {upgrade_levels: {compute: null}}}")
    result = rehearsal(lab, "2026.1", "--no-snapshot", "--until", "nova.mixed", "--limit", "60", code=1)
    assert (result["verdict"], result["failed_phase"]) == ("fail", "nova")
    assert "servers failed" in result["problem"]
