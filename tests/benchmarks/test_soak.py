"""One cloud takes many faults in a row, under the standard load and without a restore."""

from __future__ import annotations

import random

import pytest

from halab import Cloud
from tests.lab.catalog import IN_CONTAINERS, survives
from tests.lab.cloud import own_cloud

pytestmark = [
    pytest.mark.long("soak"),
    pytest.mark.timeout(7200),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


def test_a_cloud_is_healthy_after_each_of_fifty_random_faults(cloud: Cloud) -> None:
    for name in random.Random(1).choices(IN_CONTAINERS, k=50):
        survives(cloud, name)
