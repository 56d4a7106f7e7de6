"""Which engine runs the program: the Pulumi CLI with its plugins at the pinned versions, else halab's own."""

from __future__ import annotations

import os
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from halab import project
from halab.components import plugins
from halab.errors import RefusedError
from halab.host import pulumi_cli
from halab.stack import settings
from halab.stack.engines.interface import PARALLEL as PARALLEL
from halab.stack.engines.interface import Runner as Runner
from halab.stack.hypervisors import DOMAIN_TYPE, URI, Choice
from halab.stack.nodes import CONTAINERS
from halab.stack.workspace import Workspace

Asked = Literal["auto", "cli", "embedded"]
NO_PLUGINS = "Pulumi.yaml does not list halab's plugins, and pulumi-libvirt makes no containers"


@dataclass(frozen=True, slots=True)
class Engine:
    """`why` is the reason that the user is shown."""

    name: Literal["cli", "embedded"]
    why: str

    def __str__(self) -> str:
        return f"engine: {'Pulumi CLI' if self.name == 'cli' else 'embedded'} ({self.why})"


def has_plugins(project: Path) -> bool:
    """Whether the project's Pulumi.yaml lists halab's own plugins. A copy from halab 0.2.0 or earlier does not."""
    try:
        text = (project / "Pulumi.yaml").read_text()
    except OSError:
        return False
    return all(version in text for version in plugins.OWN.values())


def provide_plugins(folder: Path, halab: str) -> None:
    """Add halab's plugins to Pulumi's cache, unless the project lists them. They will run the shell words `halab`."""
    if not has_plugins(folder):
        plugins.install(pulumi_cli.home(), folder, halab)


def choose(asked: Asked, domain_type: str = "") -> Engine:
    """Raises RefusedError when the CLI was asked for and is not complete."""
    if asked == "embedded":
        return Engine("embedded", "as asked")
    if domain_type == CONTAINERS and asked == "auto":
        return Engine("embedded", "containers use halab's providers under either engine")
    lacking = "; ".join(pulumi_cli.lacking(plugins=domain_type != CONTAINERS))
    if not lacking:
        return Engine("cli", "as asked" if asked == "cli" else "installed with its plugins")
    if asked == "cli":
        raise RefusedError(f"--engine cli: {lacking}; run ./halab doctor --install, or leave --engine out")
    return Engine("embedded", lacking)


def runner(
    workspace: Workspace,
    engine: Engine,
    hypervisor: Choice,
    domain_type: str | None = None,
    parallel: int = PARALLEL,
) -> Runner:
    """`domain_type`: kvm, lxc or qemu; if None, the program finds out. `parallel`: concurrent operations."""
    if engine.name == "cli":
        from halab.stack.engines.cli import PulumiCli

        if hypervisor.embedded:
            provide_plugins(workspace.project, shlex.quote(str(project.own() / "halab")))
        return PulumiCli(workspace, environment(workspace, hypervisor.uri, domain_type), parallel)
    from halab.stack.engines.embedded import Embedded

    return Embedded(workspace, hypervisor.uri, environment(workspace, hypervisor.uri, domain_type), parallel=parallel)


def environment(workspace: Workspace, uri: str, domain_type: str | None) -> dict[str, str]:
    """The variables that the program and its local commands get. They run in the project, so paths are absolute."""
    chosen = {"HALAB_STATE": str(workspace.state), URI: uri, **({DOMAIN_TYPE: domain_type} if domain_type else {})}
    return settings.paths(os.environ) | chosen
