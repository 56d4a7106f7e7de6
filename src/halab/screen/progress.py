"""How an operation reports its progress: to a terminal for the command line, to a callback for Python."""

from __future__ import annotations

import io
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from rich.console import Console
from rich.text import Text

Level = Literal["info", "success", "warning", "error"]
_STYLES = {"info": "", "success": "green", "warning": "yellow", "error": "bold red"}


@dataclass(frozen=True, slots=True)
class Progress:
    """A line that the command line would print while it works."""

    text: str
    level: Level = "info"


class Reporter:
    """Prints to `console`, on which operations also draw tables and live displays."""

    def __init__(self, console: Console) -> None:
        self.console = console

    def say(self, text: str, level: Level = "info", label: str = "") -> None:
        """With a `label`, such as "note: ", only that is coloured."""
        line = Text.assemble((label, _STYLES[level]), text) if label else Text(text, _STYLES[level])
        self.console.print(line, soft_wrap=True)

    def warn(self, text: str, label: str = "") -> None:
        self.say(text, "warning", label)


class Callback(Reporter, io.StringIO):
    """Passes each line to a callback, one call at a time. It is the file of its own console."""

    def __init__(self, callback: Callable[[Progress], object] | None) -> None:
        io.StringIO.__init__(self)
        super().__init__(Console(file=self, width=140, soft_wrap=True, force_terminal=False, force_jupyter=False))
        self._callback, self._lock = callback or (lambda progress: None), threading.RLock()

    def say(self, text: str, level: Level = "info", label: str = "") -> None:
        with self._lock:
            for line in filter(None, (label + text).splitlines()):
                self._callback(Progress(line, level))

    def write(self, text: str) -> int:
        self.say(text)
        return len(text)
