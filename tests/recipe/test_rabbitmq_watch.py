"""The watch over a RabbitMQ without Pacemaker, with records as RabbitMQ writes them and peers that are stand-ins."""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from halab.components.services import rabbitmq
from tests.recipe.stand_in import answering, speak_amqp

#: Both names lead to the stand-in.
PEERS = ("127.0.0.1", "localhost")
OWN = "endpoint-1"
KILL = "kill --signal=KILL rabbitmq-server.service"
_SYSTEMCTL = '#!/bin/bash\nif [ "$1" = show ]; then echo "$STATE"; else echo "$*" >>"$HALAB_RABBITMQ_DATA/calls"; fi\n'
#: Before each look it puts the next record of running members in place, and ends the watch when none is left.
_SLEEP = """#!/bin/bash
cd "$HALAB_RABBITMQ_DATA" || exit 1
records=(look-*)
mv "${records[0]}" nodes_running_at_shutdown 2>/dev/null
"""


def stay_frozen(client: socket.socket) -> None:
    while client.recv(8):
        pass


def listed(names: tuple[str, ...]) -> str:
    return "[" + ",\n ".join(f"'rabbit@{name}'" for name in names) + "]"


def kills(
    root: Path,
    looks: list[tuple[str, ...]],
    *,
    members: tuple[str, ...] = (*PEERS, OWN),
    peer: Callable[[socket.socket], None] = speak_amqp,
    state: str = "active",
    cluster_port: str = "",
) -> int:
    """How often the watch kills a member that counts those of each of the `looks` as running."""
    for name, text in {"systemctl": _SYSTEMCTL, "sleep": _SLEEP}.items():
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    (root / "calls").touch()
    (root / "cluster_nodes.config").write_text(f"{{{listed(members)},{listed(members)}}}.\n")
    for number, running in enumerate(looks):
        (root / f"look-{number}").write_text(f"{listed(running)}.\n")
    with answering(peer) as port:
        env = {
            "PATH": f"{root}:{os.environ['PATH']}",
            "HOSTNAME": OWN,
            "STATE": state,
            "HALAB_RABBITMQ_DATA": str(root),
            "HALAB_AMQP_PORT": str(port),
            "HALAB_CLUSTER_PORT": cluster_port or str(port),
        }
        subprocess.run(["bash", rabbitmq.WATCH_SCRIPT, "2"], env=env, timeout=60, check=False)
    return (root / "calls").read_text().splitlines().count(KILL)


def test_a_member_that_stays_alone_beside_a_serving_majority_is_killed(tmp_path: Path) -> None:
    assert kills(tmp_path, [(OWN,)] * 3) == 1


def test_a_member_that_returns_by_itself_starts_with_a_clean_count(tmp_path: Path) -> None:
    assert kills(tmp_path, [(OWN,), (OWN,), (OWN, *PEERS), (OWN,), (OWN,)]) == 0


def test_a_member_of_the_majority_is_left_alone(tmp_path: Path) -> None:
    assert kills(tmp_path, [(OWN, PEERS[0])] * 3) == 0


def test_a_member_that_has_not_joined_any_cluster_is_left_alone(tmp_path: Path) -> None:
    assert kills(tmp_path, [(OWN,)] * 3, members=(OWN,)) == 0


def test_a_member_whose_peers_are_frozen_is_left_alone(tmp_path: Path) -> None:
    assert kills(tmp_path, [(OWN,)] * 3, peer=stay_frozen) == 0


def test_a_member_that_cannot_reach_the_cluster_port_of_its_peers_is_left_paused(
    tmp_path: Path, silent_port: str
) -> None:
    assert kills(tmp_path, [(OWN,)] * 3, cluster_port=silent_port) == 0


@pytest.mark.parametrize("state", ["activating", "deactivating", "inactive"])
def test_a_member_that_starts_or_is_stopped_is_left_alone(tmp_path: Path, state: str) -> None:
    assert kills(tmp_path, [(OWN,)] * 3, state=state) == 0
