"""The alert agent that fences a silent remote node, with stand-ins for Pacemaker's tools and for the node."""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.components.cluster import cib
from tests.recipe.stand_in import answering

AGENT = Path(cib.__file__).parent / "files" / "unanswered.sh"
NODE = "127.0.0.1"
MANAGED = f'<cluster_options stonith-enabled="true"/>\n<resource id="{NODE}" role="Stopped" managed="true"/>'
#: Pacemaker's controller is gone after so many questions for the quorum, which ends the agent.
_QUESTIONS = 20
#: A cibadmin for a node that is reconnected, and not fenced.
_RECONNECTED = 'case "$*" in *node_fenced*) exit 105 ;; esac'


@pytest.fixture
def hung() -> Iterator[int]:
    """The port of a daemon that accepts connections and does nothing else."""
    with socket.create_server((NODE, 0)) as server:
        yield server.getsockname()[1]


def calls(folder: Path, port: int, alert: dict[str, str] | None = None, **tools: str) -> list[str]:
    """What the agent has changed, each call with its first argument. `tools` replaces the bodies of stand-ins."""
    count = f'echo >>{folder}/asked; [ "$(wc -l <{folder}/asked)" -le {_QUESTIONS} ] || exit 1'
    record = f'echo "${{0##*/}} $1" >>{folder}/calls'
    bodies = {"crm_node": "echo 1", "cibadmin": "exit 105", "crm_attribute": "echo reboot", "logger": ":"}
    bodies |= {"crm_mon": f"echo '{MANAGED}'", "stonith_admin": ":", "attrd_updater": ":", **tools}
    before = {"crm_node": count, "stonith_admin": record, "attrd_updater": record}
    for tool, body in bodies.items():
        (folder / tool).write_text(f"#!/bin/sh\n{before.get(tool, '')}\n{body}\n")
        (folder / tool).chmod(0o755)
    (folder / "calls").touch()
    told = {"CRM_alert_rsc": NODE, "CRM_alert_task": "monitor", "CRM_alert_interval": "1000", "CRM_alert_rc": "1"}
    told |= {"CRM_alert_status": "2", "remotes": f"other {NODE}", "seconds": "3", "HALAB_ATTEMPT": "0.05"}
    told |= {"HALAB_REMOTE_PORT": str(port), "PATH": f"{folder}:{os.environ['PATH']}", **(alert or {})}
    subprocess.run(["bash", AGENT], env=told, check=False, timeout=120)
    return (folder / "calls").read_text().splitlines()


def test_a_node_that_stays_silent_for_a_quorate_cluster_is_fenced(tmp_path: Path, hung: int) -> None:
    assert calls(tmp_path, hung) == ["stonith_admin --reboot"]


def test_it_stays_off_where_the_cluster_s_fencing_only_powers_off(tmp_path: Path, hung: int) -> None:
    assert calls(tmp_path, hung, crm_attribute="echo off") == ["stonith_admin --fence"]


def test_a_fencing_that_fails_is_tried_again(tmp_path: Path, hung: int) -> None:
    assert len(calls(tmp_path, hung, stonith_admin="exit 1")) > 1


def test_a_node_that_answers_is_spared_and_its_failure_no_longer_counts(tmp_path: Path) -> None:
    with answering(lambda client: client.recv(16)) as port:
        assert calls(tmp_path, port, {"HALAB_ATTEMPT": "30"}, sleep=":") == ["attrd_updater --name"]


def test_the_failure_no_longer_counts_if_pacemaker_has_reconnected_between_two_questions(tmp_path: Path) -> None:
    answers_from_the_second_question = f"! mkdir {tmp_path}/asked-once 2>/dev/null"
    changes = calls(tmp_path, 0, timeout=answers_from_the_second_question, cibadmin=_RECONNECTED)
    assert changes == ["attrd_updater --name"]


def test_the_failure_still_counts_if_only_another_member_reaches_the_node(tmp_path: Path, hung: int) -> None:
    assert calls(tmp_path, hung, cibadmin=_RECONNECTED) == []


@pytest.mark.parametrize(
    "tools",
    [
        {"crm_node": "echo 0"},
        {"cibadmin": ":"},
        {"crm_mon": f"""echo '{MANAGED.replace('enabled="true"', 'enabled="false"')}'"""},
        {"crm_attribute": "echo false"},
        {"crm_mon": f"""echo '{MANAGED.replace('managed="true"', 'managed="false"')}'"""},
    ],
    ids=["no quorum", "fenced or reconnected", "fencing is off", "fencing was off when it went", "unmanaged"],
)
def test_a_silent_node_is_left_to_pacemaker(tmp_path: Path, hung: int, tools: dict[str, str]) -> None:
    assert calls(tmp_path, hung, None, **tools) == []


def test_a_member_that_is_alone_fences_only_while_it_reaches_a_witness(tmp_path: Path, hung: int) -> None:
    witness = {"HALAB_WITNESS_PORT": str(hung)}
    assert calls(tmp_path, hung, {**witness, "witnesses": "127.0.0.2"}) == []
    (tmp_path / "asked").unlink()
    assert calls(tmp_path, hung, {**witness, "witnesses": f"127.0.0.2 {NODE}"}) == ["stonith_admin --reboot"]


@pytest.mark.parametrize(
    "alert",
    [
        {"CRM_alert_rsc": "galera"},
        {"CRM_alert_task": "start"},
        {"CRM_alert_interval": "0"},
        {"CRM_alert_rc": "0"},
        {"CRM_alert_status": "1"},
    ],
    ids=str,
)
def test_only_a_remote_node_s_failed_monitor_starts_it(tmp_path: Path, hung: int, alert: dict[str, str]) -> None:
    assert calls(tmp_path, hung, alert) == []
    assert not (tmp_path / "asked").exists()
