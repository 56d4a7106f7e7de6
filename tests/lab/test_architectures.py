"""Every architecture as a user has it: up, verified, hit by a fault, verified, down."""

from __future__ import annotations

import os

import pytest

from halab.components.variant import Variant
from halab.selftest import CHOICE, variants
from tests.lab.cloud import LIMIT, described, shipped, survives_vip_owner_off

#: test_collapsed.py has the default architecture.
OTHERS = ",".join(variant for variant in Variant if variant is not Variant.COLLAPSED)


@pytest.mark.thorough
@pytest.mark.timeout(LIMIT)
@pytest.mark.parametrize("variant", variants(os.environ.get(CHOICE) or OTHERS))
def test_an_architecture_survives_the_loss_of_the_node_that_holds_its_database_s_vip(variant: Variant) -> None:
    with described(variant, shipped(variant)) as cloud:
        # test_collapsed.py saves and restores a golden cloud that has Pacemaker.
        golden = not cloud.workspace.topology.clusters
        built = cloud.json("up", "--no-fence-proof", "--overcommit", *([] if golden else ["--no-golden"]))
        assert built["checks"]
        assert not golden or built["golden"]["kept"]
        survives_vip_owner_off(cloud, "--restore" if golden else "--no-restore")
        cloud.run("status", "--drift")
        cloud.down()
