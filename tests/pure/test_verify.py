"""How verify runs its checks and reports them. test_verify_failures.py has the checks themselves."""

from __future__ import annotations

import asyncio
import os
import socket
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from lxml import etree

from halab.backend.kinds import NodeKind
from halab.components.cluster.fencing import targets
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.variant import load
from halab.components.variant.own import Settings
from halab.errors import RefusedError
from halab.screen.progress import Callback, Progress
from halab.verify import Context, Finding, Report, run, subjects
from halab.verify.checks.cluster import fencing
from halab.verify.checks.guide import checklists
from halab.verify.command import show
from halab.verify.context import Check
from tests.pure.support.scale import example

ROOT = Path(__file__).parents[2]

_ASK = """
import asyncio, sys
from halab.children import terminable
from halab.verify import Context

terminable()
asyncio.run(Context(None, None, None, None).http("GET", "127.0.0.1", int(sys.argv[1]), "/"))
"""


@pytest.fixture
def topology() -> Topology:
    return derive(load(ROOT, "collapsed"))


def context(topology: Topology, tmp_path: Path) -> Context:
    async def refuse(node: str, script: str) -> str:
        raise OSError(f"{node} does not answer")

    from datetime import datetime

    return Context(
        topology, refuse, Secrets(b"s" * 32, datetime(2026, 1, 1)), tmp_path / "ca.pem", timeout=0.1, lag=0.2
    )


def test_a_cloud_that_cannot_be_asked_fails_every_question_and_raises_nothing(
    topology: Topology, tmp_path: Path
) -> None:
    async def question(context: Context) -> list[Finding]:
        """Whether it answers."""
        await context.run("controller-1", "true")
        return [Finding("answers", True, "yes")]

    report = asyncio.run(run(context(topology, tmp_path), [question]))
    assert not report.ok
    assert "controller-1 does not answer" in report.findings[0].evidence


def test_the_security_guide_is_asked_about_the_services_that_a_node_runs(topology: Topology, tmp_path: Path) -> None:
    asked: dict[str, str] = {}

    async def answer(node: str, text: str, **more: object) -> str:
        asked[node] = text
        return ""

    asyncio.run(checklists(replace(context(topology, tmp_path), run=answer)))
    assert set(asked) == {node.name for node in topology.nodes}
    assert "USERS='glance keystone placement'" in asked["controller-2"]
    assert "USERS=''" in asked["storage-1"]


@pytest.mark.parametrize(("snapshots", "passes"), [(True, True), (False, False)])
def test_cinder_may_work_as_root_only_in_a_cloud_with_volume_snapshots(
    tmp_path: Path, snapshots: bool, passes: bool
) -> None:
    async def answer(node: str, text: str, **more: object) -> str:
        return "set /etc/cinder/cinder-volume.conf nfs nas_secure_file_operations false"

    settings = Settings().read({"cinder": {"nfs": {"nfs_snapshot_support": snapshots}}})
    topology = derive(replace(example("instances").stack, settings=settings))
    (finding,) = asyncio.run(checklists(replace(context(topology, tmp_path), run=answer)))
    assert finding.ok is passes


def test_a_verification_without_findings_is_no_success() -> None:
    assert not Report("collapsed", ()).ok


def test_junit_counts_failures_and_survives_control_characters() -> None:
    report = Report("collapsed", (Finding("a", True, "fine"), Finding("b", False, "bad \x1b[31mred\x00")))
    suite = etree.fromstring(report.junit())
    assert (suite.get("tests"), suite.get("failures")) == ("2", "1")
    assert suite.findtext("testcase[@name='b']/failure") == "bad [31mred"


def test_what_an_architecture_does_not_do_by_design_is_told_and_fails_nothing() -> None:
    aside = Finding("a revoked token is refused everywhere", True, "accepted by b", by_design="Keystone HA")
    report = Report("cloned", (Finding("a", True, "fine"), aside))
    assert report.ok
    suite = etree.fromstring(report.junit())
    assert (suite.get("failures"), suite.get("skipped")) == ("0", "1")
    (skipped,) = suite.findall("testcase/skipped")
    assert skipped.get("message") == "by design: Keystone HA"
    lines: list[Progress] = []
    show(Callback(lines.append), aside)
    assert lines == [Progress("limit  a revoked token is refused everywhere: accepted by b (Keystone HA)", "warning")]
    assert (report.summary, report.next_commands) == ("1 passed, 1 known limitation", ())


def test_a_failure_is_counted_and_names_a_command_even_if_its_check_knows_none() -> None:
    report = Report("mine", (Finding("a", True, "fine"), Finding("b", False, "wrong")))
    assert report.summary == "1 passed, 1 failed"
    assert report.next_commands[0].startswith("./halab logs --stack mine --bundle")
    advised = Finding("c", False, "wrong", advice="./halab recover")
    assert replace(report, findings=(*report.findings, advised, advised)).next_commands == ("./halab recover",)


@pytest.mark.parametrize(("error", "said"), [(TimeoutError(), "timed out"), (EOFError(), "EOFError")])
def test_an_error_without_a_text_is_named(topology: Topology, tmp_path: Path, error: Exception, said: str) -> None:
    async def silent(_: Context) -> list[Finding]:
        raise error

    (finding,) = asyncio.run(run(context(topology, tmp_path), [silent])).findings
    assert finding.evidence == f"did not complete: {said}"


