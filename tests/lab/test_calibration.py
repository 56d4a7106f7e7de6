"""The measures against harm of a known size, and the observers against causes that the test has planted."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.fault import Fault, History, Scenario, Workload, checkers, faults, result, targets, workloads
from halab.fault.measure.harm import harm_of
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud, sh, undone

pytestmark = [pytest.mark.long("measurement"), pytest.mark.timeout(LIMIT), own_cloud("collapsed", fence_proof=False)]

#: While the variable `harm` is set, every fourth request for keystone's version page gets an error.
EVERY_FOURTH = """
    http-request set-var(proc.seen) var(proc.seen,0),add(1) if { path /v3 } { var(proc.harm,0) -m int eq 1 }
    http-request return status 503 if { path /v3 } { var(proc.harm,0) -m int eq 1 } { var(proc.seen),mod(4) eq 0 }"""
SET_HARM = "socat stdio /run/haproxy/admin.sock <<<'experimental-mode on; set var proc.harm int({})'"


def measure(cloud: Cloud, load: Mapping[str, Workload], fault: Fault, seconds: float = 0.0) -> History:
    """The health checks come afterwards: on two cores they can stall a request, which would add to the known harm."""
    with Scenario(cloud, load) as run:
        with run.inject(fault):
            run.sleep(seconds)
        run.sleep(3)
    cloud.wait_healthy(300)
    return run.history


def assert_near(measured: float, known: float, what: str) -> None:
    print(f"[calibration] {what}: {measured:.2f} s for {known:g} s")
    assert abs(measured - known) <= max(0.2 * known, 0.5), what


@pytest.mark.parametrize("seconds", [1.5, 8.0])
@pytest.mark.parametrize("service", [Service.GALERA, Service.KEYSTONE])
def test_a_full_stop_is_reported_within_a_fifth_or_half_a_second(cloud: Cloud, service: str, seconds: float) -> None:
    load: dict[str, Workload] = {"database": workloads.SqlInserts()}
    if service == Service.KEYSTONE:
        load = {"api": workloads.ApiRequests(), "token": workloads.Tokens()}
    stop = f"pids=$(pidof haproxy); kill -STOP $pids; sleep {seconds}; kill -CONT $pids"
    owner, patience = targets.vip_owner(cloud, service), "/etc/halab/haproxy-hung-after"
    # Pacemaker would restart HAProxy before the stop has ended.
    with undone(cloud, owner.name, f"sed --in-place=.saved 's/.*/30/' {patience}", f"mv {patience}.saved {patience}"):
        history = measure(cloud, load, faults.Script(owner, stop))
    for probe in load:
        harm = harm_of(history, probe)
        assert_near(harm.lost, seconds, f"{probe}'s lost service")
        assert_near(harm.span, seconds, f"{probe}'s span")


def test_every_fourth_request_failing_for_40_seconds_is_10_seconds_of_lost_service(cloud: Cloud) -> None:
    owner = targets.vip_owner(cloud, Service.KEYSTONE)
    file = sh(cloud, owner.name, "grep -rlx 'listen keystone' /etc/haproxy")
    rules = EVERY_FOURTH.replace("\n", "\\n")
    plant = f"sed --in-place=.saved 's|^listen keystone$|&{rules}|' {file} && systemctl reload haproxy"
    with undone(cloud, owner.name, plant, f"mv {file}.saved {file} && systemctl reload haproxy"):
        cloud.wait_healthy(120)
        fault = faults.Script(owner, SET_HARM.format(1), undo=SET_HARM.format(0))
        harm = harm_of(measure(cloud, {"api": workloads.ApiRequests()}, fault, 40), "api")
    assert_near(harm.lost, 10, "api's lost service")
    assert_near(harm.span, 40, "api's span")
    cloud.wait_healthy(120)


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
