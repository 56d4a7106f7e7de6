"""Which engine runs the program: the Pulumi CLI with its plugins at the pinned versions, else halab's own."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from halab.errors import RefusedError
from halab.host import pulumi_cli
from halab.stack.engines.interface import PARALLEL as PARALLEL
from halab.stack.engines.interface import Runner as Runner
from halab.stack.hypervisors import DOMAIN_TYPE, URI, Choice
from halab.stack.nodes import CONTAINERS
from halab.stack.workspace import Workspace

Asked = Literal["auto", "cli", "embedded"]


@dataclass(frozen=True, slots=True)
class Engine:
    """`why` ends the sentence that tells the user which engine runs."""

    name: Literal["cli", "embedded"]
    why: str

    def __str__(self) -> str:
        return f"engine: {'Pulumi CLI' if self.name == 'cli' else 'embedded'} ({self.why})"


def choose(asked: Asked, domain_type: str = "") -> Engine:
    """Raises RefusedError when the CLI was asked for and is not complete, or makes no nodes of that type."""
    if asked == "embedded":
        return Engine("embedded", "as asked")
    if domain_type == CONTAINERS:
        if asked == "cli":
            raise RefusedError("--engine cli: Pulumi's libvirt plugin makes no containers; use --engine embedded")
        return Engine("embedded", "Pulumi's libvirt plugin makes no containers")
    lacking = "; ".join(pulumi_cli.lacking())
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
    """`domain_type`: kvm, lxc or qemu where it is known; else the program finds out. `parallel`: operations at once."""
    if engine.name == "cli":
        from halab.stack.engines.cli import PulumiCli

        return PulumiCli(workspace, environment(hypervisor.uri, domain_type), parallel)
    from halab.stack.engines.embedded import Embedded

    return Embedded(workspace, hypervisor.uri, environment(hypervisor.uri, domain_type), parallel=parallel)


def environment(uri: str, domain_type: str | None) -> dict[str, str]:
    """What the program is told of the host by its environment."""
    return {URI: uri, **({DOMAIN_TYPE: domain_type} if domain_type else {})}
