"""The errors that halab raises, and the exit code of each."""

from __future__ import annotations

import errno
import os

DONE, FAILED, REFUSED = 0, 1, 2
EXHAUSTED = "out of threads or memory: raise the limits (ulimit -u and -v, a unit's TasksMax), then run it again"


class HalabError(Exception):
    """Something failed; the message names what was awaited, what was seen, where the log is and what to run next."""

    code = FAILED


class RefusedError(HalabError):
    """Bad input or a missing requirement: nothing was created. A message of several lines names several problems."""

    code = REFUSED


class NoRoomError(RefusedError):
    """The host lacks the memory or the disk for a cloud, and nothing else stands against it."""


class FixableError(RefusedError):
    """A refusal that keeps its `problem` and its `fix` apart, for a table that has a column for each."""

    def __init__(self, problem: str, fix: str) -> None:
        super().__init__(f"{problem}: {fix}")
        self.problem = problem
        self.fix = fix


class NewerError(FixableError):
    """A newer halab wrote the file, in a format that this version must neither interpret nor replace."""

    def __init__(self, file: object, version: object, known: int) -> None:
        super().__init__(f"{file}: made by a newer halab (version {version}, this one reads {known})", "use that halab")


def again(cause: OSError | str) -> str:
    """Advice after a temporary failure. `cause` is a text only if it is from a program that gives no errno."""
    if _is_out_of_space(cause):
        return "make room (df -h), then run the command again"
    return "run the command again"


def _is_out_of_space(cause: OSError | str) -> bool:
    if isinstance(cause, OSError):
        return cause.errno == errno.ENOSPC
    return os.strerror(errno.ENOSPC) in cause


def is_exhausted(error: BaseException | None) -> bool:
    """Whether the system has refused a thread, a process or memory."""
    # Python refuses a thread with a plain RuntimeError, which only its text tells from others.
    return isinstance(error, MemoryError | BlockingIOError) or str(error) == "can't start new thread"


def of_host(error: Exception) -> HalabError | None:
    """The error as a HalabError, if the host's limits, disks or permissions caused it."""
    if is_exhausted(error):
        return HalabError(EXHAUSTED)
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS):
        return HalabError(f"{error.filename or 'a file'}: {error.strerror}: make room (df -h), then run it again")
    if isinstance(error, PermissionError) and error.filename:
        return RefusedError(
            f"{error.filename}: {error.strerror}: run it as the file's owner, or in a folder of your own"
        )
    return None
