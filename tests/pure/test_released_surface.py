"""Everything that a release offered is still offered: commands, options, stack file keys and JSON keys."""

from __future__ import annotations

import re
import tempfile
from pathlib import Path
from typing import Any

import pytest

from halab.components.variant.timers import PROFILES, Profile
from tests.released import RELEASES, missing_keys, observe, surface, unpack

PROJECT = Path(__file__).parents[2]
#: Only a live cloud gives these documents in full, so the lab tier checks them with `missing_keys`.
NEED_A_CLOUD = {"up", "replace", "replace A B", "fault run A B", "fork", "recover"}
WITHOUT_A_CLOUD = sorted({command for commit in RELEASES for command in surface(commit)["json"]} - NEED_A_CLOUD)

every_release = pytest.mark.parametrize("commit", RELEASES)


def breaks(released: dict[str, dict[str, Any]], today: dict[str, dict[str, Any]]) -> list[str]:
    """The changes of options or keys that break a user. New ones, more choices and wider ranges do not."""
    found = [f"{name} is gone" for name in released.keys() - today.keys()]
    found += [f"{name} is new and required" for name in today.keys() - released.keys() if today[name].get("required")]
    for name in released.keys() & today.keys():
        old, new = released[name], today[name]
        kept = {
            "default": new.get("default") == old.get("default"),
            "flag": new.get("flag") == old.get("flag"),
            "required": not new.get("required") or old.get("required"),
            "many": not old.get("many") or new.get("many"),
            "envvar": "envvar" not in old or new.get("envvar") == old["envvar"],
            "choices": "choices" not in new or ("choices" in old and {*old["choices"]} <= {*new["choices"]}),
            "min": "min" not in new or ("min" in old and new["min"] <= old["min"]),
            "max": "max" not in new or ("max" in old and new["max"] >= old["max"]),
        }
        found += [f"{name}: {fact} was {old.get(fact)}, is {new.get(fact)}" for fact, ok in kept.items() if not ok]
    return sorted(found)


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
    released, today = surface(commit)["commands"], observe.commands()
    assert released.keys() - today.keys() == set()
    assert [f"{command} {line}" for command in released for line in breaks(released[command], today[command])] == []


@every_release
def test_every_released_stack_file_key_takes_its_released_values(commit: str) -> None:
    """The released defaults of the timers are the profile `patient`, which the clouds of those releases keep."""
    keys = observe.stack_file_keys()
    for name in ("token", "stonith", "recheck", "remote_monitor", "haproxy_check", "galera_suspect"):
        keys[f"timers.{name}"]["default"] = getattr(PROFILES[Profile.PATIENT], name)
    assert breaks(surface(commit)["stack_file"], keys) == []


@pytest.fixture(scope="module")
def documents() -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        unpack("0709f2e", "qemu", Path(folder))
        return observe.documents(PROJECT, Path(folder))


@pytest.mark.parametrize("command", WITHOUT_A_CLOUD)
def test_a_json_document_has_its_released_keys(documents: dict[str, Any], command: str) -> None:
    assert missing_keys(command, documents[command]) == set()


def test_the_report_of_up_has_every_released_key_but_the_one_that_up_adds(documents: dict[str, Any]) -> None:
    assert missing_keys("up", documents["up without golden"]) <= {"golden"}


def test_a_missing_key_is_noticed_in_a_document_and_in_any_row_of_a_list() -> None:
    assert missing_keys("verify", {"stack": "mine", "checks": [], "new": 1}) == {"ok"}
    row = dict.fromkeys(("image", "key", "built", "bytes"))
    assert missing_keys("image list", [{**row, "path": ""}, row]) == {"path"}
    with pytest.raises(KeyError):
        missing_keys("verfiy", {})


def documented_keys() -> dict[str, set[str]]:
    """By command, the keys that docs/json.md names outside brackets, including those of the command that it is like."""
    page = re.sub(r"\[(`\w+`)\]\(", r"\1(", (PROJECT / "docs" / "json.md").read_text())
    found: dict[str, set[str]] = {}
    for command, text in re.findall(r"^- \*\*([a-z ]+)\*\*: (.*(?:\n  .*)*)", page, re.MULTILINE):
        like = [keys for other, keys in found.items() if text.startswith(f"like {other}")]
        found[command] = set(re.findall(r"`(\w+)`", re.sub(r"\[[^]]*\]", "", text))).union(*like)
    return found


def command_of(document: str) -> str:
    return re.sub(r" (A B|--model|without golden)$", "", document)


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
    printed = {name: document[0] if isinstance(document, list) else document for name, document in documents.items()}
    assert [(name, key) for name, keys in printed.items() for key in keys if key not in page[command_of(name)]] == []
