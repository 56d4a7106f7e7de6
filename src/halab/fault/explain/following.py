"""Follows the nodes' logs while a scenario runs, across their restarts."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from queue import Empty, SimpleQueue

from halab import debug
from halab.api.node import Node
from halab.errors import HalabError
from halab.fault.history import NodeEvent

#: Seconds between two attempts to reach a node that is off or boots.
_AGAIN = 0.25
#: Waits a few seconds for new lines in a node's log. It gets the number of lines that were already read of each boot,
#: and returns the number of new lines of each boot, and their events.
Read = Callable[[Node, Counter[str]], tuple[Counter[str], list[NodeEvent]]]


@contextmanager
def followed(nodes: Iterable[Node], read: Read) -> Iterator[SimpleQueue[NodeEvent]]:
    """Within the block, the queue gets the nodes' events as they happen.

    The requests under way at the end run out by themselves. Cancelling one would close the node's SSH connection,
    which the next fault needs at once.
    """
    events = SimpleQueue[NodeEvent]()
    ended = threading.Event()

    def follow(node: Node) -> None:
        # The lines are counted for each boot, because a power cut takes the last lines of a journal with it.
        lines = Counter[str]()
        while not ended.is_set():
            try:
                new_lines, new_events = read(node, lines)
            except HalabError:
                debug.handled()
                ended.wait(_AGAIN)
                continue
            lines += new_lines
            for event in new_events:
                events.put(event)

    for node in nodes:
        threading.Thread(target=follow, args=(node,), daemon=True).start()
    try:
        yield events
    finally:
        ended.set()


def next_event(events: SimpleQueue[NodeEvent], timeout: float) -> NodeEvent | None:
    with debug.ignoring(Empty):
        return events.get(timeout=timeout)
    return None
