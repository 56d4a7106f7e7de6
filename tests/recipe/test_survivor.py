"""The survivor's daemon between two network namespaces, and the alert agent that tells it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest

from halab.components.cluster import survivors
from halab.components.cluster.files import survivor
from halab.host.waiting import wait_for

FILES = Path(survivor.__file__).parent
OWN, PEER, VIP = "192.0.2.1", "192.0.2.2", "192.0.2.9"
HOSTS = f"127.0.0.1 localhost\n{OWN} own.a.halab own\n{PEER} peer.a.halab peer\n"
CONFIG = {"interface": "cloud0", "broadcast": "192.0.2.255", "port": 694, "protocol": survivors.PROTOCOL}
CONFIG |= {"fencers": [OWN], "vips": [VIP]}
LISTEN = "import socket, time; s = socket.create_server(('', 80)); print(flush=True); time.sleep(300)"
WAIT = "import socket, sys; s = socket.create_connection((sys.argv[1], 80)); print(flush=True); s.recv(1)"


@dataclass
class World:
    """The daemon runs in `own`. `peer` has a server and the VIP."""

    own: str
    peer: str
    pipe: Path
    cleanup: ExitStack

    def ip(self, where: str, words: str) -> str:
        return subprocess.run(["ip", "-n", where, *words.split()], check=True, capture_output=True, text=True).stdout

    def start(self, where: str, *command: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(["ip", "netns", "exec", where, *command], stdout=subprocess.PIPE)
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)
        return process

    def python(self, where: str, *program: str) -> subprocess.Popen[bytes]:
        process = self.start(where, sys.executable, "-c", *program)
        assert process.stdout.readline()
        return process

    def blocked(self) -> bool:
        return PEER in self.ip(self.own, "route show type unreachable")


@pytest.fixture
def world(tmp_path: Path) -> Iterator[World]:
    if os.geteuid():
        pytest.skip("network namespaces need root")
    with ExitStack() as cleanup:
        made = World(*(f"halab-survivor-{os.getpid()}-{side}" for side in "ab"), tmp_path / "pipe", cleanup)
        for name in (made.own, made.peer):
            subprocess.run(["ip", "netns", "add", name], check=True)
            cleanup.callback(subprocess.run, ["ip", "netns", "delete", name], check=False)
        made.ip(made.own, f"link add cloud0 type veth peer name cloud0 netns {made.peer}")
        for name, address in ((made.own, OWN), (made.peer, PEER), (made.peer, VIP)):
            made.ip(name, f"address add {address}/24 broadcast + dev cloud0")
            made.ip(name, "link set cloud0 up")
            made.ip(name, "link set lo up")
        (tmp_path / "hosts").write_text(HOSTS)
        (tmp_path / "config").write_text(json.dumps(CONFIG))
        made.python(made.peer, LISTEN)
        daemon = f"mount --bind {tmp_path}/hosts /etc/hosts && exec {sys.executable} -IS {survivor.__file__}"
        made.start(made.own, "unshare", "--mount", "sh", "-c", f"{daemon} {tmp_path}/config {made.pipe}")
        assert wait_for(made.pipe.exists, 60)
        yield made


def alert(pipe: Path, action: str, status: int = 0, **more: str) -> None:
    told = {"CRM_alert_kind": "fencing", "CRM_alert_rc": str(status), "CRM_alert_node": "peer"}
    told |= {"CRM_alert_desc": f"Operation {action} of peer by own for pacemaker-controld.1@own: OK"}
    told |= {"HALAB_FENCED": str(pipe), "HALAB_DUE": str(pipe.parent), "HOSTNAME": "own"}
    told |= {"PATH": f"{pipe.parent}:{os.environ['PATH']}", **more}
    subprocess.run(["bash", FILES / "fenced.sh"], env=told, check=True, timeout=60)


def test_silence_ends_nothing_a_fencing_ends_the_connections_and_the_victim_s_return_ends_the_route(
    world: World,
) -> None:
    client = world.python(world.own, WAIT, PEER)
    world.ip(world.peer, "address flush dev cloud0")
    assert not wait_for(lambda: world.blocked() or client.poll() is not None, 1)
    alert(world.pipe, "off")
    assert client.wait(60) == 1
    assert world.blocked()
    world.ip(world.peer, f"address add {PEER}/24 dev cloud0")
    assert wait_for(lambda: not world.blocked(), 60)
    world.python(world.own, WAIT, PEER)


def test_a_vip_that_moves_ends_the_connections_to_it_and_no_others(world: World) -> None:
    to_vip, to_peer = (world.python(world.own, WAIT, address) for address in (VIP, PEER))
    assert not wait_for(lambda: to_vip.poll() is not None, 1)
    world.ip(world.own, f"neighbour replace {VIP} lladdr 52:54:00:00:00:07 dev cloud0")
    assert wait_for(lambda: to_vip.poll() is not None, 60)
    assert to_peer.poll() is None


@pytest.mark.parametrize(
    ("sender", "name", "victim"),
    [((OWN, 694), "peer", PEER), ((OWN, 4000), "peer", None), ((PEER, 694), "own", None), ((OWN, 694), "x", None)],
)
def test_only_a_member_s_daemon_can_name_a_victim(sender: tuple[str, int], name: str, victim: str | None) -> None:
    assert survivor.victim(CONFIG, HOSTS, sender, name) == victim


def test_a_connection_that_the_new_owner_has_answered_is_spared() -> None:
    rows = (
        f"0 0 {OWN}:{port} {VIP}:80 cubic{idle}" for port, idle in ((1, " lastack:900"), (2, " lastack:8"), (3, ""))
    )
    assert survivor.silent_ports("\n".join(rows), 60) == ["1"]


def calls_of_a_reboot(folder: Path, meanwhile: str = "", **parameters: str) -> list[str]:
    """The first arguments of the agent's sleep and stonith_admin. The command `meanwhile` runs during that sleep."""
    for program, more in (("sleep", meanwhile), ("stonith_admin", "")):
        (folder / program).write_text(f'#!/bin/sh\necho "$1" >>{folder}/calls\n{more}\n')
        (folder / program).chmod(0o755)
    alert(folder / "pipe", "reboot", **parameters)
    return (folder / "calls").read_text().split()


