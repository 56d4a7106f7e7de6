"""Operators' incidents, one after the other on one cloud of the default stack (tests/lab/incidents/)."""

from __future__ import annotations

import pytest

from halab import Cloud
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
def test_after_all_incidents_the_cloud_is_verified_and_has_no_drift(cloud: Cloud) -> None:
    cli(cloud).run("verify")
    cli(cloud).run("status", "--drift")
