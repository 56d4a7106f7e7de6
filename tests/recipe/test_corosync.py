"""The rendered corosync.conf of every cluster of every stack, judged by corosync itself."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from halab.components.cluster import corosync
from halab.components.model.topology import derive
from halab.components.variant import Variant, load
from tests.recipe.support.corosync import checked, needs_corosync

PROJECT = Path(__file__).resolve().parents[2]
CONFIGS = {
    f"{name}-{cluster.name}": corosync.config(topology, cluster)
    for name in Variant
    if (topology := derive(load(PROJECT, name)))
    for cluster in topology.clusters
}


@needs_corosync
@pytest.mark.parametrize("config", CONFIGS.values(), ids=CONFIGS)
def test_corosync_accepts_its_configuration(config: str, tmp_path: Path) -> None:
    done = checked(config, tmp_path)
    assert done.returncode == 0, done.stderr


@needs_corosync
def test_corosync_refuses_a_ring_without_its_nodes_ids(tmp_path: Path) -> None:
    broken = next(iter(CONFIGS.values())).replace("nodeid:", "nodeidentity:")
    assert checked(broken, tmp_path).returncode != 0


@pytest.mark.parametrize("config", CONFIGS.values(), ids=CONFIGS)
def test_every_ring_is_encrypted(config: str) -> None:
    assert "crypto_cipher: aes256" in config
    assert "crypto_hash: sha256" in config


def test_a_pacemaker_that_gave_up_while_it_started_is_started_again(tmp_path: Path) -> None:
    recipe = PROJECT / "components/cluster/corosync.sh"
    script = f"""
        . {recipe}
        SOCKETS=sockets
        systemctl() {{ if [ "$1" = start ]; then echo "$*"; touch active; else [ -e active ]; fi; }}
        pgrep() {{ [ -e controller ]; }}
        check() {{ if pacemaker_runs; then echo runs; else echo waits; fi; }}
        touch sockets controller; check
        echo '0: 01 1 @attrd@@@' >sockets; rm controller; check
        touch controller; check
    """
    done = subprocess.run(["bash", "-c", script], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == ["start corosync pacemaker", "waits", "waits", "runs"]
