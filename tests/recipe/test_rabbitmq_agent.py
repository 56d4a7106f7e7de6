"""The RabbitMQ resource agent under a systemctl that plays a unit's states, and a port that speaks AMQP or does not."""

from __future__ import annotations

import os
import re
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from halab.components.model.topology import derive
from halab.components.services import rabbitmq
from halab.components.variant import load
from tests.recipe.stand_in import answering, speak_amqp

PROJECT = Path(__file__).resolve().parents[2]
SUCCESS, GENERIC, CONFIGURED, INSTALLED, NOT_RUNNING, UNIMPLEMENTED = 0, 1, 6, 5, 7, 3
#: `show` reads the state from a file; `start` and `stop` change it unless the file `broken` is there.
_SYSTEMCTL = """#!/bin/bash
cd "$(dirname "$0")/.." || exit 1
echo "$*" >>calls
case $1 in
    show) case $* in
        *ActiveState*) cat state ;;
        *LoadState*) cat load ;;
        *) echo exit-code ;;
    esac ;;
    start) [ ! -e broken ] || exit 1; if [ -e slow ]; then echo activating; else echo active; fi >state ;;
    kill) rm -f deaf ;;
    stop) [ ! -e broken ] || exit 1; [ ! -e deaf ] || exec sleep 100; echo inactive >state ;;
    reset-failed) echo inactive >state ;;
esac
"""


@dataclass
class Agent:
    root: Path
    port: int
    cluster_port: str = ""

    def __call__(self, action: str, **parameters: str) -> int:
        given = {"port": str(self.port), "address": "127.0.0.1", "pid": str(self.root / "rabbit.pid"), **parameters}
        env = {
            **{f"OCF_RESKEY_{name}": value for name, value in given.items()},
            "HALAB_HUNG_AFTER": str(self.root / "hung-after"),
            "HALAB_RABBITMQ_CONF": str(self.root / "rabbitmq.conf"),
            "HALAB_CLUSTER_PORT": self.cluster_port,
            "HALAB_CLOSED_SINCE": str(self.root / "closed-since"),
            "PATH": f"{self.root / 'bin'}:{os.environ['PATH']}",
        }
        done = subprocess.run(["bash", rabbitmq.AGENT, action], env=env, capture_output=True, text=True, timeout=60)
        self.reason = done.stderr
        return done.returncode

    def unit(self, state: str) -> None:
        (self.root / "state").write_text(f"{state}\n")

    def has_peers_on(self, cluster_port: str) -> None:
        topology = derive(load(PROJECT, "collapsed"))
        config = rabbitmq.config(topology, topology.node("controller-1"))
        (self.root / "rabbitmq.conf").write_text(re.sub(r"controller-\d", "127.0.0.1", config))
        self.cluster_port = cluster_port

    def was_closed_for(self, seconds: int) -> None:
        (self.root / "closed-since").write_text(f"{int(time.time()) - seconds}\n")

    @property
    def calls(self) -> list[str]:
        return (self.root / "calls").read_text().splitlines()


@pytest.fixture
def broker() -> Iterator[int]:
    with answering(speak_amqp) as port:
        yield port


@pytest.fixture
def agent(tmp_path: Path, broker: int) -> Agent:
    (tmp_path / "bin").mkdir()
    systemctl = tmp_path / "bin" / "systemctl"
    systemctl.write_text(_SYSTEMCTL)
    systemctl.chmod(0o755)
    (tmp_path / "load").write_text("loaded\n")
    made = Agent(tmp_path, broker)
    made.unit("inactive")
    return made


def test_a_stop_repeats_the_signal_that_a_starting_member_has_dropped(agent: Agent) -> None:
    agent.unit("activating")
    (agent.root / "deaf").touch()
    assert agent("stop") == SUCCESS
    assert [call.split()[0] for call in agent.calls] == ["stop", "kill", "stop"]


def test_starting_and_stopping_twice_is_as_good_as_once(agent: Agent, silent_port: str) -> None:
    assert [agent("start"), agent("start"), agent("monitor")] == [SUCCESS] * 3
    assert [agent("stop"), agent("stop")] == [SUCCESS] * 2
    assert agent("monitor", port=silent_port) == NOT_RUNNING


def test_a_unit_on_its_way_up_counts_as_running(agent: Agent, silent_port: str) -> None:
    agent.unit("activating")
    assert agent("monitor", port=silent_port) == SUCCESS


def test_a_start_does_not_wait_for_a_unit_that_takes_its_time(agent: Agent) -> None:
    (agent.root / "slow").touch()
    assert agent("start") == SUCCESS
    assert "start --no-block rabbitmq-server.service" in agent.calls


def test_a_unit_that_is_active_but_does_not_speak_amqp_has_failed(agent: Agent, silent_port: str) -> None:
    agent.unit("active")
    assert agent("monitor", port=silent_port) == GENERIC
    assert silent_port in agent.reason


