"""libvirt's binding. Only the Python of halab's tools can load their libvirt, so a helper process makes the calls.

The stand-ins here take the same calls as the binding's modules and objects, but no functions as arguments.
"""

from __future__ import annotations

import pickle
import socket
import subprocess
import threading
from collections import deque
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import IO, Any

from halab import children, debug
from halab.provider import ProviderError

_PROGRAM = Path(__file__).with_name("helper_program.py")
_PROTOCOL = 5


class LibvirtError(Exception):
    """The binding's libvirtError. `details` are the nine fields of libvirt's virError."""

    def __init__(self, text: str, details: Sequence[Any] | None = None) -> None:
        super().__init__(text)
        self._details = details or (None,) * 9

    def get_error_code(self) -> Any:
        return self._details[0]

    def get_error_domain(self) -> Any:
        return self._details[1]

    def get_error_message(self) -> Any:
        return self._details[2]

    def get_int1(self) -> Any:
        """The errno, if a system call has failed."""
        return self._details[7]


class Helper:
    """The helper process, which `python` runs. Calls from several threads do not wait for each other."""

    def __init__(self, python: Path) -> None:
        self._requests, its_end = socket.socketpair()
        with its_end:
            # In a session of its own, it still serves the clean-up after a Ctrl-C.
            self.process = children.start_outside_clouds(
                [python, "-IB", _PROGRAM], stdin=its_end, stdout=subprocess.DEVNULL, cwd="/", start_new_session=True
            )
        self._of_thread = threading.local()
        #: The numbers of objects that are no longer used here. The next call tells the helper.
        self.dropped: deque[int] = deque()

    def call(self, target: _Held, name: str, /, *arguments: Any, **options: Any) -> Any:
        """Call the target's function of that name, or read its constant."""
        # An interrupted call leaves its answer unread, so its stream serves no further call.
        stream = vars(self._of_thread).pop("stream", None)
        try:
            stream = stream or self._new_stream()
            _Pickler(stream, _PROTOCOL).dump((self._take_dropped(), (target, name, arguments, options)))
            stream.flush()
            kind, answer = _Unpickler(stream, self).load()
        except (EOFError, ConnectionError) as error:
            raise ProviderError(f"halab's helper for libvirt has ended during {name}; run the command again") from error
        self._of_thread.stream = stream
        if kind == "libvirt's error":
            raise LibvirtError(*answer)
        if kind == "error":
            raise answer
        return answer

    def _new_stream(self) -> IO[bytes]:
        own_end, its_end = socket.socketpair()
        with own_end, its_end:
            socket.send_fds(self._requests, [b"."], [its_end.fileno()])
            return own_end.makefile("rwb")  # type: ignore[return-value]

    def _take_dropped(self) -> list[int]:
        taken = []
        with debug.ignoring(IndexError):  # Another thread may take the last one first.
            while self.dropped:
                taken.append(self.dropped.popleft())
        return taken


class _Held:
    """Something in the helper. Every name without an underscore is libvirt's, such as a volume's `key`."""

    def __init__(self, helper: Helper, key: int | str) -> None:
        self._helper = helper
        self._key = key

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return partial(self._helper.call, self, name)


class _Object(_Held):
    """A connection, a domain or another of libvirt's objects."""

    def __del__(self) -> None:
        self._helper.dropped.append(int(self._key))


class Module(_Held):
    """The module libvirt or libvirt_qemu, whose name is the `key`."""

    libvirtError = LibvirtError

    def __getattr__(self, name: str) -> Any:
        if not name.startswith("VIR_"):
            return super().__getattr__(name)
        constant = self._helper.call(self, name)
        setattr(self, name, constant)
        return constant


class _Pickler(pickle.Pickler):
    def persistent_id(self, value: object) -> int | str | None:
        return value._key if isinstance(value, _Held) else None


class _Unpickler(pickle.Unpickler):
    def __init__(self, stream: IO[bytes], helper: Helper) -> None:
        super().__init__(stream)
        self._helper = helper

    def persistent_load(self, number: int) -> _Object:
        return _Object(self._helper, number)
