"""A real validator with the JSON Schema agrees with halab's parser."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import reduce
from itertools import product
from pathlib import Path
from typing import Any

import pytest
import yaml
from jsonschema import Draft7Validator

from halab.cli.app import run
from halab.components.variant import CONFIG_KEY, Role, StackError, loading, own, parse, reading, schema
from halab.components.variant.keys import SECTIONS, TOP, Key, role_keys
from halab.components.variant.values import Whole
from halab.project import ROOT
from tests.pure.support.variant import MISTAKES, described

VALIDATOR = Draft7Validator(json.loads(schema.text()))
ANYTHING = (
    None,
    True,
    0,
    1.5,
    "",
    "3",
    "a b",
    "a\nb",
    [],
    ["ab"],
    ["ab", "ab"],
    [1],
    [[1]],
    {},
    {"a": 1},
    {"secure": "x"},
)
NETWORKS = ("auto", "10.4.0.0/22", "10.0.0.0/8", "172.31.0.0/24", "172.32.0.0/22", "10.256.0.0/22", "192.168.0.0/29")


@pytest.fixture(autouse=True)
def without_rules_between_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "CHECKS", ())


def agree(stack: object) -> bool:
    valid = VALIDATOR.is_valid({"config": {CONFIG_KEY: stack}})
    try:
        parse("mine", stack)
    except StackError:
        return not valid
    return bool(valid)


def having(path: tuple[str, ...], value: Any) -> object:
    return {"variant": "collapsed"} | reduce(lambda inner, key: {key: inner}, reversed(path), value)


def test_the_command_prints_a_valid_schema(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["schema"]) == 0
    Draft7Validator.check_schema(printed := json.loads(capsys.readouterr().out))
    assert printed == VALIDATOR.schema


@pytest.mark.parametrize("file", sorted((ROOT / "stacks").rglob("Pulumi.*.yaml")), ids=lambda file: file.stem)
def test_both_accept_a_shipped_stack(file: Path) -> None:
    loading.described("mine", file.read_bytes(), file.name)
    assert list(VALIDATOR.iter_errors(yaml.safe_load(file.read_text()))) == []


def test_they_agree_on_every_known_mistake_that_a_schema_can_express() -> None:
    differing = [file.stem for file in MISTAKES if not agree(described(yaml.safe_load(file.read_text())["change"]))]
    # JSON Schema takes 1.0 for 1.
    assert differing == ["extension-not-installed", "memory-a-fraction", "network-with-host-bits"]


def tried(key: Key) -> Iterator[object]:
    yield from (*ANYTHING, *NETWORKS, "qemu:///system")
    if isinstance(rule := key.rule, Whole):
        yield from (rule.low - 1, rule.low, rule.high, rule.high + 1)
    for word in map(str, getattr(rule, "words", ())):
        yield from (word, [word], [word, word])


def test_they_agree_on_good_and_bad_values_of_every_key() -> None:
    places = {(): TOP, **{(name,): keys for name, keys in SECTIONS.items()}}
    places |= {("roles", str(role)): role_keys(role) for role in (Role.COMPUTE, Role.GATEWAY)}
    cases = [((*path, key.name), value) for path, keys in places.items() for key in keys for value in tried(key)]
    cases += product([("roles",), *filter(None, places)], ANYTHING)
    differing = [case for case in cases if not agree(having(*case))]
    assert differing == [(("extensions",), ["ab"])], "a schema cannot know which packages are installed"


@pytest.mark.parametrize("service", ["keystone", "galera", "haproxy", "corosync", "ceph", "nonesuch", *own.FLAT])
def test_they_agree_on_settings(service: str) -> None:
    names = ("DEBUG", "mariadbd", "global", "totem", "listen keystone", "stonith-enabled", "[x]")
    paths = [("settings", service, *below) for depth in range(3) for below in product(names, repeat=depth)]
    assert [case for case in product(paths, ANYTHING) if not agree(having(*case))] == []


def test_pulumi_s_own_keys_are_allowed_but_a_misplaced_section_is_not() -> None:
    config = {CONFIG_KEY: {"variant": "collapsed"}, "other:key": 1}
    assert VALIDATOR.is_valid({"config": config, "encryptionsalt": "v1:x"})
    assert not VALIDATOR.is_valid({"config": config, "timers": {}})
    assert not VALIDATOR.is_valid({"config": {}})
