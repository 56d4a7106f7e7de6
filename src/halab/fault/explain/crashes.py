"""Finds the daemons that ended without being told to, which their automatic restart would otherwise hide. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator

from halab.fault.history import NodeEvent

#: SIGILL, SIGBUS, SIGFPE and SIGSEGV, in the words of systemd, of HAProxy, and of the others.
_FATAL = re.compile(r"/(ILL|BUS|FPE|SEGV)\b|exited with code 13[2569]|signal (4|7|8|11)\b")
#: MariaDB runs without a unit under Pacemaker. Killed, it leaves no line of its own.
_GONE = re.compile(r"for galera on \S+ [Nn]ot running")


def crashes(events: Iterable[NodeEvent], victims: Collection[str]) -> Iterator[NodeEvent]:
    """The events that tell of a crashed daemon. `events` are in order of time.

    A daemon is expected to end on a victim of the fault, or while systemd stops it. It then counts as crashed only if
    it has died of a signal that comes from a bug of its own, such as SIGSEGV.
    """
    stopping: set[tuple[str, str]] = set()
    for event in events:
        unit = (event.node, event.subject)
        if event.kind == "unit-stopping":
            stopping.add(unit)
        elif event.kind == "unit-started":
            stopping.discard(unit)
        elif _ended(event):
            is_expected = event.node in victims or unit in stopping
            if not is_expected or _FATAL.search(event.text):
                yield event


def _ended(event: NodeEvent) -> bool:
    if event.kind == "monitor-failed":
        return bool(_GONE.search(event.text))
    return event.kind in ("unit-died", "unit-failed", "process-died")
