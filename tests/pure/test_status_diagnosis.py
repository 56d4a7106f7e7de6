"""The errors and the drift of failed members, and the advice that follows from them.

fixtures/incidents/ has what a cloud of containers answered during three tests of tests/lab/test_health.py. They are
shortened to one member's crm_mon, four columns of HAProxy's statistics, the end of controller-2's log, and its drift
without packages.
"""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from halab import status
from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.variant import Membership, load
from halab.stack.connection.remote import RemoteError, ScriptResult
from halab.status import NodeAnswer, Reason, Report, diagnosis, errors, waiting
from halab.status.advice import next_command
from halab.status.answers import Reply
from halab.status.document import document
from halab.status.model import Diagnosis, UnitError
from halab.status.polling import pacing
from tests.pure.status_answers import OFF, ROOT, change, edit, healthy, reply
from tests.pure.support.status import render

SECOND = "controller-2"
NOW = 1000


@pytest.fixture(scope="module")
def topology() -> Topology:
    return derive(load(ROOT, "collapsed"))


def recording(name: str) -> Any:
    return json.loads((Path(__file__).parent / "fixtures" / "incidents" / f"{name}.json").read_text())


def undiagnosed(topology: Topology, recorded: Any) -> Report:
    answers = {}
    for node in topology.nodes:
        answer = recorded["answers"][node.name]
        if node.membership is Membership.FULL:
            answer["said"]["crm"] = recorded["answers"]["controller-1"]["said"]["crm"]
        replies = {
            service: Reply(outcome["text"], outcome["reason"] and Reason(outcome["reason"]))
            for service, outcome in answer["replies"].items()
        }
        answers[node.name] = NodeAnswer(answer["vm"], answer["said"], replies=replies)
    return status.report(topology, answers, {})


def diagnosed(topology: Topology, secrets: Secrets, recorded: Any) -> Report:
    async def execute(node: str, script: str, timeout: float) -> ScriptResult:
        assert node == SECOND
        if (output := recorded["logs" if "journalctl" in script else "drift"]) is None:
            raise RemoteError(node, "no answer")
        return ScriptResult(0, output, "")

    connection: Any = SimpleNamespace(
        topology=topology,
        workspace=SimpleNamespace(known_plan=plan(topology)),
        keys=SimpleNamespace(secrets=secrets),
        remote=SimpleNamespace(execute=execute),
    )
    return asyncio.run(diagnosis.diagnosed(connection, undiagnosed(topology, recorded), 1))


def test_h2_haproxy_s_own_error_and_the_drift_are_shown_and_the_advice_is_a_repair(
    topology: Topology, secrets: Secrets
) -> None:
    report = diagnosed(topology, secrets, recording("second-listen"))
    error, drift = report.explanations
    assert error.startswith(f"last error of haproxy on {SECOND}: [ALERT]")
    assert "proxy 'keystone' has the same name as proxy 'keystone'" in error
    assert drift == f"drift on {SECOND}: /etc/haproxy/haproxy.cfg has other content"
    assert "[ALERT]" in render(report)
    assert drift in waiting.summary(topology, report)
    assert document(report)["diagnoses"][0]["errors"][0]["unit"] == "haproxy"
    assert next_command(topology, report) == f"./halab up --repair (undoes the drift on {SECOND})"


def test_h3_the_failed_member_comes_before_its_peers_with_its_cause(topology: Topology, secrets: Secrets) -> None:
    report = diagnosed(topology, secrets, recording("name-on-loopback"))
    assert [cause.node for cause in report.causes] == [SECOND, "controller-1", "controller-3"]
    error, drift = report.explanations
    assert f"ERROR: epmd error for host {SECOND}" in error
    assert drift == f"drift on {SECOND}: /etc/hosts has other content"
    assert next_command(topology, report).startswith("./halab up --repair")


def test_h4_without_drift_the_advice_shows_the_errors_of_the_failing_unit(topology: Topology, secrets: Secrets) -> None:
    report = diagnosed(topology, secrets, recording("port-in-use"))
    error = UnitError("glance-api", "bind(): Address already in use [core/socket.c line 769]")
    assert report.diagnoses == (Diagnosis(SECOND, (error,), (), repairable=False),)
    assert next_command(topology, report) == f"./halab logs {SECOND} --unit glance-api (shows its errors)"


def test_an_error_is_shown_as_text_and_without_secrets(topology: Topology, secrets: Secrets) -> None:
    recorded = recording("port-in-use")
    recorded["logs"] = recorded["logs"].replace("bind():", f"\x1b[2J[/bold] {secrets.value('GLANCE_DB')}")
    assert f"glance-api on {SECOND}: [/bold] [secret] Address already" in render(diagnosed(topology, secrets, recorded))


