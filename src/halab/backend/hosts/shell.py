"""Runs an action of host.sh as root on a lab host: directly on this machine, and elsewhere by SSH."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from halab import children
from halab.components.variant.hosts import is_remote
from halab.embedded.providers.libvirt.ssh import SSH, login
from halab.errors import HalabError

_SCRIPT = Path(__file__).with_name("host.sh")
_AS_ROOT = 'if [ "$(id -u)" = 0 ]; then exec {program}; else exec sudo -n {program}; fi'
_TIMEOUT = 120.0


class UnreachableError(HalabError):
    """No login to the host was possible. That says nothing about its nodes."""


class NoBridgeError(HalabError):
    """A network of the stack does not run on the host."""


#: ssh exits with 255 when it fails itself, and host.sh with 69 when a bridge is missing.
_ERRORS: dict[int, type[HalabError]] = {255: UnreachableError, 69: NoBridgeError}


def _on_host(uri: str, line: str) -> list[str]:
    return [str(SSH), *login(uri), line] if is_remote(uri) else ["sh", "-c", line]


def root_command(uri: str, program: Iterable[str]) -> list[str]:
    """The command line, for this machine, that runs `program` as root on the host at `uri`."""
    return _on_host(uri, _AS_ROOT.format(program=shlex.join(program)))


def command(uri: str, line: str, stdin: str = "") -> str:
    """The output of a shell command. Raises HalabError with the last line of its errors."""
    try:
        process = children.ask(_on_host(uri, line), stdin=None, input=stdin, timeout=_TIMEOUT)
    except subprocess.TimeoutExpired:
        raise UnreachableError(f"no answer within {_TIMEOUT:.0f} s") from None
    if process.returncode:
        last_error = (process.stderr.strip() or f"exit status {process.returncode}").splitlines()[-1]
        raise _ERRORS.get(process.returncode, HalabError)(last_error)
    return process.stdout


def run(uri: str, action: str, **variables: object) -> str:
    """Run a function of host.sh as root on the host, and return its output. Raises HalabError.

    The variables travel on stdin, so they may be secrets.
    """
    values = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
    return as_root(uri, f"{values}{_SCRIPT.read_text()}\n{action} </dev/null\n")


def as_root(uri: str, script: str) -> str:
    """Run a bash script as root on the host, and return its output. Raises HalabError."""
    return command(uri, _AS_ROOT.format(program="bash -s"), f"PATH=$PATH:/usr/sbin:/sbin\n{script}")


def each[T, R](work: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """Call `work` on all items at once, in threads, so that the timeouts of absent hosts do not add up."""
    given = list(items)
    with ThreadPoolExecutor(len(given) or 1) as pool:
        return list(pool.map(work, given))
