"""A stack with a planted setting, the search for it, and replays of the test that the search writes."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path
from typing import Any

import yaml

from halab import children
from tests.lab.cli import Cli
from tests.lab.cloud import shipped

HOUR = 3600
FLUSH = "galera.mariadbd.innodb_flush_log_at_trx_commit"
CONFTEST = """
import pytest

def pytest_itemcollected(item):
    item.add_marker(pytest.mark.halab(overcommit=True, fence_proof=False, {}), append=False)
"""


def stack_with(key: str, value: object, others: str = "{}") -> str:
    settings = branch = yaml.safe_load(others)
    *sections, option = key.split(".")
    for section in sections:
        branch = branch.setdefault(section, {})
    branch[option] = value
    tree = yaml.safe_load(shipped("collapsed"))
    tree["config"]["halab:stack"]["settings"] = settings
    return yaml.safe_dump(tree)


def first_finding(lab: Cli, span: str) -> dict[str, Any]:
    """Goes on with an earlier search."""
    arguments = ("fault", "explore", "--for", span, "--first", "--output", str(lab.folder / "findings"), "--json")
    said = Cli(lab.stack, lab.folder, timeout=2 * HOUR).run(*arguments, code=1)
    document, end = json.JSONDecoder().raw_decode(said)
    print(said[end:], Path(document["report"]).read_text())
    return dict(document["findings"][0])


def replayed(lab: Cli, finding: dict[str, Any], times: int, options: str = "") -> tuple[int, int]:
    """How often the test failed by one of its checks, and how often it passed."""
    test = Path(finding["test"])
    (test.parent / "conftest.py").write_text(CONFTEST.format(options))
    command = [*shlex.split(finding["replay"]), "--keep-duplicates", "-rA", "--tb=line"]
    done = children.ask([*command, *[str(test)] * (times - 1)], env=lab.environment, cwd=test.parent, timeout=HOUR)
    outcomes = re.findall(r"^(?:FAILED|PASSED|ERROR) .*|^.*AssertionError: .*|^fail: .*", done.stdout, re.MULTILINE)
    print(*(line[:300] for line in outcomes), done.stdout[-300:], done.stderr, sep="\n")
    failed = len(re.findall(r"^FAILED .* - Assert", done.stdout, re.MULTILINE))
    return failed, len(re.findall(r"^PASSED ", done.stdout, re.MULTILINE))
