"""The schedules with which `fault explore` broke the unchanged `collapsed`. docs/guides/explore.md explains them."""

from __future__ import annotations

import pytest

from halab import Cloud
from halab.fault import Scenario, faults, standard, targets
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud

pytestmark = [
    pytest.mark.long("imports"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


def test_the_database_returns_when_a_joiner_dies_while_the_cluster_is_founded_again(cloud: Cloud) -> None:
    owner = targets.vip_owner(cloud)
    with Scenario(cloud, standard.clients(cloud, [owner])) as run:
        with run.inject(faults.Partition(owner)):
            successor = cloud.node(run.wait_event("vip-started", timeout=60).node)
            with run.inject(faults.PowerOff(successor)):
                pass
        joiner = cloud.node(run.wait_event("galera-joiner", timeout=120).node)
        with run.inject(faults.Kill(joiner, process="mariadbd")):
            pass
        run.sleep(25)
        run.wait_recovered(timeout=300)
    report = standard.report(run, majority=False)
    assert report.ok, report


def test_a_joiner_that_aborts_because_its_donor_hangs_is_started_again(cloud: Cloud) -> None:
    """The donor is suspected just as the files have arrived. Without its state file, the joiner needs all of them."""
    joiner = targets.bystander(cloud, "galera")
    standard.clear_failures(cloud)
    with Scenario(cloud, standard.clients(cloud, [joiner])) as run:
        joiner.run("rm /var/lib/mysql/grastate.dat")
        with run.inject(faults.Kill(joiner, process="mariadbd")):
            pass
        donor = cloud.node(run.wait_event("galera-donor", timeout=60).node)
        run.sleep(2)
        with run.inject(faults.Hang(donor, process="mariadbd")):
            run.sleep(15)
        run.wait_recovered(timeout=300)
    report = standard.report(run, majority=False)
    assert report.ok, report
