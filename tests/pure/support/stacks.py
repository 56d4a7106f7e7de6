"""The project's folder, and the stacks of the five architectures."""

from __future__ import annotations

from pathlib import Path

from halab.components.variant import Variant

PROJECT = Path(__file__).resolve().parents[3]
STACKS = sorted(Variant)
