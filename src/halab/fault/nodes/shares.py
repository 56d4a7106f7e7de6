"""A booting container yields the host's processors to the nodes that serve.

Real nodes have processors of their own. On a small host a victim's boot would stall the survivors' clients, and those
seconds would count against the cloud.
"""

from __future__ import annotations

import threading

from halab.backend.power import Power
from halab.debug import ignoring
from halab.errors import HalabError
from halab.stack.connection.undo import Action, Journal, Undo

#: Seconds after which a node has its whole share again, whatever it does.
_LONGEST = 60.0


class BootShares:
    """Any thread may call it. A host that does not weigh its containers is left as it is."""

    def __init__(self, power: Power, journal: Journal) -> None:
        self._power, self._journal, self._changing = power, journal, threading.RLock()
        self._timers: dict[str, threading.Timer] = {}

    def lower(self, node: str) -> None:
        with self._changing:
            self._restore(node)
            self._journal.add(Undo(Action.WHOLE_SHARE, node))
            self._timers[node] = timer = threading.Timer(_LONGEST, self._restore, [node])
            timer.start()
            with ignoring(HalabError):
                self._power.set_share(node, whole=False)

    def restore_all(self) -> None:
        with self._changing:
            for node in list(self._timers):
                self._restore(node)

    def _restore(self, node: str) -> None:
        """A step that fails stays in the journal."""
        with self._changing, ignoring(HalabError):
            if timer := self._timers.pop(node, None):
                timer.cancel()
                self._journal.take(Undo(Action.WHOLE_SHARE, node))
