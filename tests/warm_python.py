"""Runs a script in a fork of a Python that has imported halab's libraries, which takes longer than most tests' scripts.

This module imports nothing of halab's, because a program may be another checkout's.
"""

from __future__ import annotations

import multiprocessing.connection
import os
import runpy
import sys
import threading
from collections.abc import Mapping, Sequence
from multiprocessing.connection import Connection
from pathlib import Path
from typing import IO

_FORKS = multiprocessing.get_context("forkserver")
_PULUMI = ("pulumi", "pulumi_command.local", "pulumi_command.remote", "pulumi_libvirt")
_OTHERS = ("asyncssh", "httpcore", "lxml.etree", "pycdlib", "pydantic.main", "pytest", "rich.console")
_FORKS.set_forkserver_preload([__name__, *_PULUMI, *_OTHERS])


class Fork:
    """`command` is a script and its arguments. It has what the engine uses of a subprocess.Popen."""

    def __init__(self, command: Sequence[str], folder: Path, environment: Mapping[str, str]) -> None:
        its_input, stdin = _FORKS.Pipe(duplex=False)
        stdout, its_output = _FORKS.Pipe(duplex=False)
        stderr, its_errors = _FORKS.Pipe(duplex=False)
        streams = (its_input, its_output, its_errors)
        self._process = _FORKS.Process(target=_run, args=(command, folder, dict(environment), streams))
        self._process.start()
        for stream in streams:
            stream.close()
        self.stdin, self.stdout, self.stderr = _file(stdin, "w"), _file(stdout, "r"), _file(stderr, "r")
        # The exit code can be read only once, and several threads ask for it.
        self._reading = threading.Lock()

    def poll(self) -> int | None:
        with self._reading:
            return self._process.exitcode

    def wait(self) -> int:
        while (code := self.poll()) is None:
            multiprocessing.connection.wait([self._process.sentinel], timeout=1)
        return code

    def kill(self) -> None:
        self._process.kill()


def _file(end: Connection, mode: str) -> IO[str]:
    with end:
        return open(os.dup(end.fileno()), mode, errors="replace")


def _run(command: Sequence[str], folder: Path, environment: dict[str, str], streams: tuple[Connection, ...]) -> None:
    os.setsid()
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    for number, stream in enumerate(streams):
        os.dup2(stream.fileno(), number)
    sys.stdin = os.fdopen(0, closefd=False)
    sys.stdout.reconfigure(line_buffering=True)
    sys.argv = list(command)
    runpy.run_path(command[0], run_name="__main__")
