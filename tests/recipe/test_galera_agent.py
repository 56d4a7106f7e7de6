"""halab's wrapper of the Galera agent, around a stand-in that waits for a state transfer as Debian's agent does."""

from __future__ import annotations

import os
import socket
import subprocess
from pathlib import Path

import pytest

from tests.recipe.stand_in import answering, reserved

#: It mostly waits, so it runs beside the files that compute.
pytestmark = pytest.mark.early(5)
WRAPPER = Path(__file__).resolve().parents[2] / "components" / "services" / "galera" / "files" / "galera.ocf"
AGENT = "resource.d/heartbeat/galera"


def promote(root: Path, programs: dict[str, str], **variables: str) -> subprocess.CompletedProcess[str]:
    """`programs`: the shell code of each stand-in, by its path."""
    for name, body in programs.items():
        (program := root / name).parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"#!/bin/bash\n{body}\n")
        program.chmod(0o755)
    env = {"OCF_ROOT": str(root), "PATH": f"{root}:{os.environ['PATH']}", **variables}
    return subprocess.run(["bash", WRAPPER, "promote"], env=env, capture_output=True, text=True, timeout=100)


@pytest.mark.parametrize(
    ("state", "group_runs", "connected", "reason"),
    [
        ("Joining: receiving State Transfer", True, "ON", ""),
        ("Joining: receiving State Transfer", False, "ON", "it left the cluster"),
        ("Initialized", True, "ON", ""),
        ("Initialized", False, "OFF", "it left the cluster"),
        ("Inconsistent", False, "OFF", "its data differs"),
    ],
)
def test_a_promotion_waits_only_for_a_member_that_can_still_join(
    tmp_path: Path, state: str, group_runs: bool, connected: str, reason: str
) -> None:
    group = "wsrep_evs_state\tOPERATIONAL\n" if group_runs else ""
    rows = f"wsrep_local_state_comment\t{state}\n{group}wsrep_connected\t{connected}\nwsrep_ready\tOFF"
    done = promote(tmp_path, {AGENT: "sleep 1", "mysql": f"echo '{rows}'"})
    assert done.returncode == (1 if reason else 0)
    assert (f"ocf-exit-reason:{reason}" in done.stderr) == bool(reason)


@pytest.mark.parametrize(
    ("server", "has_ended"), [("true & wait", True), ("tail -f /dev/null --pid=$$ &>/dev/null &", False)]
)
def test_a_promotion_waits_for_a_server_that_does_not_answer_but_not_for_one_that_has_died(
    tmp_path: Path, server: str, has_ended: bool
) -> None:
    done = promote(tmp_path, {AGENT: f"{server}\nsleep 1", "mysql": "exit 1"})
    assert done.returncode == has_ended
    assert ("ocf-exit-reason:its server has ended" in done.stderr) == has_ended


@pytest.mark.parametrize(
    ("members", "peer_listens", "attribute_status", "promoted"),
    [
        pytest.param("own,127.0.0.1", False, 105, False, id="a joiner whose peers are dead"),
        pytest.param("own,127.0.0.1", True, 105, True, id="a joiner whose peer runs"),
        pytest.param("own,127.0.0.1", False, 0, True, id="the founder"),
        pytest.param("own,127.0.0.1", False, 102, True, id="without an answer from Pacemaker"),
        pytest.param("own", False, 105, True, id="the only member"),
    ],
)
def test_a_member_is_not_promoted_into_a_cluster_of_which_nobody_runs(
    tmp_path: Path, members: str, peer_listens: bool, attribute_status: int, promoted: bool
) -> None:
    programs = {AGENT: "exit 0", "crm_attribute": f"exit {attribute_status}"}
    with answering(lambda client: None) if peer_listens else reserved() as port:
        env = {
            "HOSTNAME": "own",
            "HALAB_GALERA_PORT": str(port),
            "OCF_RESKEY_wsrep_cluster_address": f"gcomm://{members}",
        }
        done = promote(tmp_path, programs, **env)
    assert (done.returncode == 0) == promoted
    assert ("no cluster to join" in done.stderr) != promoted


#: As the agent starts the server: in a session of its own, below `runuser`. It then waits for a pid file.
STARTING = """
echo "WSREP: New COMPONENT: $COMPONENT" >>"$OCF_RESKEY_log"
setsid --fork --wait flock "$OCF_ROOT/lock" sleep 60 &>/dev/null &
while ((SECONDS < 4)); do sleep 2; done
pkill --session "$(pgrep --parent $!)"
"""


@pytest.mark.parametrize(
    ("own_component", "peer_says", "attribute_status", "gives_up"),
    [
        pytest.param("primary = no", "no primary component", 105, True, id="the peer has lost its majority"),
        pytest.param("primary = no", "OperationalError", 105, True, id="the peer waits too, or has died"),
        pytest.param("primary = no", "synced", 105, False, id="the peer serves"),
        pytest.param("primary = no", "cannot write", 105, False, id="the peer is a donor"),
        pytest.param("primary = no", "", 105, False, id="the peer is silent"),
        pytest.param("primary = yes", "OperationalError", 105, False, id="its donor is too busy to answer"),
        pytest.param("primary = no", "OperationalError", 0, False, id="the founder starts slowly"),
    ],
)
def test_a_joiner_gives_up_and_ends_its_server_if_no_member_is_in_a_primary_component(
    tmp_path: Path, own_component: str, peer_says: str, attribute_status: int, gives_up: bool
) -> None:
    def answer(client: socket.socket) -> None:
        client.recv(100)
        client.sendall(f"HTTP/1.0 503\r\n\r\n{peer_says}".encode() if peer_says else b"")

    (log := tmp_path / "error.log").write_text("WSREP: New COMPONENT: primary = yes, before this promotion\n")
    with answering(answer) as port:
        env = {
            "COMPONENT": own_component,
            "HALAB_GALERA_PATIENCE": "2",
            "HALAB_GALERA_PORT": str(port),
            "OCF_RESKEY_log": str(log),
            "OCF_RESKEY_state_port": str(port),
            "OCF_RESKEY_wsrep_cluster_address": "gcomm://127.0.0.1",
        }
        done = promote(tmp_path, {AGENT: STARTING, "crm_attribute": f"exit {attribute_status}"}, **env)
    assert done.returncode == gives_up, done.stderr
    assert ("ocf-exit-reason:no member is in a primary component" in done.stderr) == gives_up
    subprocess.run(["flock", "--timeout", "20", tmp_path / "lock", "true"], check=True)