def test_a_request_without_an_answer_names_its_address_and_its_timeout(topology: Topology, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        with pytest.raises(OSError, match=f"^GET 127.0.0.1:{port}/v3: no answer within 1 s$"):
            asyncio.run(replace(context(topology, tmp_path), timeout=0.6).http("GET", "127.0.0.1", port, "/v3?secret"))


def fencing_answers(topology: Topology, tmp_path: Path, foreign: str = "", remark: str = "") -> list[Finding]:
    """What is found where each member's fence daemon lists what the member's own cluster may fence, and `foreign`."""

    async def lists(node: str, script: str) -> str:
        cluster = topology.cluster_of(topology.node(node))
        assert cluster is not None
        names = [target.domain for target in targets(topology, cluster)] + [foreign][: bool(foreign)]
        return remark + "".join(f"{name}  uuid on\n" for name in names)

    return asyncio.run(fencing(replace(context(topology, tmp_path), run=lists)))


def test_each_cluster_may_fence_its_own_vms_and_no_others(tmp_path: Path) -> None:
    topology = derive(load(ROOT, "segregated"))
    found = fencing_answers(topology, tmp_path)
    assert [finding.ok for finding in found] == [True] * len(topology.clusters)
    assert not any(finding.ok for finding in fencing_answers(topology, tmp_path, foreign="halab-other-database-1"))


def test_an_agent_that_had_to_wait_for_its_port_sees_no_foreign_node(topology: Topology, tmp_path: Path) -> None:
    (found,) = fencing_answers(topology, tmp_path, remark="Failed to listen: Address already in use\n")
    assert found.ok


def test_a_question_that_a_busy_guest_missed_is_asked_again_and_a_wrong_answer_is_not(
    topology: Topology, tmp_path: Path
) -> None:
    asked = {"busy": 0, "wrong": 0, "dead": 0}

    async def busy(_: Context) -> list[Finding]:
        """Is it there."""
        asked["busy"] += 1
        if asked["busy"] == 1:
            raise TimeoutError("timed out")
        return [Finding("busy", True, "there")]

    async def wrong(_: Context) -> list[Finding]:
        asked["wrong"] += 1
        return [Finding("wrong", False, "two UUIDs")]

    async def dead(_: Context) -> list[Finding]:
        """Does it answer."""
        asked["dead"] += 1
        raise OSError("no route")

    told: list[Finding] = []
    report = asyncio.run(run(context(topology, tmp_path), (busy, wrong, dead), told.append))
    assert asked == {"busy": 2, "wrong": 1, "dead": 3}
    assert [(finding.check, finding.ok) for finding in report.findings] == [
        ("busy", True),
        ("wrong", False),
        ("Does it answer", False),
    ]
    assert sorted(finding.check for finding in told) == ["Does it answer", "busy", "wrong"]


@pytest.mark.parametrize(
    ("emulated", "cores", "order"), [(True, 8, "ccaabb"), (False, 1, "cacabb"), (False, 3, "cabcab")]
)
def test_checks_that_create_resources_come_last_and_take_turns_with_the_longest_first(
    topology: Topology, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, emulated: bool, cores: int, order: str
) -> None:
    events: list[str] = []

    def asking(name: str) -> Check:
        async def question(_: Context) -> list[Finding]:
            events.append(name)
            await asyncio.sleep(0)
            events.append(name)
            return [Finding(name, True, "")]

        return question

    a, b, c, looks = map(asking, ["a", "b", "c", "looks"])
    monkeypatch.setattr(subjects, "built_in", lambda: {"health": (looks,), "other": (a, b), "instances": (c,)})
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(cores))
    report = asyncio.run(
        run(
            replace(context(topology, tmp_path), kind=NodeKind.EMULATED if emulated else NodeKind.KVM), (a, looks, b, c)
        )
    )
    assert events == ["looks", "looks", *order]
    assert [finding.check for finding in report.findings] == ["a", "looks", "b", "c"]


def test_a_subject_alone_can_be_asked_about_and_an_unknown_one_is_refused_by_name(topology: Topology) -> None:
    assert [question.__name__ for question in subjects.checks_of(topology, ["gateway"])] == ["ports", "names", "uplink"]
    assert list(subjects.built_in()) == [
        *("health", "cluster", "database", "replication", "messaging", "coordination", "apis", "keys", "objects"),
        *("dashboard", "gateway", "backups", "barbican", "datastores", "instances", "orchestration", "telemetry"),
        *("secrecy", "guide", "design"),
    ]
    with pytest.raises(RefusedError, match="--only: 'gatway': did you mean gateway"):
        subjects.checks_of(topology, ["gatway"])


@pytest.mark.parametrize("subject", ["addresses", "cluster"])
def test_the_subjects_that_the_health_model_covers_select_it(topology: Topology, subject: str) -> None:
    assert subjects.checks_of(topology, [subject])[0] in subjects.built_in()["health"]


def test_who_interrupts_a_question_does_not_wait_for_its_answer() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        command = [sys.executable, "-c", _ASK, str(silent.getsockname()[1])]
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, env=environment) as asking:
            connection, _ = silent.accept()
            # SIGINT is ignored by what a shell has in its background.
            asking.terminate()
            with connection:
                _, told = asking.communicate(timeout=60)
    assert told.strip().endswith("KeyboardInterrupt")
