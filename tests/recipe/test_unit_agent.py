"""The resource agent for systemd units, under a systemctl that plays a unit's states."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

COMPONENTS = Path(__file__).resolve().parents[2] / "components"
AGENT = COMPONENTS / "cluster" / "files" / "unit.ocf"
SUCCESS, GENERIC, UNIMPLEMENTED, INSTALLED, CONFIGURED, NOT_RUNNING = 0, 1, 3, 5, 6, 7
#: `start` and `stop` change the state unless the file `broken` is there. `cancelled` fails the next stop.
_SYSTEMCTL = """#!/bin/sh
cd "$(dirname "$0")/.." || exit 1
[ "$1" != --no-block ] || { (sleep 2; echo activating >state) & exit 0; }
[ "$1" != stop ] || [ ! -e cancelled ] || { rm cancelled; exit 1; }
case $1 in
    is-active) cat state; [ "$(cat state)" = active ] ;;
    show) case $* in
        *LoadState*) cat load ;;
        *ActiveState*) cat state ;;
        *ConsistsOf*) echo worker.service ;;
        *Job*) cat job 2>/dev/null ;;
        *) echo exit-code ;;
    esac ;;
    start) [ ! -e broken ] || exit 1; echo active >state ;;
    stop) [ ! -e broken ] || exit 1; echo "$*" >stopped; echo inactive >state ;;
esac
"""
both_agents = pytest.mark.parametrize(
    "command", [("sh", AGENT), ("bash", COMPONENTS / "services/rabbitmq/files/rabbitmq.ocf")]
)


@dataclass
class Agent:
    root: Path
    said: str = ""
    command: tuple[str, Path] = ("sh", AGENT)

    def __call__(self, action: str, unit: str = "haproxy.service", **parameters: str) -> int:
        given = {f"OCF_RESKEY_{name}": value for name, value in parameters.items()}
        env = {**given, "OCF_RESKEY_unit": unit, "PATH": f"{self.root / 'bin'}:{os.environ['PATH']}"}
        argv = [*self.command, action]
        done = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=100, check=False)
        self.said = done.stdout + done.stderr
        return done.returncode

    def unit(self, state: str) -> None:
        (self.root / "state").write_text(f"{state}\n")


@pytest.fixture
def agent(tmp_path: Path) -> Agent:
    (tmp_path / "bin").mkdir()
    systemctl = tmp_path / "bin" / "systemctl"
    systemctl.write_text(_SYSTEMCTL)
    systemctl.chmod(0o755)
    (tmp_path / "load").write_text("loaded\n")
    made = Agent(tmp_path)
    made.unit("inactive")
    return made


def test_starting_and_stopping_twice_is_as_good_as_once(agent: Agent) -> None:
    assert [agent("start"), agent("start"), agent("monitor")] == [SUCCESS] * 3
    assert [agent("stop"), agent("stop"), agent("monitor")] == [SUCCESS, SUCCESS, NOT_RUNNING]


@pytest.mark.parametrize(
    ("state", "code"),
    [
        ("active", SUCCESS),
        ("activating", SUCCESS),
        ("reloading", SUCCESS),
        ("inactive", NOT_RUNNING),
        ("failed", NOT_RUNNING),
        ("deactivating", GENERIC),
        ("", GENERIC),
    ],
)
def test_a_unit_is_what_systemd_says_and_runs_already_on_its_way_up(agent: Agent, state: str, code: int) -> None:
    agent.unit(state)
    assert agent("monitor") == code


def test_a_start_that_does_not_block_returns_while_the_unit_is_on_its_way_up(agent: Agent) -> None:
    assert agent("start", block="no") == SUCCESS
    assert (agent.root / "state").read_text() == "activating\n"
    assert agent("monitor") == SUCCESS


def test_a_unit_that_runs_but_fails_its_check_is_an_error(agent: Agent) -> None:
    agent.unit("active")
    assert agent("monitor", check="true") == SUCCESS
    assert agent("monitor", check="false") == GENERIC
    assert "ocf-exit-reason:haproxy.service runs, but does not answer" in agent.said


@pytest.mark.parametrize(("state", "code"), [("activating", SUCCESS), ("inactive", NOT_RUNNING)])
def test_the_check_does_not_count_against_a_unit_that_has_not_started(agent: Agent, state: str, code: int) -> None:
    agent.unit(state)
    assert agent("monitor", check="false") == code


def test_a_stop_does_not_wait_for_pacemaker_s_own_and_includes_the_unit_s_workers(agent: Agent) -> None:
    assert agent("stop") == SUCCESS
    assert (
        agent.root / "stopped"
    ).read_text() == "stop --job-mode=ignore-dependencies haproxy.service worker.service\n"


@both_agents
def test_a_stop_that_an_operator_s_restart_cancels_is_repeated(agent: Agent, command: tuple[str, Path]) -> None:
    agent.command = command
    agent.unit("active")
    (agent.root / "cancelled").touch()
    assert agent("stop") == SUCCESS
    assert (agent.root / "state").read_text() == "inactive\n"
    agent.unit("active")
    (agent.root / "broken").touch()
    assert agent("stop") == GENERIC


@both_agents
@pytest.mark.parametrize("load_state", ["bad-setting", "not-found"])
def test_a_unit_that_systemd_cannot_load_does_not_start_and_counts_as_stopped(
    agent: Agent, command: tuple[str, Path], load_state: str
) -> None:
    agent.command = command
    (agent.root / "load").write_text(f"{load_state}\n")
    (agent.root / "broken").touch()
    assert agent("start") == INSTALLED
    assert f"ocf-exit-reason:systemd cannot load haproxy.service: {load_state}; see systemctl status" in agent.said
    assert agent("stop") == SUCCESS


@both_agents
@pytest.mark.parametrize(("state", "job"), [("", ""), ("deactivating", ""), ("inactive", "77")])
def test_a_refused_stop_fails_unless_the_unit_is_known_to_stay_down(
    agent: Agent, command: tuple[str, Path], state: str, job: str
) -> None:
    agent.command = command
    agent.unit(state)
    (agent.root / "job").write_text(job)
    (agent.root / "broken").touch()
    assert agent("stop") == GENERIC


def test_what_systemd_refuses_is_an_error_that_says_where_to_look(agent: Agent) -> None:
    (agent.root / "broken").touch()
    assert agent("start") == GENERIC
    assert "ocf-exit-reason:haproxy.service did not start: exit-code; see journalctl -u haproxy.service" in agent.said
    agent.unit("active")
    assert agent("stop") == GENERIC


def test_a_unit_that_is_not_there_or_not_named_is_told_apart_from_one_that_fails(agent: Agent) -> None:
    assert agent("start", unit="") == CONFIGURED
    (agent.root / "load").write_text("not-found\n")
    assert agent("start") == INSTALLED
    assert agent("restart") == UNIMPLEMENTED


def test_its_metadata_offer_every_action_and_the_parameter(agent: Agent) -> None:
    assert agent("meta-data") == SUCCESS
    root = ET.fromstring(agent.said)
    assert {action.get("name") for action in root.iter("action")} >= {"start", "stop", "monitor", "meta-data"}
    assert [parameter.get("name") for parameter in root.iter("parameter")] == ["unit", "block", "check"]
