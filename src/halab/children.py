"""Programs that halab starts: what they have of its caller's environment, and how both end early.

Every program is started here, or with `environment()`: what it says is English, whatever the caller's language, and the
Pythons among them find their own modules. SIGTERM is to halab what Ctrl-C is.
"""

from __future__ import annotations

import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

from halab.project import MODULES

NOT_FOUND = 127
"""The exit code of a program that is not installed, as shells have it."""

#: What changes a program's words, its modules or its files. gettext heeds LANGUAGE even beside C.UTF-8.
_CALLERS = re.compile(
    r"LANG|LANGUAGE|LC_.*|PYTHON.*|GIT_(DIR|WORK_TREE|INDEX_FILE)|BASH_ENV|ENV|CDPATH|POSIXLY_CORRECT"
)
_SBIN = ("/usr/local/sbin", "/usr/sbin", "/sbin")
_GRACE = 30

_running: list[subprocess.Popen[str]] = []


def environment(**more: str) -> dict[str, str]:
    """For a program whose words are read, or that reads them itself; and `more`."""
    kept = {name: value for name, value in os.environ.items() if _CALLERS.fullmatch(name) is None}
    return {**kept, "PATH": search(), "LC_ALL": "C.UTF-8", **more}


def search() -> str:
    """PATH, and the folders of the programs that only root needs: not all callers have them."""
    given = os.environ.get("PATH") or os.defpath
    return os.pathsep.join([given, *(folder for folder in _SBIN if folder not in given.split(os.pathsep))])


def daemons() -> dict[str, str]:
    """All that a daemon has of its caller, whom it outlives: CI services end every process that has a job's cookie."""
    return {"PATH": search(), "LC_ALL": "C.UTF-8"}


def apart(what: str) -> list[str]:
    """What to put before a daemon's command so that it outlives the unit, timer or session that it is started from.

    systemd ends all in their control group. Who is not root has no group of a longer life to give.
    """
    if os.geteuid() != 0 or not Path("/run/systemd/system").is_dir() or shutil.which("systemd-run") is None:
        return []
    # what a stack runs has one limit, its host
    options = ["--scope", "--quiet", "--collect", "--property=TasksMax=infinity", f"--description=halab: {what}"]
    return ["systemd-run", *options, "--"]


def modules() -> dict[str, str]:
    """More for a Python that needs halab's modules."""
    found = {"PYTHONPATH": os.pathsep.join(map(str, MODULES)), "PYTHONSAFEPATH": "1"}
    return {**found, "PYTHONPYCACHEPREFIX": sys.pycache_prefix} if sys.pycache_prefix else found


def ask(command: Sequence[str | Path], **options: Any) -> subprocess.CompletedProcess[str]:
    """What a program says, and its exit code: NOT_FOUND where it is not installed. Its standard input is empty.

    `options` are subprocess.run's, `timeout` among them, which raises TimeoutExpired.
    """
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    chosen = {**pipes, "env": environment(), "errors": "replace", **options}
    try:
        return subprocess.run(command, text=True, check=False, **chosen)
    except FileNotFoundError:
        missing = f"{command[0]} is not installed; run ./halab doctor"
        return subprocess.CompletedProcess(command, NOT_FOUND, "", missing)


def git(project: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """What git says of a checkout, whoever owns it."""
    return ask(["git", "-c", "safe.directory=*", "-C", project, *arguments])


def start(command: Sequence[str | Path], **options: Any) -> subprocess.Popen[Any]:
    """As subprocess.Popen, with `environment()` where `options` have no other. Raises OSError."""
    return subprocess.Popen(command, **{"env": environment(), **options})


def run(command: Sequence[str], *, input: str | None = None, **options: Any) -> subprocess.CompletedProcess[str]:
    """As subprocess.run with text, but one that is interrupted is waited for, since it first ends what it has begun.

    A terminal's Ctrl-C reaches it too; a SIGTERM is passed on. Without `input` its standard input is empty.
    """
    begun = start(command, stdin=subprocess.DEVNULL if input is None else subprocess.PIPE, text=True, **options)
    with attended(begun):
        stdout, stderr = begun.communicate(input)
    return subprocess.CompletedProcess(command, begun.returncode, stdout, stderr)


@contextmanager
def attended(begun: subprocess.Popen[str]) -> Iterator[None]:
    """Within, and until it has ended, a SIGTERM to halab is passed on to `begun`."""
    _running.append(begun)
    try:
        yield
    finally:
        if begun.poll() is None:
            begun.communicate()
        _running.remove(begun)


def pass_on(number: signal.Signals) -> None:
    """Send a signal to all that run."""
    for begun in _running:
        begun.send_signal(number)


def terminable() -> None:
    """From now on SIGTERM does what Ctrl-C does, also where SIGINT is ignored, as it is in a shell's background.

    After the second, halab has _GRACE seconds to end by itself.
    """
    received = itertools.count(1)

    def terminate(number: int, frame: FrameType | None) -> None:
        if next(received) == 2:
            signal.alarm(_GRACE)
        pass_on(signal.SIGTERM)
        interrupt = signal.getsignal(signal.SIGINT)
        if not callable(interrupt):
            raise KeyboardInterrupt
        interrupt(signal.SIGINT, frame)

    signal.signal(signal.SIGTERM, terminate)


@contextmanager
def handling(handler: Callable[[int, FrameType | None], object], *numbers: signal.Signals) -> Iterator[None]:
    """Within the block, `handler` gets these signals. Only the main thread has signals; elsewhere this does nothing."""
    main = threading.current_thread() is threading.main_thread()
    before = {number: signal.signal(number, handler) for number in numbers if main}
    try:
        yield
    finally:
        for number, previous in before.items():
            signal.signal(number, previous)
