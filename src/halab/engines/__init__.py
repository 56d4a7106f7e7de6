"""Chooses and starts the engine that runs the program: the Pulumi CLI if it is complete, otherwise halab's own."""

from __future__ import annotations

import os
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from halab import project
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.components.runtime import plugins
from halab.debug import ignoring
from halab.engines.interface import PARALLEL as PARALLEL
from halab.engines.interface import Runner as Runner
from halab.errors import RefusedError
from halab.host import pulumi_cli, virtualenv
from halab.stack import settings
from halab.stack.workspace import Workspace

Asked = Literal["auto", "cli", "embedded"]
NO_PLUGINS = "Pulumi.yaml does not list halab's plugins, and pulumi-libvirt makes no containers"
#: The variables by which ./halab tells the program the libvirt URI and the domain type that it has chosen.
URI_VARIABLE = "HALAB_LIBVIRT_URI"
DOMAIN_TYPE_VARIABLE = "HALAB_DOMAIN_TYPE"
#: And the computes that it has to rebuild one after the other, separated by blanks.
TURNS_VARIABLE = "HALAB_TURNS"


@dataclass(frozen=True, slots=True)
class Engine:
    name: Literal["cli", "embedded"]
    #: The reason for the choice, as the user is shown it.
    why: str

    def __str__(self) -> str:
        title = "Pulumi CLI" if self.name == "cli" else "embedded"
        return f"{title} ({self.why})"


def has_plugins(project_folder: Path) -> bool:
    """Whether the project's Pulumi.yaml lists halab's own plugins. A copy from halab 0.2.0 or earlier does not."""
    with ignoring(OSError):
        text = (project_folder / "Pulumi.yaml").read_text()
        return all(version in text for version in plugins.OWN.values())
    return False


def provide_plugins(project_folder: Path, halab_command: str) -> None:
    """Add halab's plugins to Pulumi's cache, unless the project lists them. They will run `halab_command`."""
    if not has_plugins(project_folder):
        plugins.install(pulumi_cli.home(), project_folder, halab_command)


def choose(asked: Asked, project_folder: Path, kind: NodeKind = NodeKind.KVM) -> Engine:
    """The engine for nodes of that kind. Raises RefusedError if the CLI is asked for and cannot run the program."""
    if asked == "embedded":
        return Engine("embedded", "as asked")
    if asked == "auto" and not kind.has_pulumi_provider:
        return Engine("embedded", "containers use halab's providers under either engine")
    if lacking := "; ".join(pulumi_cli.lacking(plugins=kind.has_pulumi_provider)):
        return _without_cli(asked, lacking, "run ./halab doctor --install")
    folder = virtualenv.of(project_folder)
    if folder and asked == "cli" and virtualenv.is_unmade(folder):
        return Engine("cli", "as asked")
    if folder and (problem := virtualenv.problem(folder)):
        return _without_cli(asked, problem, virtualenv.cure(folder))
    return Engine("cli", "as asked" if asked == "cli" else "installed with its plugins")


def _without_cli(asked: Asked, problem: str, cure: str) -> Engine:
    if asked == "cli":
        raise RefusedError(f"--engine cli: {problem}; {cure}, or leave --engine out")
    return Engine("embedded", problem)


def runner(
    workspace: Workspace, engine: Engine, backend: Backend, parallel: int = PARALLEL, turns: Sequence[str] = ()
) -> Runner:
    """The engine, ready to run the stack's program. It runs at most `parallel` operations at once.

    `turns`: the computes that the program rebuilds one after the other.
    """
    variables = environment(backend) | ({TURNS_VARIABLE: " ".join(turns)} if turns else {})
    # Each engine is slow to import.
    if engine.name == "cli":
        from halab.engines.cli import PulumiCli

        if backend.is_isolated:
            provide_plugins(workspace.project, shlex.quote(str(project.own() / "halab")))
        return PulumiCli(workspace, variables, parallel)
    from halab.engines.embedded import Embedded

    return Embedded(workspace, backend.uri, variables, parallel=parallel)


def environment(backend: Backend) -> dict[str, str]:
    """The variables that the program and its local commands get. They run in the project, so paths are absolute."""
    return settings.paths(os.environ) | {
        "HALAB_STATE": str(backend.paths.state),
        URI_VARIABLE: backend.uri,
        DOMAIN_TYPE_VARIABLE: backend.kind.value,
    }
