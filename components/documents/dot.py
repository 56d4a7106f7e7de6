"""Draws a stack's topology, steps and constraints in Graphviz's DOT language. Equal stacks give equal text."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from textwrap import wrap

from halab.components.cluster.constraints import Constraints
from halab.components.model.topology import Network, Node, Topology
from halab.components.recipes.steps import StepGraph

_HEAD = (
    '  graph [fontname="sans-serif", {graph}];\n  node [fontname="sans-serif", fontsize=11, {node}];\n'
    '  edge [fontname="sans-serif", fontsize=9];\n'
)
_COLOURS = ("#dbeafe", "#dcfce7", "#fef9c3", "#fee2e2", "#f3e8ff", "#e0f2fe", "#ffedd5", "#f1f5f9")


def _quote(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'


def _digraph(name: str, graph: str, node: str, lines: Iterable[str]) -> str:
    body = "".join(f"  {line}\n" for line in lines)
    return f"digraph {_quote(name)} {{\n{_HEAD.format(graph=graph, node=node)}{body}}}\n"


def steps(graph: StepGraph, title: str = "steps") -> str:
    """Every step, coloured by stage, with an arrow from each step to those after it; gates are doubled boxes."""
    stages = sorted({step.stage for step in graph.steps})
    lines: list[str] = []
    for step in graph.steps:
        colour = _COLOURS[stages.index(step.stage) % len(_COLOURS)]
        shape = ', peripheries=2, style="filled,bold"' if step.is_gate else ""
        lines.append(f"{_quote(step.name)} [fillcolor={_quote(colour)}{shape}];")
    for step in graph.steps:
        lines += [f"{_quote(before)} -> {_quote(step.name)};" for before in sorted(step.after)]
    return _digraph(title, "rankdir=LR, nodesep=0.15, ranksep=0.6", 'shape=box, style="filled,rounded"', lines)


def _label(plan: Topology, node: Node) -> str:
    services = ", ".join(node.services)
    name = f"{node.name} on {plan.placement[node.name]}" if plan.placement else node.name
    return "\n".join([name, str(node.ip), f"{node.memory} MiB", *([services] if services else [])])


def _network(network: Network) -> str:
    label = f"{network.key} {network.cidr}\nbridge {network.bridge}"
    return (
        f'{_quote(network.key)} [shape=box, style=filled, fillcolor="#1f2937", fontcolor=white, label={_quote(label)}];'
    )


def topology(plan: Topology) -> str:
    """The nodes by cluster, their links to the networks, and each VIP with the nodes that may hold it."""
    lines = [_network(network) for network in plan.networks]
    placed: set[str] = set()
    for index, cluster in enumerate(plan.clusters):
        lines.append(f"subgraph cluster_{index} {{")
        lines.append(f'  label={_quote("Pacemaker cluster " + cluster.name)}; style=rounded; color="#64748b";')
        for node in (*cluster.members, *cluster.remotes):
            remote = ', style="filled,rounded,dashed"' if node in cluster.remotes else ""
            lines.append(f'  {_quote(node.name)} [label={_quote(_label(plan, node))}, fillcolor="#dbeafe"{remote}];')
            placed.add(node.name)
        lines.append("}")
    for node in plan.nodes:
        if node.name not in placed:
            lines.append(f'{_quote(node.name)} [label={_quote(_label(plan, node))}, fillcolor="#dcfce7"];')
    for node in plan.nodes:
        lines += [f"{_quote(node.name)} -> {_quote(nic.network)} [dir=none];" for nic in node.nics]
    for vip in plan.vips:
        label = f"VIP {vip.name}\n{vip.ip}"
        lines.append(f'{_quote("vip " + vip.name)} [shape=ellipse, fillcolor="#fef9c3", label={_quote(label)}];')
        edge = 'style=dashed, color="#ca8a04", arrowhead=none'
        lines += [f"{_quote('vip ' + vip.name)} -> {_quote(node)} [{edge}];" for node in vip.nodes]
    title = f"{plan.stack.name} ({plan.stack.variant})"
    graph = f"rankdir=TB, nodesep=0.3, ranksep=0.8, labelloc=t, label={_quote(title)}"
    return _digraph(title, graph, 'shape=box, style="filled,rounded"', lines)


def overview(plan: Topology) -> str:
    """A narrow picture for the dashboard, with a column each for the VIPs, the nodes and the networks.

    It has no colours. A style sheet can select boxes by the classes vip, member, remote, alone and network, and edges
    by vip and feet. The titles are a node's name, "vip NAME", and "FROM->TO".
    """
    alone = [node for node in plan.nodes if node.cluster is None]
    lines = ["edge [dir=none];"]
    lines += [_box("vip", f"vip {vip.name}", f"VIP {vip.name}", vip.ip) for vip in plan.vips]
    for index, cluster in enumerate(plan.clusters):
        lines.append(f"subgraph cluster_{index} {{")
        lines.append(f"  label={_quote(f'cluster {cluster.name}')}; style=rounded;")
        lines += [f"  {_box('member', node.name, node.name, node.ip)}" for node in cluster.members]
        lines += [f"  {_box('remote', node.name, node.name, node.ip)}" for node in cluster.remotes]
        lines.append("}")
    lines += [_box("alone", node.name, node.name, node.ip) for node in alone]
    lines += [_box("network", network.key, network.key, network.cidr) for network in plan.networks]
    lines += [f"{_quote(f'vip {vip.name}')} -> {_quote(node)} [class=vip];" for vip in plan.vips for node in vip.nodes]
    lines += [f"{_quote(node.name)} -> {_quote(nic.network)} [class=feet];" for node in plan.nodes for nic in node.nics]
    # Invisible edges keep each column in order, and `mclimit` stops dot from reordering it for fewer crossings.
    column = [node.name for cluster in plan.clusters for node in (*cluster.members, *cluster.remotes)]
    for names in ([f"vip {vip.name}" for vip in plan.vips], [*column, *(node.name for node in alone)]):
        lines += [f"{_quote(a)} -> {_quote(b)} [style=invis, constraint=false];" for a, b in pairwise(names)]
    graph = "rankdir=LR, newrank=true, mclimit=0.001, nodesep=0.12, ranksep=0.45, bgcolor=transparent, fontsize=10"
    return _digraph(plan.stack.name, graph, "shape=box, style=rounded", lines)


def _box(kind: str, title: str, name: str, address: object) -> str:
    return f"{_quote(title)} [class={kind}, label={_quote(f'{name}{chr(10)}{address}')}];"


def constraints(clusters: Iterable[Constraints], title: str) -> str:
    """Each cluster's resources. Solid arrows are orders, dashed ones colocations, and dotted ones locations."""
    lines: list[str] = []
    for index, cluster in enumerate(clusters):
        lines.append(f"subgraph cluster_{index} {{")
        lines.append(f'  label={_quote("Pacemaker cluster " + cluster.cluster)}; style=rounded; color="#64748b";')
        lines += [f"  {line}" for line in _cluster(cluster)]
        lines.append("}")
    if not lines:
        lines.append(f"none [shape=note, label={_quote(NO_CLUSTER)}];")
    graph = f"rankdir=LR, nodesep=0.2, ranksep=0.9, labelloc=t, label={_quote(title)}"
    return _digraph(title, graph, 'shape=box, style="filled,rounded", fillcolor="#f1f5f9"', lines)


