"""Defines steps and the graph of their dependencies, without side effects.

bootstrap.py turns the graph into Pulumi resources, and `halab graph` draws it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from graphlib import CycleError, TopologicalSorter

from halab.components.recipes.recipe import File, Recipe

#: With a node's name appended, this names the step that ends when the node has booted.
BOOT = "machine.ready@"


@dataclass(frozen=True, slots=True)
class Step:
    """One action of one recipe on one node. Its name is `STAGE.ACTION@NODE`, or `STAGE.ready` for a stage's *gate*.

    Other stages normally depend only on the gate. They may also depend on a step that concerns a single node, such as
    `STAGE.configure@NODE`.
    """

    name: str
    node: str
    recipe: Recipe
    action: str
    env: Mapping[str, str] = field(default_factory=dict)
    files: tuple[File, ...] = ()
    #: The names of the secrets that it reads on the node.
    secrets: frozenset[str] = frozenset()
    #: The names of the steps that it depends on.
    after: frozenset[str] = frozenset()
    #: The nodes that the step tracks. Before one is rebuilt, `ACTION_down` runs, and afterwards the step runs again.
    members: frozenset[str] = frozenset()
    #: The step fails after this many seconds.
    timeout: int = 600
    #: The names of bundles that the host copies to the node. A step that has any runs no script.
    uploads: tuple[str, ...] = ()
    #: Whether the step waits for its node to return if that goes away, and then runs again.
    patient: bool = False
    #: A build of OpenStack that the host copies to the node. Only a patient step has one, and then runs no script.
    build: str = ""
    #: Whether `ACTION_down` runs when the step leaves the stack while its node stays.
    undone: bool = False

    @property
    def stage(self) -> str:
        return self.name.partition(".")[0]

    @property
    def is_gate(self) -> bool:
        return "@" not in self.name

    def script(self) -> str:
        """The text for `bash -s <action>` on the node (stdin of its command)."""
        return self.recipe.script(self.name, self.env, self.files)


def on(recipe: Recipe, action: str, node: str) -> str:
    """The name of the step that runs a recipe's action on a node, such as `galera.start@controller-1`."""
    return f"{recipe.name}.{action}@{node}"


def configured(
    recipe: Recipe,
    node: str,
    env: Mapping[str, str] | None = None,
    files: tuple[File, ...] = (),
    secrets: frozenset[str] = frozenset(),
    after: Iterable[str] = (),
    members: frozenset[str] = frozenset(),
    timeout: int = 600,
) -> Step:
    """The step `configure` of a recipe. It runs once the node has its secrets, and after the steps in `after`."""
    return Step(
        name=on(recipe, "configure", node),
        node=node,
        recipe=recipe,
        action="configure",
        env=env or {},
        files=files,
        secrets=secrets,
        after=frozenset({f"machine.secrets@{node}", *after}),
        members=members,
        timeout=timeout,
    )


def contents(files: Iterable[File]) -> dict[str, str]:
    """A variable with the digest of these files.

    A step that has it in its `env` runs again when one of them changes.
    """
    text = "\0".join(f"{file.path}\0{file.content}" for file in files)
    return {"FILES": hashlib.sha256(text.encode()).hexdigest()[:16]}


def starts(recipe: Recipe, configure: Iterable[Step]) -> tuple[Step, ...]:
    """A step `start` after each of these `configure` steps, for a service that systemd runs without Pacemaker."""
    return tuple(
        Step(
            name=on(recipe, "start", step.node),
            node=step.node,
            recipe=recipe,
            action="start",
            env={**step.env, **contents(step.files)},
            after=frozenset({step.name}),
        )
        for step in configure
    )


def memberships(
    recipe: Recipe, action: str, members: Mapping[str, Mapping[str, str]], after: str, timeout: int = 600
) -> tuple[Step, ...]:
    """The steps that wait for each member of a cluster to join. Each runs `action` on the *next* member, its witness.

    A step gets the variables of the member that it waits for, and runs again when that member is rebuilt. So a
    surviving node does the waiting. `members` maps the nodes to their variables, in a stable order. A single member
    gets no step.
    """
    names = tuple(members)
    if len(names) == 1:
        return ()
    return tuple(
        Step(
            name=on(recipe, action, witness),
            node=witness,
            recipe=recipe,
            action=action,
            env=members[member],
            after=frozenset({after}),
            members=frozenset({member}),
            timeout=timeout,
        )
        for member, witness in zip(names, (*names[1:], names[0]), strict=True)
    )


