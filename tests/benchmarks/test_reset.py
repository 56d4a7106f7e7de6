"""How long `halab reset` takes on `instances`, and whether one of twenty rounds leaves anything."""

import pytest

from halab import Cloud
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud
from tests.lab.support.resets import play
from tests.lab.tenants_data import Tenants

pytestmark = [pytest.mark.long("reset"), pytest.mark.timeout(4 * LIMIT), own_cloud("instances", fence_proof=False)]


@pytest.mark.parametrize(("baseline", "seeds"), [("default", range(1, 15)), ("fixtures", range(15, 21))])
def test_after_each_round_the_cloud_equals_its_baseline(cloud: Cloud, baseline: str, seeds: range) -> None:
    play(cloud, baseline, seeds)


def test_after_all_rounds_the_cloud_is_verified(cloud: Cloud) -> None:
    Tenants(cloud, 21).work(finish=True)
    print(f"[lab] without work under way: {cli(cloud).reset()}")
    cli(cloud).openstack("project create later")
    cli(cloud).openstack("server create later --image tiny --flavor tiny --network private --wait")
    print(f"[lab] after a project and a server: {cli(cloud).reset()}")
    cli(cloud).run("verify")
    print(f"[lab] a restore: {cloud.restore(overcommit=True).seconds:.0f} s")
