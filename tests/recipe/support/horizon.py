"""A stack that has Horizon."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Topology, derive
from halab.components.variant import Service, VipLayout, load

PROJECT = Path(__file__).resolve().parents[3]


def with_horizon(layout: VipLayout = VipLayout.PER_SERVICE) -> Topology:
    """The default stack, whose controllers run it too."""
    stack = load(PROJECT, "collapsed")
    roles = (
        replace(spec, services=(*spec.services, Service.HORIZON)) if Service.KEYSTONE in spec.services else spec
        for spec in stack.roles
    )
    return derive(replace(stack, roles=tuple(roles), vips=replace(stack.vips, layout=layout)))
