"""The mistakes of a stack file as rows."""

from __future__ import annotations

import json

from rich.text import Text

from halab.components.variant import StackError
from halab.screen.model import table
from halab.screen.text import console, counted


def show(stack: str, error: StackError, *, as_json: bool) -> None:
    """Print each mistake as a failed check of `doctor`."""
    rows = [
        {
            "about": "file",
            "name": problem.key or error.source,
            "verdict": "fail",
            "seen": problem.value,
            "mend": problem.rule,
            "line": problem.line,
        }
        for problem in error.found
    ]
    if as_json:
        print(json.dumps({"ok": False, "stack": stack, "checks": rows}, indent=1))
        return
    out = console()
    out.print(Text(error.source, style="bold underline"))
    made = table("line", "key", "", "seen", "fix", right=("line",))
    for row in rows:
        name, seen, fix = (Text(str(row[key])) for key in ("name", "seen", "mend"))
        made.add_row(str(row["line"] or ""), name, Text("fail", style="bold red"), seen, fix)
    out.print(made)
    out.print(f"\n{counted(len(rows), 'mistake')}; the host was not checked")
