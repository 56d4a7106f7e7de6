"""Loaded by uwsgi beside an application. It tells each client on the node which functions the process's threads are in.

Nothing else shows whether neutron has handled OVN's events, and uwsgi's own `py-tracebacker` crashes Python 3.13.
"""

from __future__ import annotations

import json
import socket
import sys
import threading
import traceback
from contextlib import suppress

#: An abstract address, which stores/neutron_events.py knows too.
_ADDRESS = "\0halab-neutron-threads"


def _stacks() -> list[list[str]]:
    """For each thread its functions as "module.function", the outermost first."""
    return [
        [f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}" for frame, _ in traceback.walk_stack(top)][::-1]
        for top in sys._current_frames().values()
    ]


def _serve() -> None:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(_ADDRESS)
        listener.listen()
        while True:
            client, _ = listener.accept()
            with client, suppress(ConnectionError):
                client.sendall(json.dumps(_stacks()).encode())


threading.Thread(target=_serve, name="halab-thread-stacks", daemon=True).start()
