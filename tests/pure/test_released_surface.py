"""Everything that a release offered is still offered: commands, options, stack file keys, JSON keys and variables."""

from __future__ import annotations

import re
import tempfile
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.topology import derive
from halab.components.variant import Role, load
from halab.components.variant.timers import PROFILES, Profile
from tests.learned import hand_on
from tests.released import (
    FIRST_RELEASES,
    FIXED_VCPUS,
    LATER_RELEASES,
    RELEASES,
    inputs,
    json_keys,
    missing_keys,
    observe,
    surface,
    unpack,
)
from tests.released.compatibility import breaks, breaks_within
from tests.released.documents import printed

PROJECT = Path(__file__).parents[2]
JSON_COMMANDS = sorted({command for commit in RELEASES for command in surface(commit)["json"]})

every_release = pytest.mark.parametrize("commit", RELEASES)
later_releases = pytest.mark.parametrize("commit", LATER_RELEASES)


@pytest.mark.parametrize(
    ("today", "found"),
    [
        ({"-n": {"default": 2, "min": 0, "choices": ["a", "b"]}, "-m": {}}, []),
        ({}, ["-n is gone"]),
        ({"-n": {"default": 3}}, ["-n: default was 2, is 3"]),
        ({"-n": {"default": 2, "min": 2, "max": 9}}, ["-n: max was None, is 9", "-n: min was 1, is 2"]),
        ({"-n": {"default": 2, "choices": ["b"]}}, ["-n: choices was ['a'], is ['b']"]),
        ({"-n": {"default": 2}, "-m": {"required": True}}, ["-m is new and required"]),
    ],
)
def test_additions_are_allowed_and_removals_are_not(today: dict[str, dict[str, Any]], found: list[str]) -> None:
    assert breaks({"-n": {"default": 2, "min": 1, "choices": ["a"]}}, today) == found


@every_release
def test_every_released_command_takes_its_released_options(commit: str) -> None:
    assert breaks_within(surface(commit)["commands"], observe.commands()) == []


@every_release
def test_every_released_stack_file_key_takes_its_released_values(commit: str) -> None:
    """The first releases' defaults of the timers are the profile `patient`, which their clouds keep."""
    keys = observe.stack_file_keys()
    if commit in FIRST_RELEASES:
        for name in ("token", "stonith", "recheck", "remote_monitor", "haproxy_check", "galera_suspect"):
            keys[f"timers.{name}"]["default"] = getattr(PROFILES[Profile.PATIENT], name)
    if commit in FIXED_VCPUS:
        # Their clouds have no recorded vCPUs, and keep those of a stack file that is only read.
        (vcpus,) = {node.vcpus for node in derive(load(PROJECT, "collapsed")).nodes}
        for role in Role:
            keys[f"roles.{role}.vcpus"]["default"] = vcpus
    assert breaks(surface(commit)["stack_file"], keys) == []


@later_releases
def test_every_released_environment_variable_is_documented_and_used(commit: str) -> None:
    assert breaks(surface(commit)["environment"], inputs.environment_variables(PROJECT)) == []


def test_a_variable_that_only_the_manual_and_a_comment_name_counts_as_gone(tmp_path: Path) -> None:
    (tmp_path / "docs").symlink_to(PROJECT / "docs")
    (tmp_path / "halab").write_text("echo $HALAB_CACHE # HALAB_STATE")
    released = {"HALAB_CACHE": {}, "HALAB_STATE": {}}
    assert breaks(released, inputs.environment_variables(tmp_path)) == ["HALAB_STATE is gone"]


@pytest.fixture(scope="module")
def documents() -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        unpack("0709f2e", "qemu", Path(folder))
        hand_on(Path(folder, "state"))
        return printed(PROJECT, Path(folder))


@pytest.mark.parametrize("command", JSON_COMMANDS)
def test_a_json_document_has_its_released_keys(documents: dict[str, Any], command: str) -> None:
    assert missing_keys(command, documents[command]) == set()


def lost_paths(commit: str, documents: dict[str, Any]) -> list[str]:
    """Stricter than `missing_keys`: an empty list hides nothing."""
    return [
        f"{command}: {path}"
        for command, paths in surface(commit)["json_paths"].items()
        for path in sorted(set(paths).difference(json_keys.paths(documents[command])))
    ]


@later_releases
def test_every_released_nested_key_is_printed(documents: dict[str, Any], commit: str) -> None:
    assert lost_paths(commit, documents) == []


def test_a_renamed_nested_key_is_noticed(documents: dict[str, Any]) -> None:
    status = deepcopy(documents["status"])
    member = status["services"][0]["members"][0]
    member["name"] = member.pop("node")
    assert missing_keys("status", status) == {"services.[].members.[].node"}
    assert lost_paths("960653e", documents | {"status": status}) == ["status: services.[].members.[].node"]


def test_a_key_is_required_of_every_probe_whatever_its_name(documents: dict[str, Any]) -> None:
    probe = documents["fault run"]["probes"]["ping"]
    fault = documents["fault run"] | {"probes": {"api": probe, "rpc": dict(probe)}, "goals": {"api": 5}}
    assert missing_keys("fault run", fault) == set()
    del fault["probes"]["rpc"]["outage"]
    assert missing_keys("fault run", fault) == {"probes.*.outage"}


@pytest.mark.parametrize("nothing", [None, [], {}])
def test_no_key_is_missing_from_a_part_that_is_empty(documents: dict[str, Any], nothing: object) -> None:
    assert missing_keys("up", dict.fromkeys(documents["up"], nothing)) == set()


def test_a_missing_key_is_noticed_in_a_document_and_in_any_row_of_a_list() -> None:
    assert missing_keys("verify", {"stack": "mine", "checks": [], "next": [], "tempest": [], "new": 1}) == {"ok"}
    row = dict.fromkeys(("image", "key", "built", "bytes", "kept"))
    assert missing_keys("image list", [{**row, "path": ""}, row]) == {"path"}
    with pytest.raises(KeyError):
        missing_keys("verfiy", {})


def documented_keys() -> dict[str, set[str]]:
    """By command, the keys that json.md names outside brackets, including those of the command that it is like."""
    page = re.sub(r"\[(`\w+`)\]\(", r"\1(", (PROJECT / "docs" / "reference" / "json.md").read_text())
    found: dict[str, set[str]] = {}
    for command, text in re.findall(r"^- \*\*([a-z ]+)\*\*: (.*(?:\n  .*)*)", page, re.MULTILINE):
        like = [keys for other, keys in found.items() if text.startswith(f"like {other}")]
        found[command] = set(re.findall(r"`(\w+)`", re.sub(r"\[[^]]*\]", "", text))).union(*like)
    return found


def command_of(document: str) -> str:
    if document == "upgrade --back":
        return "snapshot save"
    return re.sub(r" (A B|--model|--drift)$", "", document)


def test_the_json_page_describes_exactly_the_commands_that_have_json_output() -> None:
    with_json = {path.removeprefix("halab ") for path, options in observe.commands().items() if "--json" in options}
    assert documented_keys().keys() == with_json


@every_release
def test_the_json_page_has_every_released_key(commit: str) -> None:
    page = documented_keys()
    released = surface(commit)["json"]
    assert [(name, key) for name, keys in released.items() for key in keys if key not in page[command_of(name)]] == []


def test_the_json_page_has_every_key_that_is_printed_today(documents: dict[str, Any]) -> None:
    page = documented_keys()
    rows = {name: document[0] if isinstance(document, list) else document for name, document in documents.items()}
    assert [(name, key) for name, keys in rows.items() for key in keys if key not in page[command_of(name)]] == []
