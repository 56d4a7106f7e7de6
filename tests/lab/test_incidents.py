"""Operators' incidents, one after the other on one cloud of the default stack (tests/lab/incidents/)."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.cloud import LIMIT, Cloud, described, shipped
from tests.lab.incidents.data import TestNoFalseSuccessAndNoLoss
from tests.lab.incidents.drift import TestDrift
from tests.lab.incidents.health import TestHealth
from tests.lab.incidents.keystone import TestKeystone
from tests.lab.incidents.proxy import TestProxy
from tests.lab.incidents.stock import TestStock
from tests.lab.incidents.verify import TestVerify

__all__ = [
    "TestDrift",
    "TestHealth",
    "TestKeystone",
    "TestNoFalseSuccessAndNoLoss",
    "TestProxy",
    "TestStock",
    "TestVerify",
]
pytestmark = pytest.mark.timeout(LIMIT)


@pytest.fixture(scope="module")
def cloud() -> Iterator[Cloud]:
    with described("collapsed", shipped("collapsed")) as made:
        made.run("up", "--overcommit", "--no-fence-proof", "--no-golden")
        yield made
        made.down()


@pytest.mark.thorough
def test_after_all_incidents_the_cloud_is_verified_and_has_no_drift(cloud: Cloud) -> None:
    cloud.run("verify")
    cloud.run("status", "--drift")
