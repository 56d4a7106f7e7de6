"""The generated tables of pages that are otherwise written by hand."""

from __future__ import annotations

import re
from pathlib import Path

from halab.components.variant import Service, reference
from halab.fault.catalog import FAULTS, half_dead
from halab.fault.catalog.entry import Entry
from halab.selftest.parts import BENCHMARKS, PARTS, Part
from tests.manual.markdown import DOCS, table

_IMPOSSIBLE = {
    Service.OCTAVIA: "amphorae",
    Service.TROVE: "databases, without your image",
}


def pages() -> dict[Path, str]:
    """Each page that has a generated table, as it should be."""
    fault_rows = [(f"`{fault.name}`", _fault(fault)) for fault in FAULTS if fault not in half_dead.FAULTS]
    part_rows = [(f"`{part.name}`", part.runs, _minutes(part), _yes(part.quiet)) for part in PARTS]
    benchmark_rows = [(f"`{benchmark.name}`", benchmark.runs, _minutes(benchmark)) for benchmark in BENCHMARKS]
    member_head = ("member", *(kind.name for kind in half_dead.KINDS))
    service_head = ("service", "idle MiB", "VIP", "Pacemaker", "needs", "does not work")
    tables_by_page = {
        DOCS / "internals/tests.md": {
            "parts": table(("part", "runs", "minutes", "quiet"), part_rows),
            "benchmarks": table(("benchmark", "measures", "minutes"), benchmark_rows),
        },
        DOCS / "reference/services.md": {"services": table(service_head, map(_service, Service))},
        DOCS / "guides/faults.md": {
            "faults": table(("fault", "what happens"), fault_rows),
            "half-dead": table(member_head, map(_member, half_dead.MEMBERS)),
        },
    }
    renewed = {page: _with_tables(page.read_text(), tables) for page, tables in tables_by_page.items()}
    renewed[reference.PAGE] = reference.renewed(reference.PAGE.read_text())
    return renewed


def _with_tables(text: str, tables: dict[str, str]) -> str:
    """Puts each table between the comment with its name and the next `<!-- end -->`."""
    for mark, content in tables.items():
        before, _old_table, after = re.split(rf"(?s)(?<=<!-- {mark} -->\n)(.*?)(?=<!-- end -->)", text)
        text = f"{before}\n{content}\n{after}"
    return text


def _yes(condition: bool, word: str = "yes") -> str:
    return word if condition else ""


def _minutes(part: Part) -> str:
    return str(part.minutes) if part.is_measured else f"{part.minutes}, estimated"


def _member(member: half_dead.Member) -> tuple[str, ...]:
    names = (f"`{half_dead.name(member, kind)}`" if kind in member.kinds else "" for kind in half_dead.KINDS)
    return member.described, *names


def _service(service: Service) -> tuple[str, ...]:
    facts = service.facts
    needs = [f"{name}'s nodes" if name == facts.beside else name for name in facts.needs]
    if facts.least > 1:
        needs.append(f"{facts.least} nodes")
    return (
        f"`{service}`",
        str(facts.memory or ""),
        _yes(facts.proxied),
        _yes(facts.managed, "can"),
        ", ".join(needs),
        _IMPOSSIBLE.get(service, ""),
    )


def _fault(fault: Entry) -> str:
    text = fault.does
    if fault.needs_vms:
        text += " (VMs only)"
    if fault.in_containers:
        text += " (inconclusive in containers)"
    return text
