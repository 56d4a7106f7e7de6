"""On `instances`: what `status` says of reported incidents and of a busy cloud, and what a lost gateway costs."""

from __future__ import annotations

import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from halab import Cloud
from halab.fault import catalog, experiment
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud
from tests.lab.incidents.health import follow, status
from tests.lab.tenant import tenant

pytestmark = [
    pytest.mark.long("data-plane"),
    pytest.mark.timeout(2 * LIMIT),
    own_cloud("instances", fence_proof=False, golden=False),
]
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


def assert_healthy_until(cloud: Cloud, work: Future[object]) -> None:
    reports = []
    while not work.done():
        reports.append(status(cloud))
        time.sleep(5)
    work.result()
    print(f"[lab] {len(reports)} polls")
    assert [report["troubles"] for report in reports if not report["well"]] == []


def test_status_stays_healthy_while_verify_runs(cloud: Cloud) -> None:
    with ThreadPoolExecutor() as pool:
        assert_healthy_until(cloud, pool.submit(cli(cloud).run, "verify"))


def test_status_stays_healthy_through_ten_minutes_of_creating_and_deleting_servers(cloud: Cloud) -> None:
    def churn() -> None:
        end, created = time.monotonic() + 600, 0
        with tenant(cloud) as user:
            while time.monotonic() < end:
                requests = [user.request("server", after) for after in (0, 3)]
                assert all(request.result().succeeded for request in requests)
                created += len(requests)
                user.delete_all()
        print(f"[lab] {created} servers")

    with ThreadPoolExecutor() as pool:
        assert_healthy_until(cloud, pool.submit(churn))


def run(cloud: Cloud, *names: str) -> list[experiment.Result]:
    options = experiment.Options(restore="", timeout=600)
    results = list(experiment.run(cloud, [*map(catalog.find, names)], options, print))
    for result in results:
        lost = {probe: result.probes[probe]["lost"] for probe in ("instance", "peer")}
        print(f"[lab] {result.fault} {result.victims}: {lost}; {result.phases.get('instance')}; {result.problem}")
    assert [result.verdict for result in results] == ["pass"] * len(names)
    return results


def test_a_lost_gateway_costs_a_floating_ip_three_seconds_at_most_and_other_instances_nothing(cloud: Cloud) -> None:
    results = run(cloud, *5 * ["gateway-off"])
    assert 0 < max(result.probes["instance"]["lost"] for result in results) <= 3
    assert [result.probes["peer"]["lost"] for result in results] == 5 * [0]


def test_named_phases_cover_four_fifths_of_an_evacuation(cloud: Cloud) -> None:
    (result,) = run(cloud, "compute-off")
    named = sum(phase["seconds"] for phase in result.phases["instance"] if not phase["name"].startswith("unexplained"))
    assert named >= 0.8 * result.probes["instance"]["lost"]
