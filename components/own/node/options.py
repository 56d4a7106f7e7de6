"""Asks the node's packages whether they know the user's options."""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import Any

from . import pythons
from .disk import DEBIAN, ROOT, ChangeError, Changes
from .ini import SERVER_GROUPS, ceph_name, ceph_texts
from .list_options import OSLO_BRACKETED, OSLO_JOINED
from .memcached import flag
from .merge import merge
from .pythons import Python
from .wheels import folders

#: Members that differ in these cannot talk to each other, and would be fenced.
_RING = re.compile(r"settings\.corosync\.totem\..*(crypto_.*|transport|cluster_name|secauth|key|keyfile|mcastport)")
#: By syntax: the programs that do not start with an unknown option.
_STRICT = {"rabbitmq": "RabbitMQ", "memcached": "memcached"}


def given(changes: Changes) -> dict[str, Any]:
    """Each setting's value by its key."""
    return {key: value for entry in changes["settings"].values() for key, _, _, value in entry["options"]}


def differing(old: Changes, new: Changes) -> list[str]:
    """The keys of the stack file in which the two differ."""
    before, after = ({**given(changes), **changes["bundles"]} for changes in (old, new))
    return sorted(key for key in {*before, *after} if repr(before.get(key)) != repr(after.get(key)))


def check(old: Changes, new: Changes, *, running: bool) -> Iterator[str]:
    """Yields a warning for each changed option that no package knows. Raises ChangeError for a fatal option."""
    changed = differing(old, new)
    for key in filter(_RING.fullmatch, changed if running else ()):
        raise ChangeError(f"{key}: a running ring cannot change this node by node; take the stack down, then up")
    # A package that is not installed yet may bring the option.
    certain = not (running and any(key.endswith((".packages", ".files")) for key in changed))
    doubts: dict[str, list[str]] = {}
    for entry in new["settings"].values():
        options = [option for option in entry["options"] if option[0] in changed]
        python = pythons.running(new, entry["project"])
        code = tuple(folders(new, python).values())
        if entry["syntax"] == "mariadb" and options and certain:
            _check_mariadb(entry["options"])
        for key, section, option, value in options:
            if entry["syntax"] == "mariadb" and section not in SERVER_GROUPS:
                continue
            name = _name(entry["syntax"], section, option)
            if entry["syntax"] == "oslo":
                _check_list(key, name, value, _oslo_kinds(entry["project"], code, python))
            if entry["syntax"] == "ceph":
                _check_ceph(key, name, value)
            if known := _known(entry["syntax"], entry["project"], code, python):
                found = any(fnmatchcase(name, other) if "*" in other else name == other for other in known)
                doubts.setdefault(key, []).append("" if found else _unknown(key, entry["project"], name, known))
                if (program := _STRICT.get(entry["syntax"])) and certain and not found:
                    raise ChangeError(f"{doubts[key][0]} {program} would not start, so nothing was changed")
    yield from (lines[0] for lines in doubts.values() if all(lines))


def _name(syntax: str, section: str, option: str) -> str:
    """The option as `_known` lists it."""
    if syntax == "oslo":
        return f"{section}.{option}"
    spell = {"mariadb": _mariadb_name, "ceph": ceph_name, "memcached": flag}.get(syntax)
    return spell(option) if spell else option


def _check_list(key: str, name: str, value: Any, kinds: dict[str, str]) -> None:
    """The host cannot judge a list for an option of the user's own code or packages."""
    option = name.partition(".")[2]
    if not isinstance(value, list) or len(value) < 2 or option in OSLO_JOINED | OSLO_BRACKETED:
        return
    if kinds.get(name, kinds.get(f"*.{option}", "repeated")) != "repeated":
        raise ChangeError(f"{key}: a list: only its last line would count; write the value as one text")


def _check_ceph(key: str, name: str, value: Any) -> None:
    """Ceph's daemons ignore a value that they cannot read in a file. On a command line it is an error."""
    for text in ceph_texts(name, value):
        if "parse error" in _run("ceph-conf", "-c", "/dev/null", f"--{name}={text}", "--dump-all").stderr:
            raise ChangeError(f"{key}: {text!r}: Ceph cannot read this value and would ignore it; nothing was changed")


