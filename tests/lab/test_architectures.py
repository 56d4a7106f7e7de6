"""Every architecture as a user has it: up, verified, hit by a fault, rebooted node by node, down."""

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
from tests.lab.support.reboots import FAULTS, inject, one_of_each_role, reboot, serving

#: One has Pacemaker and one has none. On the others, one node stands for all nodes of its role.
TESTED_IN_FULL = (Variant.COLLAPSED, Variant.KEEPALIVED)


def keeps_golden(variant: Variant) -> bool:
    """test_collapsed.py saves and restores a golden snapshot that has Pacemaker."""
    return not derive(load(ROOT, variant)).clusters


def case(variant: Variant) -> object:
    marks = [own_cloud(variant.value, fence_proof=False, golden=keeps_golden(variant))]
    if not os.environ.get(CHOICE):
        marks.append(pytest.mark.long("architectures", alone=True))
    return pytest.param(variant, marks=marks)


@pytest.mark.thorough
@pytest.mark.timeout(2 * LIMIT)
@pytest.mark.parametrize("variant", [*map(case, variants(os.environ.get(CHOICE, "")))], scope="class")
class TestArchitecture:
    def test_it_survives_the_loss_of_the_node_that_holds_its_database_s_vip(
        self, cloud: Cloud, variant: Variant
    ) -> None:
        golden = keeps_golden(variant)
        assert was_verified(cloud)
        assert "SCHED_BATCH" not in sh(cloud, "controller-1", "chrt --pid 1")
        assert [snapshot.golden for snapshot in cloud.snapshots()] == [True] * golden
        survives_the_vip_owner_s_loss(cli(cloud), "vip-owner-off", "--restore" if golden else "--no-restore")
        cli(cloud).run("status", "--drift")

    @pytest.mark.long("architectures")
    def test_its_nodes_reboot_in_turn_unfenced_and_no_probe_is_out_for_more_than_five_seconds(
        self, cloud: Cloud, variant: Variant
    ) -> None:
        nodes = serving(cloud) if variant in TESTED_IN_FULL else one_of_each_role(serving(cloud))
        missed = [f"{node.name}: {miss}" for node in nodes for miss in reboot(cloud, node)]
        if variant in TESTED_IN_FULL:
            missed += [f"{fault}: {miss}" for fault in FAULTS for miss in inject(cloud, fault)]
        assert missed == []

    def test_down_leaves_nothing_of_it(self, cloud: Cloud, variant: Variant) -> None:
        down(cloud)
