"""What the environment sets for halab, each value with a rule; a line per mistake, as a stack file's are told."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.components.variant.keys import DOMAIN_TYPES
from halab.components.variant.problems import Problem, shown

#: What a path may have in it: it goes into URIs, sockets' names and the configuration of libvirt's and fencing daemons.
_PATH = re.compile(r"[A-Za-z0-9/._@+~,=:-]+")
_MIRROR = re.compile(r"(https?|file|copy)://?[A-Za-z0-9/._@+~,=:%\[\]-]+")
_PATHS = ("HALAB_STATE", "HALAB_CACHE", "HALAB_PROJECT", "PULUMI_HOME", "PULUMI_CONFIG_PASSPHRASE_FILE")
_FORMS = {
    "HALAB_MIRROR": (_MIRROR, "the address of a Debian mirror is needed: http://…, file:/…"),
    "HALAB_SNAPSHOT_LIMIT": (re.compile(r"[0-9]{1,9}"), "a whole number of GiB is needed; 0 disables golden clouds"),
    "HALAB_DOMAIN_TYPE": (re.compile("|".join(DOMAIN_TYPES)), f"one of {', '.join(DOMAIN_TYPES)} is needed"),
}


def paths(environ: Mapping[str, str]) -> dict[str, str]:
    """The paths among the settings, absolute: what halab starts runs in other folders, and neither a unit file nor
    quotes expand a ~. One of an unknown user's stays, to be refused."""
    expanded = {name: os.path.expanduser(environ[name]) for name in _PATHS if environ.get(name)}
    return {name: str(Path(path).absolute()) for name, path in expanded.items() if not path.startswith("~")}


def problems(environ: Mapping[str, str]) -> list[str]:
    """Every mistake among the settings: variable, value, rule, what would be right. Empty values are none."""
    return [str(problem) for problem in _problems({key: value for key, value in environ.items() if value})]


def _problems(given: Mapping[str, str]) -> Iterator[Problem]:
    for name in ("HALAB_STATE", "HALAB_CACHE"):
        if name in given:
            rule = _folder(given[name]) or (_state(Path(given[name]).absolute()) if name == "HALAB_STATE" else "")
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
    there = next(one for one in (path, *path.parents) if os.path.lexists(one))
    if not there.is_dir():
        return (
            f"a folder is needed; {there} is not a folder"
            if there != path
            else "a folder is needed; this is not a folder"
        )
    if not os.access(there, os.W_OK | os.X_OK, effective_ids=True):
        return f"a folder that this user may write in is needed; {there} is not"
    return ""


def _state(path: Path) -> str:
    """Whether there is a stack name short enough for it."""
    try:
        Paths.of("a", path)
    except HypervisorError as error:
        return str(error)
    return ""


def _passphrase(path: Path) -> str:
    """Without reading it: a pipe can be read once."""
    try:
        empty = path.is_file() and path.stat().st_size == 0
        if path.is_dir() or not path.exists() or not os.access(path, os.R_OK, effective_ids=True):
            return "a file that exists and can be read is needed"
    except OSError as error:
        return f"a file that can be read is needed: {error.strerror}"
    return "a file with a passphrase in it is needed; this one is empty" if empty else ""
