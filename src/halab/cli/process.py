"""Prepares halab's own process, whatever its caller's locale and limits are."""

from __future__ import annotations

import atexit
import codecs
import gc
import io
import locale
import os
import sys
import threading

from halab.debug import ignoring
from halab.errors import EXHAUSTED, FAILED, is_exhausted

_PLAIN = {"→": "->", "←": "<-", "…": "...", "≤": "<=", "≥": ">=", "·": "-", "█": "#", "─": "-", "│": "|"}


def prepare() -> None:
    """Read text as UTF-8, replace characters that the terminal lacks, and exit when a thread runs out of resources."""
    codecs.register_error("plain", _plain)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding=_terminal_encoding(), errors="plain")
    with ignoring(locale.Error):
        locale.setlocale(locale.LC_CTYPE, "C.UTF-8")
    # Providers fork children; gRPC's fork handlers would only print about it.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
    threading.excepthook = _thread_died
    # Otherwise Python searches the objects of every imported module for garbage as it exits, several times.
    atexit.register(gc.freeze)


def _plain(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError), "only output streams have this handler"
    return "".join(_PLAIN.get(one, "?") for one in error.object[error.start : error.end]), error.end


def _thread_died(death: threading.ExceptHookArgs) -> None:
    """Exit at once, because other threads may wait for that thread. The stack's state survives a sudden exit."""
    if is_exhausted(death.exc_value):
        print(f"halab: {EXHAUSTED}", file=sys.stderr, flush=True)
        os._exit(FAILED)
    threading.__excepthook__(death)


def _terminal_encoding() -> str | None:
    """The locale's, which Python itself disregards. None keeps Python's choice, also for the C locale's ASCII."""
    encoding = locale.getencoding()
    if os.environ.get("PYTHONIOENCODING") or codecs.lookup(encoding).name == "ascii":
        return None
    return encoding
