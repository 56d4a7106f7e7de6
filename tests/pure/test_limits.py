"""What an architecture cannot do by its design, from its topology and told everywhere."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
import yaml

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, StackError, load, parse
from halab.status.limits import limits
from halab.verify import subjects
from halab.verify.checks import design

PROJECT = Path(__file__).resolve().parents[2]


def stack(name: str) -> Topology:
    return derive(load(PROJECT, name))


@pytest.mark.parametrize("name", ["collapsed", "segregated"])
def test_what_pacemaker_manages_but_the_apis_has_no_limits(name: str) -> None:
    assert limits(stack(name)) == ()


def test_without_pacemaker_partition_full_restart_monitoring_and_computes_are_named() -> None:
    found = {one.name: one for one in limits(stack("keepalived"))}
    assert list(found) == ["VRRP partition", "full restart", "monitoring", "cinder-volume", "computes"]
    assert "./halab recover --stack keepalived" in found["full restart"].text


def test_two_controllers_are_told_what_their_third_votes_cannot_do() -> None:
    votes = [one for one in limits(stack("endpoint")) if "third vote" in one.name]
    assert [one.name for one in votes] == ["galera's third vote", "rabbitmq's third vote"]
    assert all("endpoint-1" in one.text for one in votes)


def test_clones_in_order_and_caches_of_their_own_have_their_price() -> None:
    assert [one.name for one in limits(stack("cloned"))] == ["clones in order", "revoked tokens"]


def test_a_trial_has_one_controller_and_says_what_that_means() -> None:
    path = PROJECT / "stacks" / "examples" / "Pulumi.trial.yaml"
    raw = yaml.safe_load(path.read_text())["config"][CONFIG_KEY]
    (only,) = limits(derive(parse("trial", raw)))
    assert only.text == "controller-1 is the only member, so its services are down while it is down"
    with pytest.raises(StackError, match="for quorum: 3, or 1 with trial: true"):
        parse("trial", raw | {"trial": False})


@pytest.mark.parametrize("name", ["keepalived", "endpoint", "cloned"])
def test_verify_tells_each_with_its_source_and_the_manual_names_it(name: str) -> None:
    class Asked:
        topology, kind = stack(name), NodeKind.KVM

    found = asyncio.run(design.design(Asked()))  # type: ignore[arg-type]
    page = (PROJECT / "docs" / "reference" / "architectures.md").read_text()
    assert [one.by_design for one in found] == [one.source for one in limits(Asked.topology)]
    assert all(one.name in page for one in limits(Asked.topology))
    assert design.design in subjects.built_in()["design"]
