"""The text of the default stack file, for tests that spoil it."""

from __future__ import annotations

from pathlib import Path

COLLAPSED = (Path(__file__).resolve().parents[3] / "stacks" / "Pulumi.collapsed.yaml").read_text()
