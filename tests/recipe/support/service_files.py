"""The files that the services' steps place, and the programs that check them."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from pathlib import Path

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.recipes.recipe import File
from halab.components.recipes.steps import Step
from halab.components.services import PARTS
from halab.components.variant import Variant, load
from tests.pure.support.scale import example

PROJECT = Path(__file__).resolve().parents[3]
#: Those of stacks/, and the examples that have the services which they do not.
STACKS = [*sorted(Variant), "full", "per-service", "endpoint-instances", "ceph"]
SECRETS = Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC))
PLACEHOLDER = re.compile(r"@\{([A-Z0-9_]+)\}")


@dataclass(frozen=True)
class Placed:
    """A file as a step places it on a node of a stack."""

    stack: str
    step: Step
    file: File

    def text(self) -> str:
        return PLACEHOLDER.sub(lambda match: SECRETS.value(match[1]), self.file.content)


@cache
def _topology(stack: str) -> Topology:
    return derive(load(PROJECT, stack)) if stack in set(Variant) else example(stack)


@cache
def _steps(stack: str) -> tuple[Step, ...]:
    topology = _topology(stack)
    return tuple(step for service, part in PARTS.items() if topology.running(service) for step in part.steps(topology))


PLACED = [Placed(stack, step, file) for stack in STACKS for step in _steps(stack) for file in step.files]


def program(name: str) -> str:
    found = shutil.which(name, path=f"{Path(sys.executable).parent}:{os.environ['PATH']}:/usr/sbin:/sbin")
    if found is None:
        pytest.skip(f"{name} is not installed: its package reads what is tested here")
    return found


def for_this_host(config: str) -> str:
    """Debian 12 has HAProxy 2.6, without the sample `uptime` of the nodes' 3.0."""
    return config.replace(" haproxy\n", " root\n").replace("{ uptime gt", "{ date gt")


def accepts(command: list[str]) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=110)
    assert done.returncode == 0, done.stdout + done.stderr
