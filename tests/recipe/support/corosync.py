"""Has corosync check a generated configuration."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

COROSYNC = shutil.which("corosync", path=f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin")
needs_corosync = pytest.mark.skipif(COROSYNC is None, reason="corosync is absent: install the package corosync")


def checked(config: str, tmp_path: Path) -> subprocess.CompletedProcess[str]:
    """`corosync -t` on it as its first member, with a key of the size that the stack's has.

    corosync must find one of the ring's addresses on its own host: a network namespace has it.
    """
    file, key = tmp_path / "corosync.conf", tmp_path / "authkey"
    file.write_text(config.replace("totem {\n", f"totem {{\n    keyfile: {key}\n"))
    key.write_bytes(bytes(256))
    address = re.search(r"ring0_addr: (\S+)", config)
    assert address
    script = 'ip link set lo up && ip address add "$1" dev lo && exec "$2" -t -c "$3"'
    command = ["unshare", "--map-root-user", "--net", "sh", "-euc", script, "sh", address[1], str(COROSYNC), str(file)]
    return subprocess.run(command, capture_output=True, text=True, check=False)
