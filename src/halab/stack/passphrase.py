"""Finds the passphrase that encrypts the secrets in a stack's Pulumi state."""

from __future__ import annotations

import getpass
import os
import secrets
import sys
from functools import cache
from pathlib import Path

from halab.errors import RefusedError
from halab.host.files import write_text


def obtain(state: Path, users_state_file: Path | None, *, keep: bool) -> str:
    """The passphrase from Pulumi's environment variables, if one of them is set. Raises RefusedError.

    Otherwise a state in the user's own backend (`users_state_file`) has the user's passphrase, which is asked for on a
    terminal. Any other has one that halab generates for this host, and stores in the folder `state` if `keep` is set.
    """
    given = os.environ.get("PULUMI_CONFIG_PASSPHRASE")
    if given is not None:
        return given
    if named_file := os.environ.get("PULUMI_CONFIG_PASSPHRASE_FILE"):
        return _read(Path(named_file))
    if users_state_file:
        return _ask(users_state_file)
    own_file = state / "passphrase"
    if not own_file.exists():
        generated = secrets.token_hex(24)
        if not keep:
            return generated
        write_text(own_file, generated + "\n", overwrite=False)  # Another process may have been faster.
    return _read(own_file)


def _read(file: Path) -> str:
    try:
        return file.read_text().strip()
    except OSError as error:
        raise RefusedError(f"PULUMI_CONFIG_PASSPHRASE_FILE: {file}: {error.strerror}") from None


@cache
def _ask(state_file: Path) -> str:
    if not (sys.stdin and sys.stdin.isatty()):
        raise RefusedError(f"PULUMI_CONFIG_PASSPHRASE: not set: the passphrase of {state_file} is needed")
    return getpass.getpass(f"Pulumi's passphrase for the stack {state_file.stem}: ")
