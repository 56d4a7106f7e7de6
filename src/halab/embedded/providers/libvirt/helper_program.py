"""Calls libvirt's Python binding for the halab that has started it. It runs on the Python of halab's tools.

Its stdin is a socket, over which each thread of halab sends a further socket for its own calls. helper.py is the other
end. The program ends when stdin does.
"""

from __future__ import annotations

import importlib
import itertools
import os
import pickle
import socket
import threading
from contextlib import suppress
from typing import Any

_libvirt = importlib.import_module("libvirt")
_numbers = itertools.count(1)
#: What halab holds: the modules by their names, and libvirt's objects by numbers.
_held: dict[int | str, Any] = {name: importlib.import_module(name) for name in ("libvirt", "libvirt_qemu")}


class _Pickler(pickle.Pickler):
    def persistent_id(self, value: object) -> int | None:
        if type(value).__module__ != "libvirt":
            return None
        number = next(_numbers)
        _held[number] = value
        return number


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, number: int) -> Any:
        return _held[number]


def _answer(target: Any, name: str, arguments: tuple[Any, ...], options: dict[str, Any]) -> tuple[str, Any]:
    try:
        found = getattr(target, name)
        return "value", found(*arguments, **options) if callable(found) else found
    except _libvirt.libvirtError as error:
        return "libvirt's error", (str(error), error.err)
    except Exception as error:
        return "error", error


def _serve(channel: socket.socket) -> None:
    with suppress(EOFError, OSError, pickle.UnpicklingError), channel, channel.makefile("rwb") as stream:
        while True:
            dropped, call = _Unpickler(stream).load()
            for number in dropped:
                del _held[number]
            answer = _answer(*call)
            _Pickler(stream).dump(answer)
            stream.flush()
            del call, answer


def main() -> None:
    _libvirt.registerErrorHandler(lambda _context, _error: None, None)
    requests = socket.socket(fileno=0)
    while descriptors := socket.recv_fds(requests, 1, 1)[1]:
        os.set_inheritable(descriptors[0], False)
        threading.Thread(target=_serve, args=(socket.socket(fileno=descriptors[0]),), daemon=True).start()
    os._exit(0)  # A call may still wait for a daemon that hangs.


if __name__ == "__main__":
    main()
