"""What the generated pages share."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from halab.project import ROOT

DOCS = ROOT / "docs"
GENERATED = "<!-- Do not edit: `PYTHONPATH=src .venv/bin/python -m tests.manual` writes this page. -->"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    rule = ["---"] * len(head)
    return "".join(_row(cells) for cells in (head, rule, *rows))


def _row(cells: Sequence[str]) -> str:
    escaped = [cell.replace("|", r"\|") for cell in cells]
    return f"|{'|'.join(escaped)}|\n"


def blocks(parts: Iterable[str]) -> str:
    """Joins headings, paragraphs and tables into a page. Empty parts are left out."""
    return "\n\n".join(part.strip("\n") for part in parts if part) + "\n"
