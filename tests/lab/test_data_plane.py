"""On `instances`: what `status` says of reported incidents and of a busy cloud."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from halab import Cloud
from tests.lab.cli import LIMIT, cli
from tests.lab.incidents.health import assert_healthy_until, follow, status
from tests.lab.instances import INSTANCES

pytestmark = [pytest.mark.long("tenants"), pytest.mark.timeout(2 * LIMIT), INSTANCES]
REPORTED = (Path(__file__).parent / "incidents" / "reported.sh").read_text()
#: The function of that script, its node, the cloud's health, and what status says.
INCIDENTS = [
    ("unmapped_hosts", "controller-1", "failed", "it is mapped to no cell of nova"),
    ("lone_replicas", "controller-1", "degraded", "queue 'conductor' in vhost 'nova' would stop: it has 1 replica"),
    ("no_external_address", "controller-1", "healthy", "no external network has an address"),
    ("no_tunnel_id", "controller-1", "degraded", "neutron can create no network"),
    ("no_localnet_port", "controller-1", "degraded", "OVN lacks neutron's port to a physical network"),
    ("deaf_ovn_controller", "compute-2", "degraded", "ovn-controller is paused"),
    ("type_without_backend", "controller-1", "failed", "asks for the backend 'renamed', which no pool has"),
    ("unbound_volume_queue", "controller-1", "failed", "cinder-volume gets no calls"),
    ("orphaned_allocation", "controller-1", "degraded", "filled with 1 allocation of no server"),
    ("other_provider_ids", "controller-1", "failed", "placement has another provider under its name"),
]


@pytest.mark.parametrize(("name", "node", "health", "said"), INCIDENTS, ids=[incident[0] for incident in INCIDENTS])
def test_status_notices_a_reported_incident(cloud: Cloud, name: str, node: str, health: str, said: str) -> None:
    cloud.wait_healthy(300)
    cloud.node(node).run(f"{REPORTED}\n{name} </dev/null")
    report = status(cloud)
    if f"{name}_undo()" in REPORTED:
        cloud.node(node).run(f"{REPORTED}\n{name}_undo </dev/null")
    else:
        follow(cloud, report)
    assert (report["health"], said in (*report["troubles"], *report["full"])[0]) == (health, True)
    cloud.wait_healthy(120)


def test_status_stays_healthy_while_verify_runs(cloud: Cloud) -> None:
    with ThreadPoolExecutor() as pool:
        assert_healthy_until(cloud, pool.submit(cli(cloud).run, "verify"))
