"""How near the measures come to harm of a known size."""

from __future__ import annotations

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.fault import faults, targets, workloads
from halab.fault.measure.harm import harm_of
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud, sh, undone
from tests.lab.support.calibration import assert_a_full_stop_is_measured, assert_near, measure

pytestmark = [pytest.mark.long("measurement"), pytest.mark.timeout(LIMIT), own_cloud("collapsed", fence_proof=False)]

#: While the variable `harm` is set, every fourth request for keystone's version page gets an error.
EVERY_FOURTH = """
    http-request set-var(proc.seen) var(proc.seen,0),add(1) if { path /v3 } { var(proc.harm,0) -m int eq 1 }
    http-request return status 503 if { path /v3 } { var(proc.harm,0) -m int eq 1 } { var(proc.seen),mod(4) eq 0 }"""
SET_HARM = "socat stdio /run/haproxy/admin.sock <<<'experimental-mode on; set var proc.harm int({})'"


@pytest.mark.parametrize("seconds", [1.5, 8.0])
@pytest.mark.parametrize("service", [Service.GALERA, Service.KEYSTONE])
def test_a_full_stop_is_reported_within_a_fifth_or_half_a_second(cloud: Cloud, service: str, seconds: float) -> None:
    assert_a_full_stop_is_measured(cloud, service, seconds)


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
