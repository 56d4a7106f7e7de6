"""`idmap.py FOLDER WHERE FIRST` mounts FOLDER read-only at WHERE, with its user and group ids shifted by FIRST.

Debian 12's mount(8) cannot do that, so this calls mount_setattr(2). It runs before each start of a container, without
halab's modules.
"""

import ctypes
import os
import struct
import sys

_OPEN_TREE, _MOVE_MOUNT, _MOUNT_SETATTR = 428, 429, 442
_AT_FDCWD, _AT_EMPTY_PATH, _TREE_CLONE, _FROM_EMPTY_PATH = -100, 0x1000, 1, 4
_READ_ONLY, _IDMAP, _NEW_USER = 1, 0x100000, 0x10000000
_LIBC = ctypes.CDLL(None, use_errno=True)


def _call(*arguments: int | bytes) -> int:
    result = int(_LIBC.syscall(*(ctypes.c_long(value) if isinstance(value, int) else value for value in arguments)))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _namespace(first: int) -> int:
    """Return a descriptor of a new user namespace that maps the id 0 to `first`. A child process creates it."""
    (made, tell), (wait, alive) = os.pipe(), os.pipe()
    if (child := os.fork()) == 0:
        os.close(alive)
        _LIBC.unshare(_NEW_USER)
        os.write(tell, b".")
        os.read(wait, 1)
        os._exit(0)
    os.read(made, 1)
    for name in ("uid_map", "gid_map"):
        with open(f"/proc/{child}/{name}", "w") as file:
            file.write(f"0 {first} 65536")
    found = os.open(f"/proc/{child}/ns/user", os.O_RDONLY)
    os.close(alive)
    os.waitpid(child, 0)
    return found


def mount(folder: str, where: str, first: int) -> None:
    attributes = struct.pack("4Q", _READ_ONLY | _IDMAP, 0, 0, _namespace(first))
    tree = _call(_OPEN_TREE, _AT_FDCWD, os.fsencode(folder), _TREE_CLONE)
    _call(_MOUNT_SETATTR, tree, b"", _AT_EMPTY_PATH, attributes, len(attributes))
    _call(_MOVE_MOUNT, tree, b"", _AT_FDCWD, os.fsencode(where), _FROM_EMPTY_PATH)


if __name__ == "__main__":
    try:
        mount(sys.argv[1], sys.argv[2], int(sys.argv[3]))
    except OSError as error:
        sys.exit(f"{sys.argv[1]} cannot be mounted with other user ids: {error.strerror}")
