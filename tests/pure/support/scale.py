"""The topologies of the example stacks."""

from __future__ import annotations

from pathlib import Path

import yaml

from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, parse

PROJECT = Path(__file__).resolve().parents[3]


def example(name: str) -> Topology:
    path = PROJECT / "stacks" / "examples" / f"Pulumi.{name}.yaml"
    return derive(parse(name, yaml.safe_load(path.read_text())["config"][CONFIG_KEY], str(path)))
