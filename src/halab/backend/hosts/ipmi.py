"""A lab host's power, through its BMC."""

from __future__ import annotations

import os
import subprocess

from halab import children
from halab.components.model.bmc import password as read_password
from halab.components.variant import Bmc
from halab.errors import HalabError

_TIMEOUT = 60.0


def power(bmc: Bmc, action: str) -> str:
    """`action`: status or on. Returns the last word of the answer, such as "off". Raises HalabError."""
    try:
        password = read_password(bmc)
    except ValueError as error:
        raise HalabError(f"{bmc.password_file}: {error}") from None
    login = ["-I", "lanplus", "-H", bmc.address, "-p", str(bmc.port), "-U", bmc.user]
    with open(os.memfd_create("password"), "w") as file:
        print(password, file=file, flush=True)
        words = ["ipmitool", *login, "-f", f"/proc/self/fd/{file.fileno()}", "chassis", "power", action]
        try:
            done = children.ask(words, pass_fds=[file.fileno()], timeout=_TIMEOUT)
        except subprocess.TimeoutExpired:
            raise HalabError(f"no answer within {_TIMEOUT:.0f} s") from None
    if done.returncode or not done.stdout.strip():
        raise HalabError((done.stderr.strip() or "no answer").splitlines()[-1])
    return done.stdout.split()[-1]
