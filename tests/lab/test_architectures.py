"""Every architecture as a user has it: up, verified, hit by a fault, verified, down."""

from __future__ import annotations

import os

import pytest

from components.variant import Variant
from halab.selftest import CHOICE, variants
from tests.lab.cloud import LIMIT, described, shipped


@pytest.mark.timeout(LIMIT)
@pytest.mark.parametrize("variant", variants(os.environ.get(CHOICE, "")))
def test_an_architecture_survives_the_loss_of_the_node_that_holds_its_database_s_vip(variant: Variant) -> None:
    with described(variant, shipped(variant)) as cloud:
        built = cloud.json("up", "--no-fence-proof", "--overcommit")
        assert built["checks"]
        assert built["golden"]["kept"]
        # Pacemaker's cold start is in test_collapsed.py.
        start = "--no-restore" if cloud.workspace.topology.clusters else "--restore"
        result = cloud.json("fault", "run", "vip-owner-off", start, "--limit", "400")
        assert (result["accelerator"], result["lost"]) == ("lxc", 0)
        assert result["acknowledged"] > 0
        assert result["probes"]["database"]["outage"] > 0
        assert list(result["fenced"]) == result["victims"]
        # or a query that was under way would hold its API for two hours
        assert cloud.ssh(result["victims"][0], "cat /proc/sys/net/ipv4/tcp_keepalive_time") == "5"
        cloud.run("verify")
        cloud.down()
