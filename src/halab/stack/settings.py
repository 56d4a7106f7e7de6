"""Checks halab's environment variables. Each mistake gets a line, like those in a stack file."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.components.variant.keys import DOMAIN_TYPES
from halab.components.variant.problems import Problem, shown

#: A path may have only these characters, because it goes into URIs, sockets' names and the daemons' configuration.
_PATH = re.compile(r"[A-Za-z0-9/._@+~,=:-]+")
_MIRROR = re.compile(r"(https?|file|copy)://?[A-Za-z0-9/._@+~,=:%\[\]-]+")
_PATHS = ("HALAB_STATE", "HALAB_CACHE", "HALAB_PROJECT", "PULUMI_HOME", "PULUMI_CONFIG_PASSPHRASE_FILE")
_FORMS = {
    "HALAB_MIRROR": (_MIRROR, "the address of a Debian mirror is needed: http://…, file:/…"),
    "HALAB_SNAPSHOT_LIMIT": (re.compile(r"[0-9]{1,9}"), "a whole number of GiB is needed; 0 disables golden snapshots"),
    "HALAB_DOMAIN_TYPE": (re.compile("|".join(DOMAIN_TYPES)), f"one of {', '.join(DOMAIN_TYPES)} is needed"),
}


def paths(environ: Mapping[str, str]) -> dict[str, str]:
    """The variables that hold paths, with their values made absolute.

    The programs that halab starts run in other folders, and do not expand ~. A path in the home of an unknown user is
    left out, so that `problems` reports it.
    """
    expanded = {name: os.path.expanduser(environ[name]) for name in _PATHS if environ.get(name)}
    return {name: str(Path(path).absolute()) for name, path in expanded.items() if not path.startswith("~")}


def problems(environ: Mapping[str, str]) -> list[str]:
    """A line for each variable whose value breaks a rule. An empty value counts as unset."""
    return [str(problem) for problem in _problems({key: value for key, value in environ.items() if value})]


def _problems(given: Mapping[str, str]) -> Iterator[Problem]:
    for name in ("HALAB_STATE", "HALAB_CACHE"):
        if name in given:
            rule = _folder(given[name])
            if not rule and name == "HALAB_STATE":
                rule = _state(Path(given[name]).absolute())
            if rule:
                yield Problem((name,), shown(given[name], 200), rule)
    project = given.get("HALAB_PROJECT")
    if project and not (Path(project) / "stacks").is_dir():
        rule = "a folder that contains stacks/ is needed; unset it to use this checkout"
        yield Problem(("HALAB_PROJECT",), shown(project, 200), rule)
    for name, (form, rule) in _FORMS.items():
        if name in given and form.fullmatch(given[name]) is None:
            yield Problem((name,), shown(given[name], 200), rule)
    named = given.get("PULUMI_CONFIG_PASSPHRASE_FILE")
    if named and "PULUMI_CONFIG_PASSPHRASE" not in given and (rule := _passphrase(Path(named))):
        yield Problem(("PULUMI_CONFIG_PASSPHRASE_FILE",), shown(named, 200), rule)


def _folder(value: str) -> str:
    if value.startswith("~"):
        return "the home of a user of this host is needed after ~"
    if _PATH.fullmatch(value) is None:
        return "a path of letters, digits and / . _ - + @ ~ , = : is needed"
    path = Path(value).absolute()
    existing = next(folder for folder in (path, *path.parents) if os.path.lexists(folder))
    if not existing.is_dir():
        return (
            f"a folder is needed; {existing} is not a folder"
            if existing != path
            else "a folder is needed; this is not a folder"
        )
    if not os.access(existing, os.W_OK | os.X_OK, effective_ids=True):
        return f"a folder that this user may write in is needed; {existing} is not"
    return ""


def _state(path: Path) -> str:
    """Why this cannot be the state folder even for a stack with the shortest name, or ""."""
    try:
        Paths.of("a", path)
    except HypervisorError as error:
        return str(error)
    return ""


def _passphrase(path: Path) -> str:
    """What is wrong with the passphrase file, or "". It is not read, because it may be a pipe."""
    try:
        empty = path.is_file() and path.stat().st_size == 0
        if path.is_dir() or not path.exists() or not os.access(path, os.R_OK, effective_ids=True):
            return "a file that exists and can be read is needed"
    except OSError as error:
        return f"a file that can be read is needed: {error.strerror}"
    return "a file with a passphrase in it is needed; this one is empty" if empty else ""
