"""halab graph"""

from __future__ import annotations

from typing import Annotated, Literal

import typer

from halab.cli import options

HELP = options.prose(
    """Draw a stack's topology, its steps' dependencies, its Pacemaker constraints, or the times of its last up.

The same input gives the same bytes, so that two drawings can be compared."""
)

EPILOG = """Examples:

./halab graph                                          networks, nodes, clusters, VIPs as text

./halab graph --format svg > topology.svg

./halab graph --kind steps --format svg > steps.svg

./halab graph --kind steps --stack segregated          their order and the critical path

./halab graph --constraints                            resources, orders, colocations, locations, fencing

./halab graph --kind times --format svg > up.svg       the last up: stages, steps, critical path, boots"""


def graph(
    kind: Annotated[Literal["topology", "steps", "constraints", "times"], typer.Option(help="Draw this.")] = "topology",
    constraints: Annotated[bool, typer.Option("--constraints", help="Draw the constraints, as --kind does.")] = False,
    format_: Annotated[
        Literal["text", "dot", "svg"], typer.Option("--format", help="Print it in this format.")
    ] = "text",
    stack: options.Stack = options.DEFAULT_STACK,
) -> None:
    found = options.workspace(stack)
    from halab.up.views.graph import run

    run(found, "constraints" if constraints else kind, format_)
