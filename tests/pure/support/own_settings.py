"""Stacks with the user's own settings, and the files that result."""

from __future__ import annotations

from dataclasses import replace

from halab.components.model.topology import Topology, derive
from halab.components.own.node.merge import merge
from halab.components.own.programs import as_read
from halab.components.own.steps import wanted_in
from halab.components.plan import plan
from halab.components.variant import stack_file
from halab.components.variant.loading import described
from halab.components.variant.own import Contents
from halab.project import ROOT

DEBUG = "{keystone: {DEFAULT: {debug: true}}}"


def having(settings: str, stack: str = "collapsed", contents: Contents | None = None) -> Topology:
    text = f"{stack_file(ROOT, stack).read_text()}    settings: {settings}\n"
    return derive(replace(described(stack, text.encode(), "file"), contents=contents))


def merged(topology: Topology, node: str = "controller-1") -> dict[str, str]:
    """The node's files that have settings, by their base names."""
    graph = plan(topology)
    files = {file.path: file.content for step in graph.steps if step.node == node for file in as_read(step.files)}
    wanted = wanted_in(graph.by_name[f"own.prepare@{node}"].script())["settings"]
    return {
        path.rpartition("/")[2]: merge(entry["syntax"], files[path], entry["options"])
        for path, entry in wanted.items()
        if path in files
    }
