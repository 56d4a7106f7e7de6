"""The measures against harm of a known size, and the observers against causes that the test has planted."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.fault import Scenario, checkers, faults, result, targets, workloads
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud
from tests.lab.support.calibration import assert_a_full_stop_is_measured, measure

pytestmark = [
    pytest.mark.long("measures"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


def test_a_full_stop_of_eight_seconds_is_reported_within_a_fifth(cloud: Cloud) -> None:
    assert_a_full_stop_is_measured(cloud, Service.GALERA, 8.0)


def test_the_errors_that_haproxy_hides_by_repeating_a_request_are_counted(cloud: Cloud) -> None:
    keys = "/etc/keystone/fernet-keys"
    member = targets.bystander(cloud, Service.KEYSTONE)
    fault = faults.Script(member, f"mv {keys} {keys}.saved", undo=f"[[ -d {keys} ]] || mv {keys}.saved {keys}")
    history = measure(cloud, {"login": workloads.Logins()}, fault, 15)
    print(f"[calibration] retries: {history.logs.retries}")
    assert len(history["login"].ok) == len(history["login"].operations)
    assert history.logs.retries["keystone"] >= 3


def test_a_crash_that_a_restart_hides_fails_the_checker_and_a_change_is_read_back(cloud: Cloud) -> None:
    member = targets.bystander(cloud, Service.MEMCACHED)
    history = measure(
        cloud, {"project": workloads.ProjectUpdates()}, faults.Script(member, "pkill -SEGV memcached"), 20
    )
    assert checkers.no_stale_resources("project")(history).ok
    crashed = checkers.no_crashes(member.name)(history)
    assert crashed.ok is False
    assert f"{member}: memcached.service: Main process exited" in crashed.evidence
    assert not [project for project in cloud.openstack().identity.projects() if project.name.startswith("halab-fault")]


@contextmanager
def busy_host() -> Iterator[None]:
    with ExitStack() as loops:
        for _ in range(4 * len(os.sched_getaffinity(0))):
            loop = loops.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
            loops.callback(loop.kill)
        yield


def test_on_a_saturated_host_costly_probes_slow_down_and_the_run_is_starved(cloud: Cloud) -> None:
    with Scenario(cloud, {"token": workloads.Tokens(), "ping": workloads.Pings()}) as run, busy_host():
        began = run.clock()
        run.sleep(25)
    history = run.history
    late = {
        name: [op for op in history[name].operations if began + 14 < op.start < began + 24]
        for name in run.history.tracks
    }
    assert len(late["token"]) <= 6
    assert len(late["ping"]) >= 80
    assert "saturated" in result.explanation(history)["starved"]
