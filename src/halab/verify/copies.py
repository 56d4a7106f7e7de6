"""Compare what several nodes must hold alike, such as keys or accounts."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass

from halab.host.waiting import Wait
from halab.verify.context import Context

#: The name of an entry to a digest of its content. Digests are compared and never shown.
Copy = Mapping[str, str]
#: How often a difference must be seen again, unchanged, before it counts.
_CONFIRMATIONS = 5
#: Names in one line of evidence.
_SHOWN = 4


@dataclass(frozen=True, slots=True)
class Comparison:
    """`copies`: by node, without the entries that were changing while they were read."""

    copies: Mapping[str, Copy]

    @property
    def groups(self) -> list[tuple[str, ...]]:
        """The nodes with equal copies, the largest group first."""
        groups = {tuple(node for node, other in self.copies.items() if other == one) for one in self.copies.values()}
        return sorted(groups, key=lambda group: (-len(group), -len(self.copies[group[0]]), group))

    def against(self, reference: str) -> Iterator[str]:
        """A line for each group of nodes that differs from the reference node."""
        right = self.copies[reference]
        for group in self.groups:
            copy = self.copies[group[0]]
            kinds = {
                "missing": right.keys() - copy.keys(),
                "extra": copy.keys() - right.keys(),
                "different": {name for name in copy.keys() & right.keys() if copy[name] != right[name]},
            }
            if found := [f"{kind} {listed(names)}" for kind, names in kinds.items() if names]:
                yield f"{' and '.join(group)}, compared with {reference}: {', '.join(found)}"

    def unlike(self, reference: str) -> list[str]:
        return [node for node, copy in self.copies.items() if copy != self.copies[reference]]


def listed(names: Iterable[str]) -> str:
    ordered = sorted(names)
    return ", ".join(ordered[:_SHOWN]) + (f" and {len(ordered) - _SHOWN} more" if len(ordered) > _SHOWN else "")


def _differences(copies: Mapping[str, Copy]) -> set[tuple[str, tuple[str | None, ...]]]:
    values = {name: tuple(copy.get(name) for copy in copies.values()) for name in set().union(*copies.values())}
    return {(name, found) for name, found in values.items() if len(set(found)) > 1}


async def compare(context: Context, read: Callable[[], Awaitable[Mapping[str, Copy]]]) -> Comparison:
    """Nodes are not read at the same instant, so a change under way looks like a difference. Only one that lasts
    through several readings counts."""
    copies = await read()
    lasting = _differences(copies)
    wait = Wait("differences between the nodes' copies to go away", interval=min(context.lag / 40, 2.0))
    for _ in range(_CONFIRMATIONS):
        if lasting:
            await wait.again_async(len(lasting))
            copies = await read()
            lasting &= _differences(copies)
    changing = {name for name, _ in _differences(copies) - lasting}
    return Comparison(
        {node: {name: value for name, value in copy.items() if name not in changing} for node, copy in copies.items()}
    )


def ssh(context: Context, node: str) -> str:
    """The beginning of a command that a user runs on a node."""
    return f"./halab ssh --stack {context.topology.stack.name} {node} --"