def test_a_member_that_reaches_no_peer_is_left_paused_however_long_that_lasts(agent: Agent, silent_port: str) -> None:
    agent.unit("active")
    agent.has_peers_on(silent_port)
    agent.was_closed_for(3600)
    assert agent("monitor", port=silent_port) == SUCCESS
    agent.has_peers_on(str(agent.port))
    assert agent("monitor", port=silent_port) == SUCCESS, "it gets its time to return"


def test_a_member_that_reaches_a_peer_has_half_a_minute_to_open_its_listener(agent: Agent, silent_port: str) -> None:
    agent.unit("active")
    agent.has_peers_on(str(agent.port))
    assert [agent("monitor", port=silent_port) for _ in range(2)] == [SUCCESS] * 2
    agent.was_closed_for(30)
    assert agent("monitor", port=silent_port) == GENERIC


@pytest.mark.parametrize("action", ["monitor", "start"])
def test_a_member_that_has_answered_or_restarted_has_that_time_again(
    agent: Agent, silent_port: str, action: str
) -> None:
    agent.unit("active")
    agent.has_peers_on(str(agent.port))
    agent.was_closed_for(3600)
    assert agent(action) == SUCCESS
    assert agent("monitor", port=silent_port) == SUCCESS


def test_a_member_that_answers_but_has_closed_its_raft_log_has_failed(agent: Agent) -> None:
    (agent.root / "rabbit.pid").write_text(str(os.getpid()))
    log = agent.root / "rabbit/quorum/rabbit@node/00000002.wal"
    log.parent.mkdir(parents=True)
    with log.open("w"):
        assert agent("monitor") == SUCCESS
    assert agent("monitor") == GENERIC
    assert "quorum queues have stopped" in agent.reason


@pytest.mark.parametrize("state", ["inactive", "failed"])
def test_a_unit_that_is_down_is_not_running(agent: Agent, silent_port: str, state: str) -> None:
    agent.unit(state)
    assert agent("monitor", port=silent_port) == NOT_RUNNING


def test_a_unit_that_someone_else_stops_has_failed(agent: Agent, silent_port: str) -> None:
    agent.unit("deactivating")
    assert agent("monitor", port=silent_port) == GENERIC


def test_a_failed_unit_is_reset_before_its_start(agent: Agent) -> None:
    agent.unit("failed")
    assert agent("start") == SUCCESS
    assert any(call.startswith("reset-failed") for call in agent.calls)


def test_a_start_or_stop_that_systemd_refuses_is_an_error(agent: Agent) -> None:
    (agent.root / "broken").touch()
    assert agent("start") == GENERIC
    agent.unit("active")
    assert agent("stop") == GENERIC


def test_no_action_runs_rabbitmqctl(agent: Agent) -> None:
    for action in ("start", "monitor", "stop"):
        agent(action)
    assert "rabbitmqctl" not in "".join(line for line in rabbitmq.AGENT.read_text().splitlines() if line[:1] != "#")


def test_a_missing_unit_and_a_bad_port_are_told_apart(agent: Agent) -> None:
    assert agent("validate-all", port="http") == CONFIGURED
    (agent.root / "load").write_text("not-found\n")
    assert agent("validate-all") == INSTALLED
    assert agent("dance") == UNIMPLEMENTED


def test_its_metadata_has_what_the_resource_uses(agent: Agent) -> None:
    done = subprocess.run(
        ["bash", rabbitmq.AGENT, "meta-data"],
        env={"PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
    )
    tree = ET.fromstring(done.stdout)
    resource = rabbitmq.resource(derive(load(PROJECT, "collapsed")))
    assert set(resource.parameters) <= {one.get("name") for one in tree.iter("parameter")}
    actions = {one.get("name") for one in tree.iter("action")}
    assert {operation.name for operation in resource.operations} | {"meta-data", "validate-all"} <= actions


#: It uses a twentieth of a processor.
WORKING = "import time\nwhile True: sum(range(500_000)); time.sleep(0.1)"


@pytest.mark.parametrize(
    ("program", "killed"), [("import time; time.sleep(60)", True), (WORKING, False)], ids=["idle", "working"]
)
def test_a_silent_member_is_killed_only_if_it_does_no_work(agent: Agent, program: str, killed: bool) -> None:
    def answer_late(client: socket.socket) -> None:
        time.sleep(3.5)
        with suppress(OSError):
            client.sendall(b"\x01")

    (agent.root / "hung-after").write_text("2\n")
    (agent.root / "calls").touch()
    with subprocess.Popen([sys.executable, "-c", program]) as member, answering(answer_late) as port:
        (agent.root / "rabbit.pid").write_text(str(member.pid))
        try:
            agent("monitor", port=str(port))
        finally:
            member.kill()
    assert ("kill --signal=KILL rabbitmq-server.service" in agent.calls) == killed
    assert ("neither answered nor worked for 2 s" in agent.reason) == killed
