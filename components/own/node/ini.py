"""Options in the files that have [sections]: those of oslo.config, Swift, MariaDB and Ceph."""

from __future__ import annotations

import re
from typing import Any

from .lines import Lines, quoted, replace, switch, texts, within
from .list_options import MARIADB_JOINED, OSLO_BRACKETED, OSLO_JOINED

#: The groups that MariaDB's server reads. halab writes them all as the first.
SERVER_GROUPS = ("mariadbd", "mariadb", "mysqld", "galera", "server")
PROVIDER = "wsrep_provider_options"


def _put(lines: Lines, section: str, pattern: str, new: Lines) -> Lines:
    return within(lines, f"[{section}]", r"\[", lambda inside: replace(inside, pattern, new))


def _assign(lines: Lines, section: str, option: str, values: list[str]) -> Lines:
    return _put(lines, section, rf"{re.escape(option)} *=", [f"{option} = {text}" for text in values])


def oslo(lines: Lines, section: str, option: str, value: Any) -> Lines:
    values = texts(value)
    if values and isinstance(value, list):
        if option in OSLO_BRACKETED:
            values = [f"[{','.join(values)}]"]
        elif option in OSLO_JOINED:
            values = [",".join(values)]
    return _assign(lines, section, option, values)


def swift(lines: Lines, section: str, option: str, value: Any) -> Lines:
    """Swift refuses an option that appears twice."""
    separator = " " if option == "pipeline" else ","
    values = texts(value)
    return _assign(lines, section, option, [separator.join(values)] if values else [])


def mariadb_name(option: str) -> str:
    return option.replace("-", "_").removeprefix("loose_")


def mariadb(lines: Lines, section: str, option: str, value: Any) -> Lines:
    name, values = mariadb_name(option), texts(value)
    if values and name == PROVIDER:
        present = [line.partition("=")[2].strip(' "') for line in lines if line.startswith(PROVIDER)]
        values = [";".join(f"{key}={item}" for key, item in provider_options([*present, *values]).items())]
    elif values and name in MARIADB_JOINED:
        values = [",".join(values)]
    written = [quoted(text, '"') if re.search(r"""[#;\\"']""", text) else text for text in values]
    new = [option] if value is None else [f"{option} = {text}" for text in written]
    pattern = rf"(loose_)?{re.escape(name).replace('_', '[_-]')} *(=|$)"
    return _put(lines, SERVER_GROUPS[0] if section in SERVER_GROUPS else section, pattern, new)


def provider_options(values: list[str]) -> dict[str, str]:
    """Galera's own options, from texts like `a=1;b=2`. The last of a name counts."""
    pairs = (pair.partition("=") for pair in ";".join(values).split(";") if pair.strip())
    return {key.strip(): item.strip() for key, _, item in pairs}


def ceph_name(option: str) -> str:
    return re.sub("[ -]", "_", option)


def ceph_texts(option: str, value: Any) -> list[str]:
    """Ceph's switches take only true and false. Its modes, such as the autoscaler's, take only on and off."""
    state = switch(value)
    if state is None:
        return texts(value)
    if ceph_name(option).endswith("_mode"):
        return ["on" if state else "off"]
    return texts(state)


def ceph(lines: Lines, section: str, option: str, value: Any) -> Lines:
    values = [re.sub(r"([#;\\])", r"\\\1", text) for text in ceph_texts(option, value)]
    return _assign(lines, section, ceph_name(option), values)
