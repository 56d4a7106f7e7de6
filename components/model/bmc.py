"""Reads the password of a lab host's BMC from the file that the stack file names."""

from __future__ import annotations

from pathlib import Path

from halab.components.variant import Bmc

#: IPMI 2.0's limit, in bytes.
_LONGEST = 20


def password(bmc: Bmc) -> str:
    """The file's first line. Raises ValueError, which says what is wrong with the file."""
    try:
        with Path(bmc.password_file).expanduser().open(encoding="utf-8-sig") as file:
            line = file.readline(4096).rstrip("\n")
    except OSError as error:
        raise ValueError(f"cannot be read: {error.strerror}") from None
    except UnicodeError:
        raise ValueError("is not UTF-8") from None
    if not line.isprintable() or not 0 < len(line.encode()) <= _LONGEST:
        raise ValueError(f"its first line must be the password, of 1 to {_LONGEST} printable bytes")
    return line
