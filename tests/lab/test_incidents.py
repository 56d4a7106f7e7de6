"""Operators' incidents, one after the other on one cloud of the default stack (tests/lab/incidents/)."""

from __future__ import annotations

import pytest

from halab import Cloud
from halab.upgrade import rehearse
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud
from tests.lab.incidents.api import TestApi
from tests.lab.incidents.data import TestNoFalseSuccessAndNoLoss
from tests.lab.incidents.drift import TestDrift
from tests.lab.incidents.health import TestHealth
from tests.lab.incidents.keystone import TestKeystone
from tests.lab.incidents.proxy import TestProxy
from tests.lab.incidents.scenarios import TestScenarios
from tests.lab.incidents.stock import TestStock
from tests.lab.incidents.verify import TestVerify

__all__ = [
    "TestApi",
    "TestDrift",
    "TestHealth",
    "TestKeystone",
    "TestNoFalseSuccessAndNoLoss",
    "TestProxy",
    "TestScenarios",
    "TestStock",
    "TestVerify",
]
pytestmark = [pytest.mark.timeout(LIMIT), own_cloud("collapsed", fence_proof=False, golden=False)]


@pytest.mark.thorough
def test_keystone_is_upgraded_under_probes_and_the_other_services_stay(cloud: Cloud) -> None:
    result = rehearse(cloud, "2026.1", until="keystone", snapshot=False)
    print(*result.phases, sep="\n")
    controllers = tuple(node.name for node in cloud.nodes if node.role == "controller")
    old, new = {"2025.1": controllers}, {"2026.1": controllers}
    assert result.releases == {"keystone": new, "glance": old, "placement": old}, result.problem
    assert [phase.name for phase in result.phases] == ["staging", "checks", "expand", "keystone", "afterwards"]
    # The first check is about seconds, which another test's cloud on the same host would decide.
    assert [check for check in result.checks[1:] if not check["ok"]] == []
    assert len(result.checks) > 10


@pytest.mark.thorough
def test_after_all_incidents_the_cloud_is_verified_and_has_no_drift(cloud: Cloud) -> None:
    cli(cloud).run("verify")
    cli(cloud).run("status", "--drift")
