"""Runs an action of host.sh as root on a lab host: directly on this machine, and elsewhere by SSH."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Self

from halab import children, tools
from halab.components.variant.hosts import is_remote
from halab.embedded.providers.libvirt.ssh import SSH, login
from halab.errors import HalabError
from halab.host.equipment import own_tools

_SCRIPT = Path(__file__).with_name("host.sh")
_AS_ROOT = 'if [ "$(id -u)" = 0 ]; then exec {program}; else exec sudo -n {program}; fi'
_TIMEOUT = 120.0
#: The exit status of ssh when it fails itself.
_SSH_FAILED = 255
#: The exit status of host.sh when a bridge is missing.
_NO_BRIDGE = 69


class HostError(HalabError):
    """A command on a lab host has failed. `reason` is the message without the host's name."""

    def __init__(self, reason: str, host: str = "") -> None:
        super().__init__(f"host {host}: {reason}" if host else reason)
        self.reason = reason

    def naming(self, host: str) -> Self:
        """The same error, with the host's name in its message."""
        return type(self)(self.reason, host)


class UnreachableError(HostError):
    """No login to the host was possible. That says nothing about its nodes."""


class HostKeyError(UnreachableError):
    """ssh does not trust the key that the host has shown."""


class NoBridgeError(HostError):
    """A network of the stack does not run on the host."""


def _failure(status: int, last_error: str) -> HostError:
    if status == _NO_BRIDGE:
        return NoBridgeError(last_error)
    if status != _SSH_FAILED:
        return HostError(last_error)
    # ssh has one exit status for all its own failures.
    if "Host key verification failed" in last_error:
        return HostKeyError(last_error)
    return UnreachableError(last_error)


def _on_host(uri: str, line: str) -> list[str]:
    return [str(SSH), *login(uri), line] if is_remote(uri) else ["sh", "-c", line]


def root_command(uri: str, program: Iterable[str]) -> list[str]:
    """The command line, for this machine, that runs `program` as root on the host at `uri`."""
    return _on_host(uri, _AS_ROOT.format(program=shlex.join(program)))


def command(uri: str, line: str, stdin: str = "") -> str:
    """The output of a shell command. Raises HostError with the last line of its errors."""
    try:
        process = children.ask(_on_host(uri, line), stdin=None, input=stdin, timeout=_TIMEOUT)
    except subprocess.TimeoutExpired:
        raise UnreachableError(f"no answer within {_TIMEOUT:.0f} s") from None
    if process.returncode:
        last_error = (process.stderr.strip() or f"exit status {process.returncode}").splitlines()[-1]
        raise _failure(process.returncode, last_error)
    return process.stdout


def run(uri: str, action: str, **variables: object) -> str:
    """Run a function of host.sh as root on the host, and return its output. Raises HostError.

    The variables travel on stdin, so they may be secrets.
    """
    values = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
    return as_root(uri, f"{values}{_SCRIPT.read_text()}\n{action} </dev/null\n")


def as_root(uri: str, script: str) -> str:
    """Run a bash script as root on the host, and return its output. Raises HostError."""
    settings = "PATH=$PATH:/usr/sbin:/sbin\n" if is_remote(uri) else _own_tools()
    return command(uri, _AS_ROOT.format(program="bash -s"), settings + script)


def _own_tools() -> str:
    """The variables with which a script on this machine uses halab's tools. sudo passes none on."""
    own_tools.require()
    modules = tools.root() / tools.FENCE_MODULES
    return f"PATH={shlex.quote(children.search())}\nFENCE_MODULES={shlex.quote(str(modules))}\n"


def each[T, R](work: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """Call `work` on all items at once, in threads, so that the timeouts of absent hosts do not add up."""
    given = list(items)
    with ThreadPoolExecutor(len(given) or 1) as pool:
        return list(pool.map(work, given))
