"""A result in which clients lose a given number of seconds."""

from __future__ import annotations

from typing import Any

from tests.pure.support.comparison import probe


def lost(seconds: float, outage: float | None = None) -> dict[str, Any]:
    return {**probe(seconds if outage is None else outage), "lost": seconds, "span": seconds, "stalls": 0}
