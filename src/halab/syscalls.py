"""Linux's calls that a Python lacks if it was built against an old C library, as conda-forge's is.

Each raises OSError, as its namesake in `os` or `signal` does.
"""

import ctypes
import os

_LIBC = ctypes.CDLL(None, use_errno=True)
#: The numbers of x86-64.
_MEMFD_CREATE, _COPY_FILE_RANGE, _PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 319, 326, 424, 434
_MFD_CLOEXEC = 1


def memfd_create(name: str) -> int:
    """The descriptor of a new file that is on no disk. Children do not inherit it."""
    return _call(_MEMFD_CREATE, name.encode(), _MFD_CLOEXEC)


def copy_file_range(source: int, target: int, count: int, offset: int) -> int:
    """Copy at most `count` bytes at `offset` to the same offset of `target`, and return how many."""
    source_offset, target_offset = ctypes.c_int64(offset), ctypes.c_int64(offset)
    return _call(_COPY_FILE_RANGE, source, ctypes.byref(source_offset), target, ctypes.byref(target_offset), count, 0)


def pidfd_open(pid: int) -> int:
    return _call(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, signal: int) -> None:
    _call(_PIDFD_SEND_SIGNAL, pidfd, signal, None, 0)


def _call(number: int, *arguments: object) -> int:
    words = (ctypes.c_long(value) if isinstance(value, int) else value for value in (number, *arguments))
    result = int(_LIBC.syscall(*words))
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