#: What is said in place of constraints.
NO_CLUSTER = "no Pacemaker cluster, so no resources and no constraints"


def _cluster(cluster: Constraints) -> Iterable[str]:
    """The DOT statements of one cluster. Their names begin with the cluster's, since two may have equally named
    resources.
    """

    def name(of: str) -> str:
        return _quote(f"{cluster.cluster}/{of}")

    targets = ", ".join(level.target for level in cluster.levels)
    for resource in cluster.resources:
        many = f", {resource.instances} instances" if resource.clone else ""
        words = [
            f"{resource.id}{many}",
            resource.agent,
            *([f"fences {targets}"] if resource.fences and targets else []),
        ]
        colour = "#dbeafe" if resource.clone else "#fef9c3"
        if resource.fences:
            colour = "#fee2e2"
        double = ", peripheries=2" if resource.clone else ""
        yield f"{name(resource.id)} [label={_quote(chr(10).join(words))}, fillcolor={_quote(colour)}{double}];"
    for order in cluster.orders:
        what = f"{order.action} first" if order.action != "start" else "first"
        yield f"{name(order.first)} -> {name(order.then)} [label={_quote(f'{what}, {order.kind}')}];"
    for together in cluster.colocations:
        style = 'style=dashed, color="#ca8a04"'
        label = _quote(f"with {together.score}")
        yield f"{name(together.resource)} -> {name(together.with_)} [{style}, label={label}];"
    for node in dict.fromkeys(location.where for location in cluster.locations if not location.rule):
        yield f"{name(node)} [label={_quote(node)}, shape=ellipse, fillcolor=white];"
    for index, location in enumerate(cluster.locations):
        if location.rule:
            words = [
                *wrap(location.resource.replace("|", "| "), 60, break_on_hyphens=False),
                f"{location.score} {location.where}",
            ]
            yield f"{name(f'rule {index}')} [shape=note, fillcolor=white, label={_quote(chr(10).join(words))}];"
        else:
            style = f'style=dotted, color="#64748b", label={_quote(location.score)}'
            yield f"{name(location.resource)} -> {name(location.where)} [{style}];"
