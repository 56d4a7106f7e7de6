"""Child processes and threads: their environment, and how they end on a signal.

Every program gets `environment()`, so that its output is English and Python finds its own modules. halab treats SIGTERM
like Ctrl-C.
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
from concurrent.futures import Future
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

from halab import debug, tools
from halab.project import MODULES

NOT_FOUND = 127
"""The exit code of a program that is not installed, as shells have it."""

#: Variables that change a program's language, modules or files. gettext heeds LANGUAGE even beside C.UTF-8.
_CALLERS = re.compile(
    r"LANG|LANGUAGE|LC_.*|PYTHON.*|GIT_(DIR|WORK_TREE|INDEX_FILE)|BASH_ENV|ENV|CDPATH|POSIXLY_CORRECT"
)
_SBIN = ("/usr/local/sbin", "/usr/sbin", "/sbin")
_GRACE = 30

_running: list[subprocess.Popen[str]] = []
#: The network namespace in which halab has started. Its threads visit those of clouds.
_FIRST_NETWORK = os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def environment(**more: str) -> dict[str, str]:
    """The caller's environment without its language and Python settings, plus `more`."""
    kept = {name: value for name, value in os.environ.items() if _CALLERS.fullmatch(name) is None}
    return {**kept, "PATH": search(), "LC_ALL": "C.UTF-8", **more}


def search() -> str:
    """PATH with halab's own tools, and with the sbin folders, which not every caller has."""
    given = os.environ.get("PATH") or os.defpath
    folders = tools.around(os.pathsep.join([given, *_SBIN])).split(os.pathsep)
    return os.pathsep.join(dict.fromkeys(folders))


def which(program: str) -> str | None:
    """The path of the program that a child would run by this name."""
    return shutil.which(program, path=search())


def daemons() -> dict[str, str]:
    """A daemon's whole environment. CI services end every process that carries a job's variables."""
    return {"PATH": search(), "LC_ALL": "C.UTF-8"}


def detached(what: str) -> list[str]:
    """A prefix that moves a daemon out of its caller's systemd unit, so that it outlives it. Only root can do that."""
    if os.geteuid() != 0 or not Path("/run/systemd/system").is_dir() or shutil.which("systemd-run") is None:
        return []
    options = ["--scope", "--quiet", "--collect", "--property=TasksMax=infinity", f"--description=halab: {what}"]
    return ["systemd-run", *options, "--"]


def modules() -> dict[str, str]:
    """The variables for a Python that needs halab's modules."""
    found = {"PYTHONPATH": os.pathsep.join(map(str, MODULES)), "PYTHONSAFEPATH": "1"}
    return {**found, "PYTHONPYCACHEPREFIX": sys.pycache_prefix} if sys.pycache_prefix else found


def ask(command: Sequence[str | Path], **options: Any) -> subprocess.CompletedProcess[str]:
    """Run a program with empty stdin and capture its output. The exit code is NOT_FOUND if it is not installed.

    `options` are subprocess.run's; `timeout` raises TimeoutExpired.
    """
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    chosen = {**pipes, "env": environment(), "errors": "replace", **options}
    try:
        reply = subprocess.run(command, text=True, check=False, **chosen)
    except FileNotFoundError:
        debug.handled()
        missing = f"{command[0]} is not installed; run ./halab doctor"
        return subprocess.CompletedProcess(command, NOT_FOUND, "", missing)
    # The arguments stay out of the log, since they may hold a user's script.
    debug.log.debug("ran %s: exit code %d", command[0], reply.returncode, stacklevel=2)
    return reply


def git(project: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run git in a checkout, whoever owns it."""
    return ask(["git", "-c", "safe.directory=*", "-C", project, *arguments])


def start(command: Sequence[str | Path], **options: Any) -> subprocess.Popen[Any]:
    """As subprocess.Popen, with `environment()` where `options` have no other. Raises OSError."""
    debug.log.debug("starting %s", command[0], stacklevel=2)
    child = subprocess.Popen(command, **{"env": environment(), **options})
    if options.get("start_new_session") and (niceness := os.nice(0)) > 0:
        lower_priority(child, niceness)
    return child


def start_outside_clouds(command: Sequence[str | Path], **options: Any) -> subprocess.Popen[Any]:
    """As `start`, for a program that lasts as long as halab, and so must not keep a cloud's network namespace alive."""

    def start_there() -> subprocess.Popen[Any]:
        with debug.ignoring(OSError):  # Only root can have left it.
            os.setns(_FIRST_NETWORK, os.CLONE_NEWNET)
        return start(command, **options)

    return in_thread(start_there).result()


def lower_priority(leader: subprocess.Popen[Any], niceness: int) -> None:
    """For a child in a new session. The kernel may weigh sessions, and not processes (sched(7), autogroup)."""
    with debug.ignoring(OSError):
        os.setpriority(os.PRIO_PROCESS, leader.pid, niceness)
        Path(f"/proc/{leader.pid}/autogroup").write_text(str(niceness))


def run(command: Sequence[str], *, input: str | None = None, **options: Any) -> subprocess.CompletedProcess[str]:
    """Like subprocess.run with text, but after an interrupt it waits for the program to clean up."""
    begun = start(command, stdin=subprocess.DEVNULL if input is None else subprocess.PIPE, text=True, **options)
    with attended(begun):
        stdout, stderr = begun.communicate(input)
    return subprocess.CompletedProcess(command, begun.returncode, stdout, stderr)


@contextmanager
def attended(begun: subprocess.Popen[str]) -> Iterator[None]:
    """Pass SIGTERM on to `begun` within the block, and wait for it afterwards."""
    _running.append(begun)
    try:
        yield
    finally:
        if begun.poll() is None:
            begun.communicate()
        _running.remove(begun)


def pass_on(number: signal.Signals) -> None:
    """Send a signal to all attended programs."""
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


def in_thread[T](work: Callable[[], T]) -> Future[T]:
    """Run `work` in a daemon thread. Unlike an executor's thread, it does not delay Python's exit."""
    done: Future[T] = Future()
    done.set_running_or_notify_cancel()  # a caller that stops waiting cannot cancel it

    def begin() -> None:
        try:
            done.set_result(work())
        except Exception as error:
            done.set_exception(error)

    threading.Thread(target=begin, daemon=True).start()
    return done
