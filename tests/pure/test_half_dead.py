"""The table of half-dead members' faults."""

from __future__ import annotations

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault.catalog import FAULTS, find, half_dead
from halab.project import ROOT


def test_every_cell_of_the_table_is_one_fault_of_the_catalog() -> None:
    names = [half_dead.name(member, kind) for member in half_dead.MEMBERS for kind in member.kinds]
    assert sorted(names) == sorted(entry.name for entry in FAULTS if entry.name in names)
    assert {"api-deaf", "proxy-hang", "cache-hang", "network-lossy"} <= set(names)


@pytest.mark.parametrize(
    ("stack", "fault", "why_not"),
    [
        ("keepalived", "corosync-hang", "it has no corosync to harm"),
        ("collapsed", "ovn-port-cut", "it has no ovn to harm"),
        ("trial", "database-peer-cut", "its database has one member"),
        ("trial", "api-deaf", ""),
        ("endpoint", "queue-peer-cut", ""),
    ],
)
def test_a_fault_needs_its_service_and_a_cut_needs_a_peer(stack: str, fault: str, why_not: str) -> None:
    assert find(fault).lacking(derive(load(ROOT, stack))) == why_not
