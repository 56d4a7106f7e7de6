"""Ages and other spans of time: parsed, computed and displayed. Pure."""

from __future__ import annotations

import re
from datetime import UTC, datetime

from halab import debug
from halab.components.variant.problems import shown
from halab.errors import RefusedError

_AGE = re.compile(r"([0-9]+)([mhdw])")
_SECONDS = {"m": 60, "h": 3600, "d": 86400, "w": 7 * 86400}


def _seconds(text: str) -> int | None:
    match = _AGE.fullmatch(text.strip())
    return int(match[1]) * _SECONDS[match[2]] if match else None


def older_than(text: str) -> int:
    """Seconds of the option --older-than, an age like 90m, 12h, 7d, 2w. Raises RefusedError for anything else."""
    seconds = _seconds(text)
    if seconds is None:
        raise RefusedError(f"--older-than: {text!r}: an age like 90m, 12h, 7d or 2w is needed")
    return seconds


def duration(option: str, text: str) -> int:
    """Seconds of an option like 20m or 2h. Raises RefusedError for anything else, and for no time at all."""
    seconds = _seconds(text) if len(text) < 10 else None
    if not seconds:
        raise RefusedError(f"{option}: {shown(text)}: a time like 20m, 2h or 1d is needed")
    return seconds


def told(seconds: float | None) -> str:
    """`12 min`, `5 h`, `3 d 4 h`; a dash where it is not known."""
    if seconds is None:
        return "-"
    minutes, hours, days = (int(seconds // unit) for unit in (60, 3600, 86400))
    if days:
        return f"{days} d {hours % 24} h" if hours % 24 else f"{days} d"
    return f"{hours} h" if hours else f"{minutes} min"


def since(begun: str, now: datetime) -> float | None:
    """Seconds between a record's time (UTC, ISO 8601) and `now`, at least 0; None where it is no time."""
    try:
        at = datetime.fromisoformat(begun)
    except ValueError:
        debug.handled()
        return None
    return max(0.0, (now - (at if at.tzinfo else at.replace(tzinfo=UTC))).total_seconds())