@pytest.mark.parametrize(("evacuated", "pause"), [("other peer", "25"), ("peer-2", "0")])
def test_a_compute_stays_off_while_its_instances_are_evacuated(tmp_path: Path, evacuated: str, pause: str) -> None:
    assert calls_of_a_reboot(tmp_path, pause="0", evacuated=evacuated, evacuation="25") == [pause, "--unfence"]


@pytest.mark.parametrize(
    ("members", "pause"), [("own a peer", "3"), ("peer own a", "3"), ("a peer own", "8"), ("a b own", "13")]
)
def test_the_survivors_take_turns_to_power_the_victim_on(tmp_path: Path, members: str, pause: str) -> None:
    assert calls_of_a_reboot(tmp_path, pause="3", members=members, turn="5") == [pause, "--unfence"]


def test_the_survivors_also_take_turns_under_the_cib_of_an_earlier_release(tmp_path: Path) -> None:
    assert calls_of_a_reboot(tmp_path, pause="3", members="a peer own") == ["8", "--unfence"]


@pytest.mark.parametrize(
    ("action", "node", "status", "powered"),
    [("on", "peer", 0, False), ("off", "peer", 0, False), ("on", "peer", -62, True), ("on", "other", 0, True)],
)
def test_a_confirmed_power_on_or_off_of_the_victim_cancels_a_waiting_power_on(
    tmp_path: Path, action: str, node: str, status: int, powered: bool
) -> None:
    told = f"CRM_alert_desc='Operation {action} of' CRM_alert_node={node} CRM_alert_rc={status}"
    assert ("--unfence" in calls_of_a_reboot(tmp_path, f"{told} bash {FILES}/fenced.sh", pause="3")) == powered


@pytest.mark.parametrize(
    ("action", "status", "pause", "told", "powered"),
    [
        ("reboot", 0, "0", True, True),
        ("reboot", 0, "", True, False),
        ("off", 0, "0", True, False),
        ("on", 0, "0", False, False),
        ("reboot", -62, "0", False, False),
    ],
)
def test_the_alert_acts_only_on_a_confirmed_power_off(
    tmp_path: Path, action: str, status: int, pause: str, told: bool, powered: bool
) -> None:
    (tmp_path / "stonith_admin").write_text(f"#!/bin/sh\ntouch {tmp_path}/powered\n")
    (tmp_path / "stonith_admin").chmod(0o755)
    os.mkfifo(pipe := tmp_path / "pipe")
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        alert(pipe, action, status, pause=pause)
        assert (reader.read(), (tmp_path / "powered").exists()) == (b"peer\n" * told, powered)
