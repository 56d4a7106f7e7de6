"""Harm of a known size on a live cloud, and what the measures make of it."""

from __future__ import annotations

from collections.abc import Mapping

from halab import Cloud
from halab.components.variant import Service
from halab.fault import Fault, History, Scenario, Workload, faults, targets, workloads
from halab.fault.measure.harm import harm_of
from tests.lab.cloud import undone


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


def assert_a_full_stop_is_measured(cloud: Cloud, service: str, seconds: float) -> None:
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
