"""Merges the user's options into a generated file. Nodes do this after they have filled in halab's secrets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from . import corosync, haproxy, ini, keepalived, memcached
from .lines import Lines, quoted, replace
from .lines import texts as texts


def merge(syntax: str, text: str, options: Iterable[Sequence[Any]]) -> str:
    """`options`: the key in the stack file, section, option and value of each."""
    lines = text.splitlines()
    if syntax == "haproxy":
        lines = haproxy.merge(lines, [haproxy.Edit.of(*option[1:]) for option in options])
    else:
        for _, section, option, value in options:
            lines = _SYNTAXES[syntax](lines, section, option, value)
    return "".join(f"{line}\n" for line in lines)


def _rabbitmq(lines: Lines, section: str, option: str, value: Any) -> Lines:
    values = [quoted(text, "'") if "#" in text else text for text in texts(value)]
    return replace(lines, rf"{re.escape(option)} *=", [f"{option} = {text}" for text in values])


def _python(lines: Lines, section: str, option: str, value: Any) -> Lines:
    if option == "HORIZON_CONFIG":
        return [*lines, f"{option}.update({value or {}!r})"]
    return replace(lines, f"{option} =", [f"{option} = {value!r}"])


def _overrides(lines: Lines, section: str, option: str, value: Any) -> Lines:
    """oslo.config prefers these variables to its files, so the user's option has to remove its variable."""
    return replace(lines, re.escape(f"OS_{section}__{option}=".upper()), [])


_SYNTAXES: Mapping[str, Callable[[Lines, str, str, Any], Lines]] = {
    "oslo": ini.oslo,
    "swift": ini.swift,
    "mariadb": ini.mariadb,
    "ceph": ini.ceph,
    "rabbitmq": _rabbitmq,
    "corosync": corosync.merge,
    "keepalived": keepalived.merge,
    "memcached": memcached.merge,
    "python": _python,
    "overrides": _overrides,
}
