"""What the program needs of the Pulumi run around it: its configuration, its log, and the way to call halab."""

from __future__ import annotations

import contextvars
import os
import shlex
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

import pulumi

from halab.components.model import naming
from halab.components.model.topology import Topology, digest
from halab.components.variant import StackError

_CHECKOUT_LAUNCHER = Path(__file__).resolve().parents[2] / "halab"


def setting(key: str) -> str:
    """The value of `halab:KEY` in the stack's configuration; empty if it is not set."""
    return pulumi.Config("halab").get(key) or ""


def flag(key: str, *, default: bool = False) -> bool:
    """Whether `halab:KEY` is true. Raises StackError for another value than true or false."""
    if (value := setting(key)) not in ("", "true", "false"):
        raise StackError(f"halab:{key}", [f"{value!r}: true or false is needed"])
    return value == "true" if value else default


def consent_command(topology: Topology, epochs: Mapping[str, str]) -> str:
    """The `pulumi config` command by which the user accepts the data loss of a change; "" if that is already set.

    `epochs` identifies the change. The setting stays in the stack file, so its value is a hash that accepts no later
    change. It can be a list, because several clouds of one program can change in one update.
    """
    consent = f"loss-{digest(*(f'{node}={epoch}' for node, epoch in sorted(epochs.items()))).hex()[:8]}"
    given = [value for value in setting("at-once").split(",") if value]
    if consent in given or "true" in given:
        return ""
    return set_command("at-once", ",".join([*given, consent]) if prefix(topology.stack.name) else consent)


def set_command(key: str, value: str) -> str:
    """The command that sets `halab:KEY`."""
    namespace = "" if pulumi.get_project() == "halab" else "halab:"
    return f"pulumi config set {namespace}{key} {value} -s {stack_reference()}"


def project_name() -> str:
    return pulumi.get_project()


def stack_reference() -> str:
    """The stack as `pulumi --stack` takes it. File backends have no organizations, and report "organization"."""
    organization, stack = pulumi.get_organization(), pulumi.get_stack()
    return stack if organization in ("", "organization") else f"{organization}/{pulumi.get_project()}/{stack}"


def prefix(cloud: str) -> str:
    """What the names of the cloud's resources begin with in this stack; empty for the stack's own cloud."""
    return naming.prefix(cloud, pulumi.get_stack())


def halab() -> str:
    """The shell words that run this halab from any folder."""
    words = [str(_CHECKOUT_LAUNCHER)] if _CHECKOUT_LAUNCHER.is_file() else [sys.executable, "-P", "-m", "halab"]
    return shlex.join(words)


def project_halab() -> str:
    """Like `halab`, but plain `./halab` in halab's own projects. The state stores this text, and a project may be
    moved.
    """
    return "./halab" if os.environ.get("HALAB_LIBVIRT_URI") or os.path.isfile("halab") else halab()


def warn(line: str) -> None:
    pulumi.log.warn(line)


def info(line: str) -> None:
    pulumi.log.info(line)


def progress() -> Callable[[str], None]:
    """A function that shows a line until the next one replaces it. Unlike `info`, it works in any thread."""
    return from_any_thread(partial(pulumi.log.info, ephemeral=True))


def from_any_thread(log: Callable[[str], None]) -> Callable[[str], None]:
    """The same function for other threads, which lack the context in which Pulumi keeps its connection."""
    context = contextvars.copy_context()
    return lambda line: context.copy().run(log, line)
