"""The arguments of halab.pulumi.Cloud: their types follow the stack file's keys, and they change a variant's file."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, get_type_hints

import pytest

from halab.components.arguments import CloudArgs, HostArgs, ImageArgs, RoleArgs, RolesArgs, describe
from halab.components.model import naming
from halab.components.variant import Role, Service, StackError, Variant, keys, load, parse
from halab.components.variant.guests import Guests
from halab.components.variant.hosts import Hosts
from halab.components.variant.own import Settings
from halab.components.variant.values import Choice, Choices, Flag, Texts, Version, Whole
from halab.project import ROOT


def types(of: Iterable[keys.Key]) -> dict[str, object]:
    found: dict[str, object] = {}
    for key in of:
        if isinstance(key.rule, Choice | Version):
            found[key.name] = Literal[tuple(map(str, key.rule.words))]
        else:
            found[key.name] = {
                Whole: int,
                Flag: bool,
                Hosts: Mapping[str, HostArgs],
                Guests: Mapping[str, ImageArgs],
                Choices: Sequence[str],
                Texts: Sequence[str],
                Settings: Mapping[str, Mapping[str, Any]],
            }.get(type(key.rule), str)
    return found


def test_the_top_level_has_every_key_but_a_forks_and_also_the_clouds_name() -> None:
    hints = {name: hint for name, hint in get_type_hints(CloudArgs).items() if name not in ("roles", *keys.SECTIONS)}
    assert hints == {"name": str, **types(key for key in keys.TOP if key.name != "cloud")}


@pytest.mark.parametrize("section", keys.SECTIONS)
def test_a_section_has_the_keys_and_choices_of_the_stack_file(section: str) -> None:
    assert get_type_hints(get_type_hints(CloudArgs)[section]) == types(keys.SECTIONS[section])


def test_every_role_has_the_keys_and_choices_of_the_stack_file() -> None:
    assert get_type_hints(RolesArgs) == dict.fromkeys(Role, RoleArgs | None)
    for role in Role:
        assert get_type_hints(RoleArgs) == types(keys.role_keys(role))


@pytest.mark.parametrize("variant", Variant)
def test_a_variant_alone_gives_its_stack_file(variant: Any) -> None:
    assert parse(variant, describe({"variant": variant}, ROOT, "Cloud")) == load(ROOT, variant)


def test_mappings_are_merged_lists_are_replaced_and_none_removes_a_role() -> None:
    roles: Any = {"controller": {"memory": 4096}, "compute": None, "storage": {"services": (Service.NFS,)}}
    described = describe({"variant": "collapsed", "name": "x", "roles": roles, "cluster": {"manages": []}}, ROOT, "")
    assert described.keys() == {"variant", "roles", "cluster"}
    assert list(described["roles"]) == ["controller", "storage", "gateway"]
    assert described["roles"]["controller"].items() >= {"count": 3, "memory": 4096}.items()
    assert repr(described["roles"]["storage"]["services"]) == "['nfs']"
    assert described["cluster"] == {"manages": []}


@pytest.mark.parametrize(
    ("args", "line"),
    [
        ("collapsed", "args: 'collapsed': a dictionary like"),
        ({}, "variant: nothing: one of collapsed"),
        ({"variant": "colapsed"}, "variant: 'colapsed': one of collapsed"),
        ({"variant": "collapsed", "cloud": "x"}, "cloud: 'x': only a fork sets it"),
        ({"variant": "collapsed", "timers": {"token": 1}}, "timers.token: 1: a whole number from 800"),
        ({"variant": "collapsed", "timers": {"token": object()}}, "timers.token: a value of type object: a plain"),
    ],
)
def test_a_bad_argument_is_refused_by_name(args: Any, line: str) -> None:
    with pytest.raises(StackError) as refused:
        parse("dev-east", describe(args, ROOT, "Cloud('east')"), "Cloud('east')")
    assert str(refused.value).startswith(f"Cloud('east'): {line}")


def test_a_cloud_is_named_after_its_stack_and_its_resource_unless_it_has_a_name() -> None:
    assert naming.cloud_name("east", {}, "dev") == "dev-east"
    assert naming.cloud_name("dev", {}, "dev") == "dev"
    assert naming.cloud_name("east", {"name": "mine"}, "dev") == "mine"


def test_each_cloud_finds_only_its_own_resources_in_a_shared_state() -> None:
    below = "urn:pulumi:dev::p::halab:lab:Lab$libvirt:index/pool:Pool::"
    urns = (f"{below}pool", f"{below}dev-east/pool", "urn:pulumi:dev::p::libvirt:index/pool:Pool::the-users")
    state = [{"urn": urn, "id": index} for index, urn in enumerate(urns)]
    assert naming.resources_of("dev", state) == [{"urn": f"{below}pool", "id": 0}]
    assert naming.resources_of("dev-east", state) == [{"urn": f"{below}pool", "id": 1}]
    assert naming.resources_of("dev-west", state) == []
