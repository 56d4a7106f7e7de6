"""halab's own process, whatever its caller's locale and limits are."""

from __future__ import annotations

import codecs
import io
import locale
import os
import sys
import threading
from contextlib import suppress

from halab.errors import FAILED

SHORT = "out of threads or memory: raise the limits (ulimit -u and -v, a unit's TasksMax), then run it again"
_PLAIN = {"→": "->", "←": "<-", "…": "...", "≤": "<=", "≥": ">=", "·": "-", "█": "#", "─": "-", "│": "|"}


def prepare() -> None:
    """Files and programs are read as UTF-8, the terminal gets what it can show, and a thread that starves ends all."""
    codecs.register_error("plain", _plain)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="plain")
    with suppress(locale.Error):
        locale.setlocale(locale.LC_CTYPE, "C.UTF-8")
    threading.excepthook = _thread_died


def _plain(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError), "only what is written has this handler"
    return "".join(_PLAIN.get(one, "?") for one in error.object[error.start : error.end]), error.end


def is_short(error: BaseException | None) -> bool:
    """Whether the system has refused a thread, a process or memory."""
    return isinstance(error, MemoryError | BlockingIOError) or str(error) == "can't start new thread"


def _thread_died(death: threading.ExceptHookArgs) -> None:
    """Whoever waits for that thread would wait for ever. A state survives a sudden end as it does a kill."""
    if is_short(death.exc_value):
        print(f"halab: {SHORT}", file=sys.stderr, flush=True)
        os._exit(FAILED)
    threading.__excepthook__(death)
