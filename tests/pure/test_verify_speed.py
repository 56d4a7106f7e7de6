"""Nodes on KVM get an emulated VM's time for their checks only if they are as slow."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from halab.components.model.topology import Topology
from halab.stack.connection.remote import RemoteError
from halab.verify import speed

SILENT = RemoteError("controller-1", "no answer")


@pytest.mark.parametrize(
    ("answers", "slow"), [(["0.02\n"] * 3, False), ([SILENT, "1.3\n", "1.3\n"], True), ([SILENT] * 3, False)]
)
def test_the_first_answer_decides(collapsed: Topology, answers: list[object], slow: bool) -> None:
    remote = AsyncMock(run=AsyncMock(side_effect=answers))
    assert asyncio.run(speed.is_slow(collapsed, remote)) is slow