def _unknown(key: str, project: str, name: str, known: list[str]) -> str:
    elsewhere = [other for other in known if other.partition(".")[2] == name.partition(".")[2] != ""]
    (near,) = get_close_matches(name, elsewhere or known, 1, 0)
    return f"{key}: {project} does not know this option; did you mean {near}?"


def _run(*command: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, env={**os.environ, **variables}, capture_output=True, text=True, errors="replace")


def _words(files: Iterable[Path], pattern: bytes) -> list[str]:
    return sorted({word.decode() for file in files for word in re.findall(pattern, file.read_bytes())})


def _sources(code: Iterable[Path], *packages: str) -> Iterator[Path]:
    found = (file for top in (*code, DEBIAN) for package in packages for file in (top / package).rglob("*.py"))
    return (file for file in found if not file.is_symlink())


@cache
def _oslo_kinds(project: str, code: tuple[Path, ...], python: Python) -> dict[str, str]:
    program = Path(__file__).with_name("oslo.py")
    done = _run(python.program, "-P", program, project, PYTHONPATH=":".join(map(str, code)))
    return {} if done.returncode else dict(json.loads(done.stdout.splitlines()[-1]))


@cache
def _known(syntax: str, project: str, code: tuple[Path, ...], python: Python) -> list[str]:
    """Empty if the package cannot tell. Swift, Horizon and corosync have no list, so the words in their code count."""
    if syntax == "oslo":
        return list(_oslo_kinds(project, code, python))
    if syntax == "ceph":
        return re.findall(r"^(\w+) =", _run("ceph-conf", "-c", "/dev/null", "--dump-all").stdout, re.MULTILINE)
    if syntax == "memcached":
        flags = re.findall(r"^(-\w+),? +(--[\w-]+)?", _run("memcached", "-h").stdout, re.MULTILINE)
        return [name for names in flags for name in names if name]
    if syntax == "swift":
        return _words(_sources(code, "swift", "keystoneauth1", "keystonemiddleware", "paste"), rb"""['"](\w+)['"]""")
    if syntax == "python":
        packages = ("django/conf", "horizon", "openstack_dashboard", "openstack_auth", "compressor")
        return _words(_sources(code, *packages), rb"\b[A-Z][A-Z0-9_]+\b")
    if syntax == "corosync":
        return _words([ROOT / "usr/sbin/corosync"], rb"([a-z][a-z0-9_]+)\0")
    if syntax == "rabbitmq":
        schemas = ROOT.glob("usr/lib/rabbitmq/lib/*/plugins/*/priv/schema/*.schema")
        return [re.sub(r"\$\w+", "*", name) for name in _words(schemas, rb'\{\s*mapping,\s*"([^"]+)"')]
    if syntax == "pacemaker":
        listed = _run("crm_attribute", "--list-options=cluster", "--all", "--output-as=xml").stdout
        return re.findall(r'<parameter name="([^"]+)"', listed)
    if syntax == "mariadb":
        return list(map(_mariadb_name, re.findall(r"^  (?:-\w, )?--([\w-]+)", _mariadbd([]).stdout, re.MULTILINE)))
    return []


def _mariadb_name(option: str) -> str:
    return re.sub("^(loose_)?(skip_|enable_|disable_|maximum_)?", "", option.replace("-", "_"))


def _mariadbd(options: list[list[Any]]) -> subprocess.CompletedProcess[str]:
    """MariaDB parses its options before it prints its help. The empty folder keeps it away from the node's data."""
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "my.cnf")).write_text(merge("mariadb", "", options))
        apart = (f"--datadir={folder}", "--skip-log-error", "--skip-log-bin", "--wsrep-on=OFF")
        return _run("mariadbd", f"--defaults-file={file}", *apart, "--help", "--verbose")


def _check_mariadb(options: list[list[Any]]) -> None:
    errors = re.findall(r"\[ERROR\] (.*(?:unknown|Unknown|setting value|ambiguous).*)", _mariadbd(options).stderr)
    for key, _, option, _ in options:
        name = _mariadb_name(option)
        for error in (error for error in errors if re.search(rf"['_]{re.escape(name)}['=]", error.replace("-", "_"))):
            known = _known("mariadb", "galera", (), Python())
            seen = f"{key}: {error}." if name in known else _unknown(key, "galera", name, known)
            raise ChangeError(f"{seen} MariaDB would not start, so nothing was changed")
