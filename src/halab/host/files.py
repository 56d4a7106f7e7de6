"""Atomic writes: a reader sees the old file or the new one, and never a part of either."""

import json
import os
import tempfile
from pathlib import Path

from halab.debug import ignoring


def write(path: Path, content: bytes, mode: int = 0o600, *, overwrite: bool = True) -> None:
    """The content is on the disk when this returns. Without `overwrite`, an existing file stays as it is."""
    descriptor, temporary = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    try:
        with os.fdopen(descriptor, "wb") as file:
            os.fchmod(descriptor, mode)
            file.write(content)
            file.flush()
            os.fsync(descriptor)
        if overwrite:
            os.replace(temporary, path)
        else:
            with ignoring(FileExistsError):
                os.link(temporary, path)
    except OSError as error:
        error.filename = error.filename or str(path)
        raise
    finally:
        Path(temporary).unlink(missing_ok=True)


def write_text(path: Path, text: str, *, overwrite: bool = True) -> None:
    """Write a file that only this user can read, and create its folder if that is missing."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write(path, text.encode(), overwrite=overwrite)


def write_json(path: Path, value: object) -> None:
    write_text(path, json.dumps(value, indent=1) + "\n")
