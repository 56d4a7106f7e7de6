"""The step graph: what has to happen on which node, after what. Pure; Pulumi walks it, the command line draws it."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from graphlib import CycleError, TopologicalSorter

from halab.components.recipes.recipe import File, Recipe

#: Before the node's name: the step that ends when its VM has booted.
BOOT = "machine.ready@"


@dataclass(frozen=True, slots=True)
class Step:
    """One action of one recipe on one node.

    `name` is `stage.action@node`, or `stage.ready` for a stage's gate: the only steps that other stages may be after,
    apart from `stage.configure@node` and what is about one node's part, like its entering the load balancer. `members`:
    other nodes whose rebuild invalidates this step (its `<action>_down` runs before they go). `secrets`: names the node
    must hold before this step. `timeout` in seconds. A step with `uploads` runs no script: the host copies these
    bundles to the node.
    """

    name: str
    node: str
    recipe: Recipe
    action: str
    env: Mapping[str, str] = field(default_factory=dict)
    files: tuple[File, ...] = ()
    secrets: frozenset[str] = frozenset()
    after: frozenset[str] = frozenset()
    members: frozenset[str] = frozenset()
    timeout: int = 600
    uploads: tuple[str, ...] = ()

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
    """The name of a step that is not a gate."""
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
    """`configure` on a node that has its secrets; `after`: what it waits for besides."""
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
    """A value for a `start` that `configure` placed the files for: it runs again when one of them changes."""
    text = "\0".join(f"{file.path}\0{file.content}" for file in files)
    return {"FILES": hashlib.sha256(text.encode()).hexdigest()[:16]}


def starts(recipe: Recipe, configure: Iterable[Step]) -> tuple[Step, ...]:
    """`start` after each `configure`: for services that nothing but systemd starts."""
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
    """`action` for each member, on the next one, which answers for it: one that is rebuilt is waited for.

    `members`: node to the step's env, in an order that stays. One that is alone has nobody to answer for it.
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
    """`action` on one member after the other. `members`: node to the step's env."""
    found: list[Step] = []
    for node, env in members.items():
        before = frozenset(step.name for step in found[-1:] or after)
        found.append(Step(on(recipe, action, node), node, recipe, action, env, after=before, timeout=timeout))
    return tuple(found)


class GraphError(ValueError):
    """Steps that cannot be ordered: a missing or doubled name, or a cycle."""


@dataclass(frozen=True)
class StepGraph:
    """Steps by name, each after steps that exist, without cycles. Raises GraphError otherwise."""

    steps: tuple[Step, ...]

    def __post_init__(self) -> None:
        if len(self.by_name) != len(self.steps):
            names = [step.name for step in self.steps]
            raise GraphError(f"doubled steps: {', '.join(sorted({n for n in names if names.count(n) > 1}))}")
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

    def topological(self) -> tuple[Step, ...]:
        """Every step after all those it is after; stable for equal graphs."""
        order = TopologicalSorter({step.name: sorted(step.after) for step in self.steps})
        return tuple(self.by_name[name] for name in order.static_order())

    def waves(self) -> tuple[tuple[Step, ...], ...]:
        """Steps grouped by depth: each wave could run at once when all before it are done."""
        depth: dict[str, int] = {}
        for step in self.topological():
            depth[step.name] = 1 + max((depth[name] for name in step.after), default=-1)
        waves: list[list[Step]] = [[] for _ in range(1 + max(depth.values(), default=-1))]
        for step in self.steps:
            waves[depth[step.name]].append(step)
        return tuple(tuple(wave) for wave in waves)

    def ancestors(self, name: str) -> frozenset[str]:
        """Every step that must be done before `name`."""
        found: set[str] = set()
        left = list(self.by_name[name].after)
        while left:
            current = left.pop()
            if current not in found:
                found.add(current)
                left.extend(self.by_name[current].after)
        return frozenset(found)

    def critical_path(self, seconds: Mapping[str, float] | None = None) -> tuple[Step, ...]:
        """The chain that takes longest by `seconds` per step name (1 where unknown), first to last."""
        order = {step.name: step.after for step in self.topological()}
        return tuple(self.by_name[name] for name in longest_chain(order, lambda name: (seconds or {}).get(name, 1.0)))


def longest_chain(after: Mapping[str, Iterable[str]], seconds: Callable[[str], float]) -> list[str]:
    """The critical path, first to last. `after` maps each name to its dependencies, and is in topological order."""
    best: dict[str, tuple[float, list[str]]] = {}
    for name, dependencies in after.items():
        before = max(((best[other][0], other) for other in dependencies if other in best), default=(0.0, ""))
        best[name] = (before[0] + seconds(name), [*(best[before[1]][1] if before[1] else ()), name])
    return max(best.values(), key=lambda found: found[0], default=(0.0, []))[1]


def merge(parts: Iterable[Iterable[Step]]) -> StepGraph:
    """One graph of all steps. Raises what StepGraph raises."""
    return StepGraph(tuple(step for part in parts for step in part))
