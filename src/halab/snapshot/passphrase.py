"""The passphrase of an exported snapshot. It is never an argument, which every user of the host could read."""

from __future__ import annotations

import getpass
import os
import sys
from pathlib import Path

from halab import debug
from halab.errors import RefusedError

VARIABLE = "HALAB_EXPORT_PASSPHRASE"


def obtain(file: Path | None, *, confirm: bool) -> str:
    """The first line of `file`, else the variable, else what the user types. Raises RefusedError."""
    # The programs that halab starts must not inherit it.
    given = os.environ.pop(VARIABLE, "")
    if file:
        try:
            with file.open(encoding="utf-8") as lines:
                given = lines.readline(4096).rstrip("\n")
        except OSError, ValueError:
            debug.handled()
            given = ""
        if not given:
            raise RefusedError(f"--passphrase-file: {str(file)!r}: a readable file with a line of text is needed")
    elif not given and sys.stdin.isatty():
        given = getpass.getpass("Passphrase: ")
        if given and confirm and getpass.getpass("Passphrase, again: ") != given:
            raise RefusedError("passphrase: the two entries differ")
    if not given:
        raise RefusedError(f"passphrase: none given; type one on a terminal, use --passphrase-file, or set {VARIABLE}")
    return given
