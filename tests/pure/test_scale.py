"""Large clouds and the examples of stacks/examples: they hold together, and no chain grows with the nodes."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from halab.components.cluster import fencing
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.recipes.recipe import File
from halab.components.variant import TIERS, Membership, Role, Stack, load
from tests.pure.support.plan import chain
from tests.pure.support.scale import PROJECT, example

EXAMPLES = sorted((PROJECT / "stacks" / "examples").glob("Pulumi.*.yaml"))


def sized(stack: Stack, controllers: int, computes: int) -> Topology:
    """Every role of cluster members with `controllers` nodes, for all tiers grow alike."""
    counts = {
        spec.role: controllers if spec.membership is Membership.FULL else computes if spec.role is Role.COMPUTE else 1
        for spec in stack.roles
    }
    return derive(replace(stack, roles=tuple(replace(spec, count=counts[spec.role]) for spec in stack.roles)))


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem.removeprefix("Pulumi."))
def test_every_example_has_steps_and_a_cluster_that_fences_each_node(path: Path) -> None:
    topology = example(path.stem.removeprefix("Pulumi."))
    fenced = [node.name for cluster in topology.clusters for node in fencing.targets(topology, cluster)]
    alone = [cluster.members[0].name for cluster in topology.clusters if len(cluster.members) == 1]
    watched = topology.nodes if topology.clusters else ()
    assert sorted([*fenced, *alone]) == sorted(node.name for node in watched)
    assert plan(topology).steps


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem.removeprefix("Pulumi."))
def test_no_two_services_of_a_node_want_different_files_at_one_path(path: Path) -> None:
    placed: dict[tuple[str, str], File] = {}
    for step in plan(example(path.stem.removeprefix("Pulumi."))).steps:
        for file in step.files:
            assert placed.setdefault((step.node, file.path), file) == file, f"{step.name}: {file.path}"


def test_a_cluster_for_each_service_is_the_references_51_members() -> None:
    topology = example("per-service")
    assert [len(cluster.members) for cluster in topology.clusters] == [3] * 17
    assert {node.role for cluster in topology.clusters for node in cluster.members} >= set(TIERS)
    (control,) = (cluster for cluster in topology.clusters if cluster.remotes)
    assert {node.role for node in control.remotes} == {Role.COMPUTE}


def test_database_and_messaging_share_a_cluster_and_all_else_is_collapsed() -> None:
    topology = example("data-tier")
    members = {
        cluster.name: {service for node in cluster.members for service in node.services}
        for cluster in topology.clusters
    }
    assert members["data"] == {"galera", "rabbitmq"}
    assert members["core"] == {"memcached", "haproxy", "keystone", "glance", "placement"}
    assert set(topology.vips[0].nodes) == {"controller-1", "controller-2", "controller-3"}


@pytest.mark.parametrize("name", ["collapsed", "segregated", "cloned", "keepalived"])
def test_the_critical_path_is_as_long_whatever_the_number_of_nodes(name: str) -> None:
    stack = load(PROJECT, name)
    lengths = {
        (controllers, computes): chain(plan(sized(stack, controllers, computes)))
        for controllers in (3, 7, 15)
        for computes in (1, 10, 100)
    }
    assert len(set(lengths.values())) == 1, lengths


def test_a_deeper_stack_of_services_makes_the_critical_path_longer() -> None:
    stack = load(PROJECT, "collapsed")
    above = {"glance", "placement", "nfs"}
    roles = (replace(spec, services=tuple(s for s in spec.services if s not in above)) for spec in stack.roles)
    flat, deep = plan(derive(replace(stack, roles=tuple(roles)))), plan(derive(stack))
    assert chain(flat) < chain(deep)


def test_no_step_of_a_node_waits_for_a_step_of_each_other_node_in_turn() -> None:
    """Edges grow with the nodes, not with their square: a gate stands between all and all."""

    stack = load(PROJECT, "collapsed")
    few, many = sized(stack, 3, 10), sized(stack, 15, 100)
    edges = [sum(len(step.after) for step in plan(topology).steps) for topology in (few, many)]
    assert edges[1] / edges[0] < 1.2 * len(many.nodes) / len(few.nodes), edges
