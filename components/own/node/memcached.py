"""Options in memcached.conf, which Debian's wrapper joins into a command line."""

from __future__ import annotations

import re
from typing import Any

from .lines import Lines, arguments, replace

#: The long names of the options that halab writes.
_LETTERS = {
    "memory-limit": "m",
    "port": "p",
    "udp-port": "U",
    "user": "u",
    "listen": "l",
    "conn-limit": "c",
    "pidfile": "P",
}


def flag(option: str) -> str:
    """`-m` for m, -m, memory_limit and --memory-limit."""
    name = option.lstrip("-")
    if name != "napi_ids":
        name = name.replace("_", "-")
    name = _LETTERS.get(name, name)
    return f"-{name}" if re.fullmatch(r".|v+", name) else f"--{name}"


def merge(lines: Lines, section: str, option: str, value: Any) -> Lines:
    name, values = flag(option), arguments(value)
    new = [f"{name} {','.join(values)}".rstrip()] if values else []
    return replace(lines, rf"{re.escape(name)}( |$)", new)
