"""Which builds of OpenStack a cloud has had and is to get, and how far its upgrade has come by its state."""

from __future__ import annotations

from collections.abc import Callable
from itertools import takewhile

from halab.backend.deployed import Deployed
from halab.components.model.topology import Topology, derive
from halab.components.variant import Stack
from halab.components.variant.releases import CORE, Build, shipped


def wanted(stack: Stack, deployed: Stack | None) -> Build:
    """The build that a stack file asks for. Until the user's own lock has been read, it counts as unchanged."""
    if stack.lock_digest:
        return Build(stack.release, stack.lock_digest)
    if stack.release_lock and deployed and deployed.build.release == stack.release:
        return deployed.build
    return shipped(stack.release)


def continued(stack: Stack, deployed: Stack | None, state: Callable[[], Deployed]) -> Stack:
    """The stack with its cloud's history, which ends in the wanted build. `deployed` is None for a new cloud.

    An upgrade that has switched no service yet is dropped if the file asks for another build.
    """
    build = wanted(stack, deployed)
    if deployed is None:
        return stack.with_history((build,))
    history = deployed.history
    if build == history[-1]:
        return stack.with_history(history)
    resources = state()
    if not resources.disks:  # Its first up has failed before it created a node.
        return stack.with_history((build,))
    if can_be_dropped(derive(deployed), resources):
        history = history[:-1]
    return stack.with_history(history if build == history[-1] else (*history, build))


def pending(topology: Topology, state: Deployed) -> list[str]:
    """The phases of the topology's upgrade that have not ended yet, in their order."""
    if len(topology.stack.history) == 1:
        return []
    from halab.components.plan import plan  # It imports every service.
    from halab.components.upgrade.steps import by_phase

    ended = done(topology, state)
    chain = [(phase, step.name) for phase, steps in by_phase(plan(topology)).items() for step in steps]
    # A newer halab may have further steps among those that have ended.
    left = takewhile(lambda link: link[1] not in ended, reversed(chain))
    return list(dict.fromkeys(phase for phase, _ in reversed(list(left))))


def done(topology: Topology, state: Deployed) -> frozenset[str]:
    """The names of the steps of its upgrade that have ended. Those of an earlier upgrade are for another build."""
    mark = f"\nexport BUILD={topology.stack.build.name}\n"
    return frozenset(name for name, script in state.upgrade_steps.items() if mark in script)


def can_be_dropped(topology: Topology, state: Deployed) -> bool:
    """Whether every service still runs the previous build. None is switched before the schemas are expanded."""
    if len(topology.stack.history) == 1:
        return False
    from halab.components.upgrade.steps import EXPAND, phase_of

    has_switched = any(phase_of(step) in CORE for step in done(topology, state))
    return not has_switched and EXPAND in pending(topology, state)
