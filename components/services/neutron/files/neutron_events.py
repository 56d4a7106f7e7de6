"""Neutron's handling of OVN's events. It writes ports' states, on a busy host ten seconds after the event."""

from __future__ import annotations

import json
import socket
import time
from itertools import pairwise

#: Where services/files/thread_stacks.py listens.
_ADDRESS = "\0halab-neutron-threads"
#: The loops that receive events and that handle them, each with the function in which it waits for the next one.
_WAITING_IN = {
    "ovsdbapp.backend.ovs_idl.connection.run": "ovs.poller.block",
    "ovsdbapp.event.notify_loop": "queue.get",
}
_TIMEOUT, _GUESS = 120, 1.0


def pending(peers: list[str]) -> str:
    with socket.socket(socket.AF_UNIX) as neutron:
        neutron.settimeout(_TIMEOUT)
        try:
            neutron.connect(_ADDRESS)
        except ConnectionRefusedError:
            # A neutron that an older release of halab has set up does not tell.
            time.sleep(_GUESS)
            return ""
        with neutron.makefile() as answer:
            return busy(json.load(answer))


def busy(stacks: list[list[str]]) -> str:
    for stack in stacks:
        for function, called in pairwise([*stack, stack[-1]]):
            if _WAITING_IN.get(function, called) != called:
                return f"neutron handles an event of OVN's, in {called}"
    return ""
