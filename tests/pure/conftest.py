"""What several pure tests start from."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.variant import load
from tests.pure.support.faults import cloud, on_host
from tests.pure.support.many_stacks import project
from tests.pure.support.native import lab, new
from tests.pure.support.own_files import own_cache
from tests.pure.support.pair import rivals
from tests.pure.support.stacks import PROJECT, STACKS

#: Fixtures that are defined beside their helpers.
__all__ = ["cloud", "lab", "new", "on_host", "own_cache", "project", "rivals"]


@pytest.fixture(params=STACKS)
def topology(request: pytest.FixtureRequest) -> Topology:
    """The topology of each stack file in turn."""
    return derive(load(PROJECT, request.param))


@pytest.fixture
def collapsed() -> Topology:
    return derive(load(PROJECT, "collapsed"))


@pytest.fixture(scope="session")
def secrets() -> Secrets:
    return Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC))


@pytest.fixture
def state() -> Iterator[Path]:
    """A folder for a stack's state, its path short enough for a socket's."""
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        yield Path(folder)
