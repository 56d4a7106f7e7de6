"""The linters and the check that the tests can be collected, all from this Python's own environment."""

from __future__ import annotations

import sys
from pathlib import Path

from halab import children
from halab.debug import ignoring
from halab.selftest.checkout import tracked


def linters(project: Path) -> dict[str, list[str]]:
    """The command of each linter, by its name."""
    tools = Path(sys.executable).parent
    with ignoring(FileExistsError):  # see src/halab/components.py
        (project / "src/halab/components").symlink_to("../../components")
    files = tracked(project)
    shell = [name for name in files if name.endswith(".sh") or name in ("halab", ".ci/run")]
    shell += [name for name in files if name.startswith("plugins/")]
    yaml = [name for name in files if name.endswith((".yaml", ".yml"))]
    return {
        # Ruff's cache keeps a file's verdict even when the modules that it imports have moved.
        "ruff check": [str(tools / "ruff"), "check", "--no-cache", "."],
        "ruff format": [str(tools / "ruff"), "format", "--check", "."],
        "mypy": [str(tools / "mypy"), "src/halab", "__main__.py", "examples"],
        # It also compiles the tests, which each of pytest's workers would otherwise do for itself.
        "test collection": [sys.executable, "-m", "pytest", "-p", "halab.selftest.plugin", "--collect-only", "-qqq"],
        "import contracts": [str(tools / "lint-imports")],
        "shellcheck": [str(tools / "shellcheck"), "--external-sources", *shell],
        "yamllint": [str(tools / "yamllint"), "--strict", *yaml],
    }


def complaint(project: Path, command: list[str]) -> str | None:
    """What a linter has printed if it fails."""
    done = children.ask(command, cwd=project, env=children.environment(**children.modules()))
    return done.stdout + done.stderr if done.returncode else None
