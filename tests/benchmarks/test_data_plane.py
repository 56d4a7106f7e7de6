"""On `instances`: whether `status` raises a false alarm on a busy cloud, and what the loss of a node costs."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from halab import Cloud
from halab.fault import catalog, experiment
from tests.lab.cli import LIMIT
from tests.lab.incidents.health import assert_healthy_until
from tests.lab.instances import INSTANCES
from tests.lab.support.requests import assert_requests_succeed_without
from tests.lab.tenant import tenant

pytestmark = [pytest.mark.long("data-plane"), pytest.mark.timeout(2 * LIMIT), INSTANCES]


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


def test_servers_and_volumes_are_created_while_each_controller_in_turn_stays_off(cloud: Cloud) -> None:
    cloud.wait_healthy(600)
    assert_requests_succeed_without(cloud, catalog.core(cloud.topology))
