"""An extension's checks.py takes part in `verify`."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.variant import extension, load
from halab.components.variant.extension.manifest import ExtensionError
from halab.errors import RefusedError
from halab.project import ROOT
from halab.verify import Context, Finding, run, subjects
from halab.verify.client import User

GOOD = """
from halab.verify import Finding

async def mine(context):
    return [Finding("mine", True, context.topology.stack.name)]

CHECKS = (mine,)
"""


def with_checks(tmp_path: Path, code: str) -> Topology:
    (tmp_path / "audit").mkdir()
    (tmp_path / "audit/checks.py").write_text(code)
    stack = load(ROOT, "collapsed")
    return derive(replace(stack, extensions=extension.find(["./audit"], tmp_path)))


def findings(topology: Topology) -> tuple[Finding, ...]:
    unused: Any = None
    context = Context(topology, unused, unused, unused)
    return asyncio.run(run(context, subjects.checks_of(topology, ["audit"]))).findings


def test_its_checks_run_under_the_name_of_its_folder_with_those_that_create_resources(tmp_path: Path) -> None:
    topology = with_checks(tmp_path, GOOD)
    assert [(one.check, one.ok, one.evidence) for one in findings(topology)] == [("mine", True, "collapsed")]
    creating = [check.__name__ for check in subjects.checks_of(topology) if subjects.creates_resources(check)]
    assert creating[-1] == "mine"
    with pytest.raises(RefusedError, match="did you mean audit"):
        subjects.checks_of(topology, ["audti"])


@pytest.mark.parametrize(
    ("code", "said"),
    [
        ("import nothing_like_it", "ModuleNotFoundError"),
        ("", "CHECKS: a list of async functions"),
        ("CHECKS = (print,)", "CHECKS: a list of async functions"),
    ],
)
def test_a_broken_file_gets_one_line_and_leaves_other_subjects_working(tmp_path: Path, code: str, said: str) -> None:
    topology = with_checks(tmp_path, code)
    with pytest.raises(ExtensionError, match=rf"^[^\n]*audit/checks.py[^\n]*{said}[^\n]*$"):
        subjects.checks_of(topology)
    assert subjects.checks_of(topology, ["health"])


def test_a_check_that_returns_no_findings_fails_by_itself(tmp_path: Path) -> None:
    (finding,) = findings(with_checks(tmp_path, "async def mine(context): return True\nCHECKS = [mine]"))
    assert (finding.check, finding.ok) == ("mine", False)
    assert "a list of Finding is needed" in finding.evidence


def test_a_request_names_an_extensions_service_and_gives_the_full_path() -> None:
    api = {"port": 9001, "wsgi": "a:b", "catalog_type": "dns", "listing": "/v2/zones"}
    service = extension.service_of({"name": "zones", "api": api})
    topology = derive(load(ROOT, "collapsed"))
    context: Any = Mock(http=AsyncMock(return_value=Mock(status=200)))
    context.topology.vip.return_value = topology.vips[0]
    asyncio.run(User(context, "a token").request(service, "GET", "/v2/zones"))
    assert context.http.call_args.args == ("GET", str(topology.vips[0].ip), 9001, "/v2/zones")
