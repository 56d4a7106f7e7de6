"""Renders the screen of `status` as text."""

from __future__ import annotations

import io

from rich.console import Console

from halab.status import Report
from halab.status.display import screen


def render(report: Report) -> str:
    out = io.StringIO()
    Console(file=out, width=200, highlight=False).print(screen(report))
    return out.getvalue()
