"""Emulated VMs boot a few at a time, those first that most others wait for."""

from __future__ import annotations

from dataclasses import dataclass, field

from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.variant import Variant, load
from halab.embedded.engine.events import Op, PropertyDiff, ResourceFinished
from halab.errors import HalabError
from halab.up.boots import Boots, boot_order
from tests.pure.support.stacks import PROJECT

STEP = "urn:pulumi:x::halab::halab:command:Stage$command:remote:Command::machine.ready@{}"
VM = "urn:pulumi:x::halab::halab:libvirt:Machine$libvirt:index/domain:Domain::{}-domain"
Steps = list[tuple[Op, str, PropertyDiff]]


@dataclass
class Switch:
    """The VMs that stand still."""

    still: set[str] = field(default_factory=set)
    broken: bool = False

    def pause(self, node: str) -> None:
        if self.broken:
            raise HalabError("libvirt does not answer")
        self.still.add(node)

    def resume(self, node: str) -> None:
        if self.broken:
            raise HalabError("libvirt does not answer")
        self.still.remove(node)


def done(urn: str, node: str, *, ok: bool = True) -> ResourceFinished:
    return ResourceFinished("create", urn.format(node), ok, "" if ok else "no", 1.0)


def test_the_database_boots_before_what_serves_nobody(collapsed: Topology) -> None:
    steps: Steps = [("create", STEP.format(node.name), {}) for node in collapsed.nodes]
    order = boot_order(plan(collapsed), steps)
    assert sorted(order) == sorted(node.name for node in collapsed.nodes)
    assert set(order[:3]) == {"controller-1", "controller-2", "controller-3"}


def test_only_what_a_run_makes_has_a_turn() -> None:
    segregated = derive(load(PROJECT, Variant.SEGREGATED))
    steps: Steps = [("same", STEP.format("database-1"), {}), ("create-replacement", STEP.format("messaging-1"), {})]
    assert boot_order(plan(segregated), steps) == ["messaging-1"]


def test_a_vm_stands_still_until_one_before_it_is_ready() -> None:
    switch = Switch()
    with Boots(switch, ["a", "b", "c", "d"], at_once=2) as boots:
        for node in "dcab":
            boots.feed(done(VM, node))
        assert switch.still == {"c", "d"}
        boots.feed(done(STEP, "b"))
        assert switch.still == {"d"}
        boots.feed(done(STEP, "a"))
        assert not switch.still


def test_one_that_could_not_be_made_or_is_made_late_holds_nobody_up() -> None:
    switch = Switch()
    with Boots(switch, ["a", "b", "c"], at_once=1) as boots:
        boots.feed(done(VM, "c"))
        boots.feed(done(VM, "a", ok=False))
        boots.feed(done(VM, "b"))
        assert switch.still == {"c"}


def test_none_stands_still_after_a_run_that_was_cut_off() -> None:
    switch = Switch()
    with Boots(switch, ["a", "b", "c"], at_once=1) as boots:
        for node in "abc":
            boots.feed(done(VM, node))
        switch.broken = True
        boots.feed(done(STEP, "a"))
        switch.broken = False
    assert not switch.still


def test_a_vm_that_cannot_be_held_boots_beside_the_others() -> None:
    switch = Switch(broken=True)
    with Boots(switch, ["a", "b"], at_once=1) as boots:
        boots.feed(done(VM, "b"))
        boots.feed(done(STEP, "b"))
        boots.feed(done(STEP, "a"))
    assert not switch.still
