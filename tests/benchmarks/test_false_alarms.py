"""Under the profile `fast`, a lossy network and busy cores raise no alarm for a long time."""

from __future__ import annotations

import os
import subprocess
from contextlib import ExitStack

import pytest

from halab import Cloud
from halab.fault.injection import Together
from tests.lab.cloud import own_cloud
from tests.lab.support.alarms import assert_no_alarm, lossy_network

pytestmark = pytest.mark.timeout(3600)
STACKS = [
    pytest.param(name, marks=[pytest.mark.long(f"alarms-{name}"), own_cloud(name, fence_proof=False, golden=False)])
    for name in ("collapsed", "keepalived")
]


@pytest.mark.parametrize("stack", STACKS, scope="class")
class TestFast:
    def test_ten_minutes_of_a_lossy_network_raise_no_alarm(self, cloud: Cloud, stack: str) -> None:
        assert_no_alarm(cloud, lossy_network(cloud), 600)

    def test_half_an_hour_of_busy_cores_raises_no_alarm(self, cloud: Cloud, stack: str) -> None:
        with ExitStack() as busy:
            for _ in os.sched_getaffinity(0):
                loop = busy.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
                busy.callback(loop.kill)
            assert_no_alarm(cloud, Together([], "all cores are busy"), 1800)
