"""Reads and sets a lab host's power through its BMC."""

from __future__ import annotations

import subprocess

from halab import children, syscalls
from halab.components.model.bmc import password as read_password
from halab.components.variant import Bmc
from halab.errors import HalabError

_TIMEOUT = 60.0


def power(bmc: Bmc, action: str) -> str:
    """Run `ipmitool chassis power ACTION`, and return the last word of its answer, such as "off". Raises HalabError."""
    try:
        password = read_password(bmc)
    except ValueError as error:
        raise HalabError(f"{bmc.password_file}: {error}") from None
    login = ["-I", "lanplus", "-H", bmc.address, "-p", str(bmc.port), "-U", bmc.user]
    with open(syscalls.memfd_create("password"), "w") as file:
        print(password, file=file, flush=True)
        words = ["ipmitool", *login, "-f", f"/proc/self/fd/{file.fileno()}", "chassis", "power", action]
        try:
            reply = children.ask(words, pass_fds=[file.fileno()], timeout=_TIMEOUT)
        except subprocess.TimeoutExpired:
            raise HalabError(f"no answer within {_TIMEOUT:.0f} s") from None
    if reply.returncode or not reply.stdout.strip():
        raise HalabError((reply.stderr.strip() or "no answer").splitlines()[-1])
    return reply.stdout.split()[-1]
