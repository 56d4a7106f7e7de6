"""Every architecture as a user has it: up, verified, hit by a fault, verified, down."""

from __future__ import annotations

import os

import pytest

from halab import Cloud
from halab.components.model.topology import derive
from halab.components.variant import Variant, load
from halab.project import ROOT
from halab.selftest import CHOICE, variants
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import down, own_cloud, sh, survives_the_vip_owner_s_loss, was_verified

#: test_collapsed.py has the default architecture. Under --all, test_plain_pulumi.py takes `keepalived` through this.
OTHERS = ",".join(variant for variant in Variant if variant is not Variant.COLLAPSED)


def keeps_golden(variant: Variant) -> bool:
    """test_collapsed.py saves and restores a golden snapshot that has Pacemaker."""
    return not derive(load(ROOT, variant)).clusters


def case(variant: Variant) -> object:
    marks = [own_cloud(variant.value, fence_proof=False, golden=keeps_golden(variant))]
    if not os.environ.get(CHOICE):
        marks.append(pytest.mark.long("architectures", alone=True))
    return pytest.param(variant, marks=marks)


@pytest.mark.thorough
@pytest.mark.timeout(LIMIT)
@pytest.mark.parametrize("variant", [*map(case, variants(os.environ.get(CHOICE) or OTHERS))])
def test_an_architecture_survives_the_loss_of_the_node_that_holds_its_database_s_vip(
    cloud: Cloud, variant: Variant
) -> None:
    golden = keeps_golden(variant)
    assert was_verified(cloud)
    assert "SCHED_BATCH" not in sh(cloud, "controller-1", "chrt --pid 1")
    assert [snapshot.golden for snapshot in cloud.snapshots()] == [True] * golden
    survives_the_vip_owner_s_loss(cli(cloud), "vip-owner-off", "--restore" if golden else "--no-restore")
    cli(cloud).run("status", "--drift")
    down(cloud)
