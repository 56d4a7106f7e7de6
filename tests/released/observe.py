"""Observes the halab that this process imports. That is today's in a test, and a released one in record.py."""

from __future__ import annotations

import hashlib
import io
import json
import os
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, redirect_stdout
from enum import Enum
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, Literal, get_args, get_origin
from unittest import mock

import typer.main

from halab.cli.app import application
from halab.components.variant import Role, keys
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from tests.released import STACK

#: A stack that is never up, so that `down` has nothing to delete.
IDLE = "released-surface"


def commands() -> dict[str, dict[str, dict[str, Any]]]:
    """Every command, also the hidden ones, with its options by each spelling and its arguments by position."""
    return dict(_commands("halab", typer.main.get_command(application())))


def _commands(path: str, command: Any) -> Iterator[tuple[str, dict[str, dict[str, Any]]]]:
    arguments = [param for param in command.params if param.param_type_name == "argument"]
    found = {f"argument {position}": _parameter(param) for position, param in enumerate(arguments, 1)}
    for option in (param for param in command.params if param not in arguments):
        found |= dict.fromkeys((*option.opts, *option.secondary_opts), _parameter(option))
    yield path, found
    for name, below in getattr(command, "commands", {}).items():
        yield from _commands(f"{path} {name}", below)


def _parameter(param: Any) -> dict[str, Any]:
    kind = param.type_descriptor.annotation
    enumerated = isinstance(kind, type) and issubclass(kind, Enum)
    return facts(
        default=param.default,
        required=param.required,
        flag=getattr(param, "is_flag", None),
        many=param.multiple or param.nargs < 0,
        envvar=param.envvar,
        choices=list(kind) if enumerated else get_args(kind) if get_origin(kind) is Literal else None,
        min=getattr(param, "min", None),
        max=getattr(param, "max", None),
    )


def stack_file_keys() -> dict[str, dict[str, Any]]:
    """Every key below `halab:stack` by its dotted path, with its default and the values that it accepts."""
    sections = {"": keys.TOP, **{f"{name}.": found for name, found in keys.SECTIONS.items()}}
    sections |= {f"roles.{role}.": keys.role_keys(role) for role in Role}
    return {
        prefix + key.name: facts(
            default=sorted(key.default) if isinstance(key.default, frozenset | tuple) else key.default,
            required=key.required,
            choices=getattr(key.rule, "words", None),
            min=getattr(key.rule, "low", None),
            max=getattr(key.rule, "high", None),
        )
        for prefix, found in sections.items()
        for key in found
    }


def facts(**candidates: object) -> dict[str, Any]:
    """As JSON has them, without those that are None or False."""
    given = {name: value for name, value in candidates.items() if value is not None and value is not False}
    found: dict[str, Any] = json.loads(json.dumps(given, default=str))
    return found


def secret_digests(secrets: Any, names: Iterable[str]) -> dict[str, str]:
    """The SHA-256 of the named secrets, and of SSH keys and certificates for fixed host names."""
    values = {name: secrets.value(name) for name in names}
    for owner in ("client", "controller-1"):
        values |= {f"ssh {owner}": secrets.ssh_private(owner), f"ssh {owner}.pub": secrets.ssh_public(owner)}
    values["endpoint certificate"] = secrets.endpoint_pem(["keystone.halab"], [IPv4Address("10.0.0.1")])
    values["libvirt certificate"] = secrets.libvirt_pem(["compute-1"])
    return {name: hashlib.sha256(value.encode()).hexdigest() for name, value in values.items()}


@contextmanager
def without_clouds(project: Path, folder: Path) -> Iterator[Workspace]:
    """Point halab at the sample in `folder`, with its cloud deleted. Gives the workspace of the sample's stack."""
    own = folder / "project"
    (own / "stacks").mkdir(parents=True, exist_ok=True)
    (own / "Pulumi.yaml").write_text((project / "Pulumi.yaml").read_text())
    described = (folder / "state" / "stacks" / STACK / "stack.yaml").read_text()
    for name in (STACK, IDLE):
        (own / "stacks" / f"Pulumi.{name}.yaml").write_text(described)
    # Otherwise `list` and `prune` would look for the sample's cloud on this host's libvirtd.
    for name in ("stacks", "pulumi"):
        shutil.rmtree(folder / "state" / name)
    environment = {
        "HALAB_PROJECT": str(own),
        "HALAB_STATE": str(folder / "state"),
        "HALAB_CACHE": str(folder / "cache"),
        "HALAB_DOMAIN_TYPE": "qemu",
        "HALAB_STACK": IDLE,
    }
    with mock.patch.dict(os.environ, environment), mock.patch.object(hypervisors, "SOCKETS", ()):
        yield Workspace.load(own, STACK)


def printed(function: Any, *arguments: object) -> Any:
    with redirect_stdout(io.StringIO()) as out:
        code = function(*arguments)
    assert out.getvalue(), f"{arguments}: exit code {code} and no document"
    return json.loads(out.getvalue())
