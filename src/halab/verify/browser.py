"""A headless Chromium, driven through a pipe with the DevTools protocol: JSON messages that end with a NUL."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any, Self

from halab import children, debug
from halab.errors import HalabError
from halab.host.waiting import wait_for

#: Chromium's path, or None if this host has none.
PROGRAM = next(filter(None, map(shutil.which, ("chromium", "chromium-headless-shell"))), None)
#: Seconds that the browser gets to exit.
_END = 30.0
#: It reads commands from descriptor 3 and answers on 4.
_START = 'in=$1 out=$2; shift 2; exec "$@" 3<&"$in" 4>&"$out"'


class BrowserError(HalabError):
    """A browser command failed, or the page is not in the expected state."""


class Browser:
    """One page, open for the length of a `with` block. Failed commands raise BrowserError."""

    def __init__(self, profile: Path, *options: str) -> None:
        """`profile` is the folder for the browser's data; `options` are further command-line arguments."""
        if PROGRAM is None:
            raise BrowserError("this host has no Chromium: ./halab test --yes installs it")
        command = [PROGRAM, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        command += ["--remote-debugging-pipe", f"--user-data-dir={profile}", *options]
        (theirs, to), (answers, theirs_too) = os.pipe(), os.pipe()
        self._process = children.start(
            ["bash", "-c", _START, "bash", str(theirs), str(theirs_too), *command],
            pass_fds=(theirs, theirs_too),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.close(theirs)
        os.close(theirs_too)
        self._to, self._answers = os.fdopen(to, "wb", buffering=0), os.fdopen(answers, "rb")
        self._asked = 0
        self._session: dict[str, str] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # Closing the pipe ends the browser, and any thread that still reads from it. Killing Debian's `chromium`,
        # a wrapper script, would leave the browser running.
        self._to.close()
        try:
            self._process.wait(_END)
        except subprocess.TimeoutExpired:
            debug.handled()
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        self._answers.close()

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        """Send a command and return its result, ignoring events."""
        if not self._session:
            page = self._tell("Target.createTarget", {"url": "about:blank"})["targetId"]
            attached = self._tell("Target.attachToTarget", {"targetId": page, "flatten": True})
            self._session = {"sessionId": attached["sessionId"]}
        return self._tell(method, parameters)

    def _tell(self, method: str, parameters: dict[str, Any]) -> dict[str, Any]:
        self._asked += 1
        message = {"id": self._asked, "method": method, "params": parameters, **self._session}
        self._to.write(json.dumps(message).encode() + b"\0")
        while True:
            answer = json.loads(self._read())
            if answer.get("id") == self._asked:
                if "error" in answer:
                    raise BrowserError(f"{method}: {answer['error']['message']}")
                result: dict[str, Any] = answer["result"]
                return result

    def _read(self) -> bytes:
        found = bytearray()
        while (byte := self._answers.read(1)) != b"\0":
            if not byte:
                raise BrowserError("the browser has exited")
            found += byte
        return bytes(found)

    def run(self, script: str) -> Any:
        """The value of an expression in the page, awaited. It may hold a secret: no error repeats it."""
        done = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
        if "exceptionDetails" in done:
            raise BrowserError(
                f"JavaScript error in the page: {done['exceptionDetails']['exception'].get('description', '')}"
            )
        return done["result"].get("value")

    def until(self, condition: str, limit: float = 120.0) -> None:
        """Wait up to `limit` seconds until a JavaScript expression is true, also across navigations."""
        if not wait_for(lambda: self._holds(condition), limit, 0.2, awaited="a state of the browser's page"):
            text = " ".join(str(self.run("document.body.innerText")).split())
            raise BrowserError(f"waited {limit:.0f} s for {condition}; the page says: {text[:300]}")

    def _holds(self, condition: str) -> bool:
        try:
            return bool(self.run(condition))
        except BrowserError:
            # Commands fail during a navigation.
            if self._process.poll() is not None:
                raise
            return False
