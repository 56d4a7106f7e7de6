"""A tenant's requests for servers and volumes, before and after the loss of a controller."""

from __future__ import annotations

import time
from collections.abc import Iterable

from halab import Cloud
from halab.fault import Fault, Scenario, faults
from halab.fault.injection import Together
from tests.lab.tenant import Ending, Tenant, tenant

#: Seconds before the loss at which requests are made, and after it.
UNDER_WAY = (("server", 8), ("server", 2), ("volume", 1.5), ("volume", 0.5))
LATER = (("server", 10), ("volume", 20), ("server", 30), ("server", 40), ("volume", 50), ("server", 60))
LEAD = max(seconds for _, seconds in UNDER_WAY)


def batch(cloud: Cloud, user: Tenant, fault: Fault) -> tuple[list[Ending], list[Ending]]:
    """How the requests under way at the fault ended, and the later ones. The fault lasts until all are deleted."""
    with Scenario(cloud) as run:
        under_way = [user.request(kind, LEAD - seconds) for kind, seconds in UNDER_WAY]
        time.sleep(LEAD)
        with run.inject(fault):
            later = [user.request(kind, seconds) for kind, seconds in LATER]
            endings = [request.result() for request in under_way], [request.result() for request in later]
            print(f"[lab] {fault}:", *("; ".join(map(str, part)) for part in endings), sep="\n  ")
            user.delete_all()
            assert not any(node.power_state().runs for node in fault.nodes)
        assert run.wait_recovered(900)
    return endings


def total(endings: list[Ending]) -> float:
    return sum(ending.seconds for ending in endings)


def assert_requests_succeed_without(cloud: Cloud, victims: Iterable[str]) -> None:
    """Each victim in turn loses power and stays off. A request that is under way then only has to end."""
    with tenant(cloud) as user:
        _, undisturbed = batch(cloud, user, Together([], "undisturbed"))
        losses = [faults.PowerOff(cloud.node(victim), stay_off=True) for victim in victims]
        batches = [batch(cloud, user, loss) for loss in losses]
    for under_way, later in batches:
        assert all(ending.succeeded for ending in later)
        assert total(later) <= 2 * total(undisturbed)
        assert all(ending.ended and ending.seconds <= 180 for ending in under_way)