def one_by_one(
    recipe: Recipe, action: str, members: Mapping[str, Mapping[str, str]], after: Iterable[Step], timeout: int
) -> tuple[Step, ...]:
    """A chain of steps that run `action` on one member after the other. `members` maps the nodes to their variables."""
    chain: list[Step] = []
    previous = frozenset(step.name for step in after)
    for node, env in members.items():
        name = on(recipe, action, node)
        chain.append(Step(name=name, node=node, recipe=recipe, action=action, env=env, after=previous, timeout=timeout))
        previous = frozenset({name})
    return tuple(chain)


class GraphError(ValueError):
    """The steps cannot be ordered, because a name is missing or doubled, or because they form a cycle."""


@dataclass(frozen=True)
class StepGraph:
    """A set of steps with their dependencies. Making one raises GraphError unless they can be ordered."""

    steps: tuple[Step, ...]

    def __post_init__(self) -> None:
        if len(self.by_name) != len(self.steps):
            names = [step.name for step in self.steps]
            doubled = sorted({name for name in names if names.count(name) > 1})
            raise GraphError(f"doubled steps: {', '.join(doubled)}")
        for step in self.steps:
            missing = step.after - self.by_name.keys()
            if missing:
                raise GraphError(f"{step.name} is after {', '.join(sorted(missing))}, which no stage has")
        try:
            self.topological()
        except CycleError as error:
            raise GraphError("cycle: " + " → ".join(reversed(error.args[1]))) from None

    @cached_property
    def by_name(self) -> dict[str, Step]:
        return {step.name: step for step in self.steps}

    @property
    def last(self) -> set[str]:
        """The names of the steps that no other step depends on."""
        return self.by_name.keys() - {name for step in self.steps for name in step.after}

    def topological(self) -> tuple[Step, ...]:
        """The steps, each after all that it depends on. Equal graphs give the same order."""
        order = TopologicalSorter({step.name: sorted(step.after) for step in self.steps})
        return tuple(self.by_name[name] for name in order.static_order())

    def waves(self) -> tuple[tuple[Step, ...], ...]:
        """The steps, grouped by depth. The steps of a wave can all run at once when the earlier waves are done."""
        depth: dict[str, int] = {}
        for step in self.topological():
            depth[step.name] = 1 + max((depth[name] for name in step.after), default=-1)
        waves: list[list[Step]] = [[] for _ in range(1 + max(depth.values(), default=-1))]
        for step in self.steps:
            waves[depth[step.name]].append(step)
        return tuple(tuple(wave) for wave in waves)

    def ancestors(self, name: str) -> frozenset[str]:
        """Every step that must be done before `name`."""
        visited: set[str] = set()
        pending = list(self.by_name[name].after)
        while pending:
            current = pending.pop()
            if current not in visited:
                visited.add(current)
                pending.extend(self.by_name[current].after)
        return frozenset(visited)

    def critical_path(self, seconds: Mapping[str, float] | None = None) -> tuple[Step, ...]:
        """The longest chain of dependent steps.

        `seconds` maps the steps' names to their durations. A step that it lacks counts as one second.
        """
        order = {step.name: step.after for step in self.topological()}
        return tuple(self.by_name[name] for name in longest_chain(order, lambda name: (seconds or {}).get(name, 1.0)))


def longest_chain(after: Mapping[str, Iterable[str]], seconds: Callable[[str], float]) -> list[str]:
    """The critical path, first to last. `after` maps each name to its dependencies, and is in topological order."""
    # For each name, this has the longest chain that ends with it, and that chain's duration.
    best: dict[str, tuple[float, list[str]]] = {}
    for name, dependencies in after.items():
        candidates = [(best[other][0], other) for other in dependencies if other in best]
        elapsed, slowest = max(candidates, default=(0.0, ""))
        chain = best[slowest][1] if slowest else []
        best[name] = (elapsed + seconds(name), [*chain, name])
    return max(best.values(), key=lambda candidate: candidate[0], default=(0.0, []))[1]


def merge(parts: Iterable[Iterable[Step]]) -> StepGraph:
    """Join the steps of all parts into one graph. Raises GraphError if they cannot be ordered."""
    return StepGraph(tuple(step for part in parts for step in part))
