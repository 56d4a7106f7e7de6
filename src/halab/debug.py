"""The log of `./halab --debug`. It is a standard `logging` log under the logger `halab`.

A Python program gets the same records by configuring that logger.
"""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from types import TracebackType

#: Names the log's file for the processes that halab starts, such as the Pulumi program.
VARIABLE = "HALAB_DEBUG_LOG"
_FORMAT = "%(asctime)s %(process)d %(threadName)s %(module)s:%(lineno)d %(message)s"

log = logging.getLogger("halab")


def start(file: Path) -> None:
    """Append halab's records to the file, from this process and from those that it starts.

    Other libraries' records stay out, because they quote tokens and scripts with secrets.
    """
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch(mode=0o600)
    handler = logging.FileHandler(file, encoding="utf-8", errors="backslashreplace")
    handler.setFormatter(logging.Formatter(_FORMAT))
    log.addHandler(handler)
    log.setLevel(logging.DEBUG)
    os.environ[VARIABLE] = str(file)


def join_parent() -> None:
    """Append to the log of the halab that has started this process, if that one writes a log."""
    file = os.environ.get(VARIABLE)
    if file and not log.handlers and os.access(file, os.W_OK):
        start(Path(file))


def handled() -> None:
    """Log the exception that the calling `except` clause is about to drop."""
    _log_dropped(sys.exception())


def handled_among(outcomes: Iterable[object]) -> None:
    """Log the exceptions among the results of `asyncio.gather(..., return_exceptions=True)`."""
    for outcome in outcomes:
        if isinstance(outcome, Exception):
            _log_dropped(outcome)


class ignoring:
    """`contextlib.suppress`, with a line in the log for each exception that it drops."""

    def __init__(self, *expected: type[BaseException]) -> None:
        self._expected = expected

    def __enter__(self) -> None:
        return None

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> bool:
        if not isinstance(error, self._expected):
            return False
        _log_dropped(error)
        return True


def _log_dropped(error: BaseException | None) -> None:
    """The line names the place that has dropped the exception."""
    # A parser's message may quote its input, and that may be a secret.
    may_quote_data = isinstance(error, ValueError | SyntaxError)
    message = "(its message is left out)" if may_quote_data else error
    log.debug("handled %s: %s", type(error).__name__, message, stacklevel=3)