def test_a_node_that_stops_answering_leaves_the_usual_advice(topology: Topology, secrets: Secrets) -> None:
    report = diagnosed(topology, secrets, recording("second-listen") | {"logs": None, "drift": None})
    assert report.explanations == ()
    assert "crm_resource --cleanup" in next_command(topology, report)


def test_only_failing_units_on_nodes_that_answer_are_diagnosed(topology: Topology) -> None:
    answers = healthy(topology)
    assert diagnosis.suspects(status.report(topology, answers, {})) == {}
    answers["controller-1"] = OFF
    edit(answers, "galera", "size\t3", "size\t2")
    reply(answers, SECOND, "keystone", Reply("answers HTTP 500", Reason.REQUEST_FAILED))
    change(answers, "storage-1", failed="cron.service loaded failed failed Regular jobs")
    assert diagnosis.suspects(status.report(topology, answers, {})) == {SECOND: ["keystone"], "storage-1": ["cron"]}


def test_a_gentle_look_fetches_no_errors_and_no_drift(topology: Topology, monkeypatch: pytest.MonkeyPatch) -> None:
    report = undiagnosed(topology, recording("second-listen"))

    async def confirmed(_: object) -> Report:
        return report

    monkeypatch.setattr(pacing, "confirmed", confirmed)
    without_nodes: Any = SimpleNamespace(kind=NodeKind.CONTAINERS)
    assert asyncio.run(waiting.look(without_nodes, gently=True)) is report


def test_drift_that_no_repair_undoes_does_not_decide_the_advice(topology: Topology) -> None:
    package = Diagnosis(SECOND, (), ("package tcpdump is 4.99, the image has none",), repairable=False)
    report = replace(undiagnosed(topology, recording("second-listen")), diagnoses=(package,))
    assert "crm_resource --cleanup" in next_command(topology, report)


def test_a_store_to_which_glance_cannot_write_fails_its_member(topology: Topology) -> None:
    answers = healthy(topology)
    change(answers, SECOND, **{"mount /var/lib/glance/images": "mounted\nread-only"})
    report = status.report(topology, answers, {})
    assert report.troubles == (f"glance on {SECOND}: cannot write to /var/lib/glance/images",)


STARTED, FAILED = "systemd[1]: Started a.service.", "systemd[1]: a.service: Failed with result 'exit-code'."
EXITED = "systemd[1]: a.service: Main process exited, code=exited, status=1/FAILURE"
KILLED = "systemd[1]: a.service: Main process exited, code=killed, status=9/KILL"
STOPPED = ("systemd[1]: Stopping a.service...", "a[2]: ERROR while closing", "systemd[1]: Stopped a.service.")
TRACEBACK = ("a[2]: Traceback (most recent call last):", "a[2]: oslo_config.cfg.ParseError: line 3")


@pytest.mark.parametrize(
    ("age", "lines", "expected"),
    [
        (900, (*TRACEBACK, "a[2]: unable to load app 0", EXITED, FAILED), "oslo_config.cfg.ParseError: line 3"),
        (900, (STARTED, "a[2]: what is -Z?", EXITED, FAILED), "what is -Z?"),
        (1, (STARTED, "a[2]: Permission denied", EXITED, FAILED, STARTED), "Permission denied"),
        (1, (STARTED, "a[2]: ERROR the disk is full", "a[2]: INFO GET /"), "ERROR the disk is full"),
        (60, (STARTED, "a[2]: Permission denied", EXITED, FAILED, STARTED), None),
        (900, (STARTED, "a[2]: ERROR long ago"), None),
        (1, (STARTED, "a[2]: ERROR harmless", *STOPPED), None),
        (1, (STARTED, "a[2]: ERROR harmless", KILLED, FAILED), None),
        (1, (), None),
    ],
    ids=["exception", "last words", "loop", "running", "recovered", "old", "stopped", "killed", "silent"],
)
def test_an_error_counts_only_if_it_can_explain_the_present_failure(
    age: int, lines: tuple[str, ...], expected: str | None
) -> None:
    journal = "".join(f"{NOW - age}.000000 {line}\n" for line in lines)
    assert errors.last_errors(f"== now\n{NOW}\n== unit a\n{journal}").get("a") == expected


def test_mariadb_under_pacemaker_has_its_error_in_its_own_log() -> None:
    log = " [ERROR] earlier\n [Note] Starting MariaDB\n [ERROR] unknown variable 'x=1'\n [ERROR] Aborting\n"
    output = f"== now\n{NOW}\n== unit mariadb\n== error.log\n{log}"
    assert errors.last_errors(output) == {"mariadb": "[ERROR] unknown variable 'x=1'"}
    assert errors.last_errors(f"{output} [Note] Starting MariaDB\n") == errors.last_errors(output)
    assert errors.last_errors(f"{output} [Note] ready for connections\n") == {}
