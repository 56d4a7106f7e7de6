"""The manual's generated tables: `python -m tests.manual` renews them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from halab.components.variant import Service, reference
from halab.fault.catalog import FAULTS, half_dead
from halab.fault.catalog.entry import Entry
from halab.selftest.parts import PARTS

DOCS = Path(__file__).parents[1] / "docs"
_IMPOSSIBLE = {
    Service.NFS: "volume snapshots",
    Service.OCTAVIA: "amphorae",
    Service.TROVE: "databases, without your image",
}


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join(f"|{'|'.join(cells)}|\n" for cells in (head, ["---"] * len(head), *rows))


def _replaced(text: str, mark: str, table: str) -> str:
    return re.sub(rf"(?s)(?<=<!-- {mark} -->\n).*?(?=<!-- end -->)", lambda _: f"\n{table}\n", text)


def _with_table(page: str, head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return _replaced((DOCS / f"{page}.md").read_text(), page, _table(head, rows))


def _member(member: half_dead.Member) -> tuple[str, ...]:
    names = (f"`{half_dead.name(member, kind)}`" if kind in member.kinds else "" for kind in half_dead.KINDS)
    return member.described, *names


def _service(service: Service) -> tuple[str, ...]:
    facts = service.facts
    needs = [f"{name}'s nodes" if name == facts.beside else name for name in facts.needs]
    needs += [f"{facts.least} nodes"] * (facts.least > 1)
    cells = str(facts.memory or ""), "yes" * facts.proxied, "can" * facts.managed, ", ".join(needs)
    return f"`{service}`", *cells, _IMPOSSIBLE.get(service, "")


def _fault(fault: Entry) -> str:
    return (
        fault.does + " (VMs only)" * bool(fault.needs_vms) + " (inconclusive in containers)" * bool(fault.in_containers)
    )


def pages() -> dict[str, str]:
    """Each page that has a generated table, as it should be."""
    faults = ((f"`{fault.name}`", _fault(fault)) for fault in FAULTS if fault not in half_dead.FAULTS)
    members = _table(("member", *(kind.name for kind in half_dead.KINDS)), map(_member, half_dead.MEMBERS))
    parts = ((f"`{part.name}`", part.runs, str(part.minutes), "yes" * part.quiet) for part in PARTS)
    return {
        "internals": _with_table("internals", ("part", "runs", "estimated minutes", "quiet"), parts),
        "services": _with_table(
            "services", ("service", "idle MiB", "VIP", "Pacemaker", "needs", "does not work"), map(_service, Service)
        ),
        "faults": _replaced(_with_table("faults", ("fault", "what happens"), faults), "half-dead", members),
        "stack-file": reference.renewed(reference.PAGE.read_text()),
    }


if __name__ == "__main__":
    for name, content in pages().items():
        (DOCS / f"{name}.md").write_text(content)
