"""What `up` decides and checks before it creates anything: the backend, the engine, and whether the host is ready."""

from __future__ import annotations

from dataclasses import dataclass, replace

from halab import engines, tools
from halab.admission import admission, doctor, hosts, moves, releases, sharing
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.backend.selection import Choice
from halab.components.variant import stack_file
from halab.engines import Engine, config
from halab.errors import RefusedError
from halab.host.doctor import INSTALL
from halab.host.equipment import own_tools
from halab.overlay import ineffective
from halab.screen.progress import Reporter
from halab.stack import consistency, hypervisors
from halab.stack.workspace import DERIVED, Workspace
from halab.up.options import UpOptions
from halab.verify import subjects


@dataclass(frozen=True, slots=True)
class Setting:
    """The decisions that hold for the rest of an `up`."""

    #: The stack, with the timers and vCPUs that suit its kind of node.
    workspace: Workspace
    backend: Backend
    engine: Engine
    why_nodes: str


def run(workspace: Workspace, options: UpOptions, reporter: Reporter) -> Setting:
    """Raises RefusedError if the stack cannot come up. It changes nothing but halab's tools."""
    releases.require(workspace)
    subjects.require_sound_extensions(workspace.topology)
    choice = _choose_backend(workspace, options, reporter)
    kind = choice.backend.kind
    engine = engines.choose(options.engine, workspace.project, kind)
    workspace = workspace.timed(kind).sized(kind)
    backend = replace(choice.backend, topology=workspace.topology)
    for line in ineffective.warnings(workspace.topology):
        reporter.warn(line, "warning: ")
    if options.doctor:
        sharing.require(backend, engine.name)
    reporter.say(
        f"engine: {engine}\n"
        f"hypervisor: {choice.hypervisor}\n"
        f"nodes: {choice.nodes}\n"
        f"timers: {workspace.topology.timing.profile}"
    )
    return Setting(workspace, backend, engine, choice.why_nodes)


def _choose_backend(workspace: Workspace, options: UpOptions, reporter: Reporter) -> Choice:
    """The choice needs a test of KVM, and that needs halab's tools. So the expected backend gets the first checks."""
    own_providers = options.engine != "cli" or engines.has_plugins(workspace.project)
    asked_kind = NodeKind.named_by(workspace.topology.stack)
    if asked_kind and not asked_kind.has_pulumi_provider and not own_providers:
        raise RefusedError(f"--engine cli: {engines.NO_PLUGINS}; use --engine embedded")
    expected = hypervisors.expected(workspace, own_providers=own_providers)
    if options.doctor and not (options.install or tools.are_made()):
        raise RefusedError(f"--no-install: halab's tools are not set up; nothing was created; run {INSTALL}")
    _refuse_early(workspace, expected, options, reporter)
    if options.doctor:
        doctor.require(expected, options.install, reporter.console, is_first_up=not workspace.checkpoint.exists())
    own_tools.require()
    choice = hypervisors.choose(workspace, own_providers=own_providers)
    if options.doctor and choice.backend.is_isolated != expected.is_isolated:
        doctor.require(choice.backend, options.install, reporter.console, is_first_up=not workspace.checkpoint.exists())
    return choice


def _refuse_early(workspace: Workspace, backend: Backend, options: UpOptions, reporter: Reporter) -> None:
    """Raises RefusedError for what no installation would mend."""
    engines.choose(options.engine, workspace.project, backend.kind)
    consistency.require(workspace, backend)
    moves.require(workspace)
    hosts.require(workspace, overcommit=options.overcommit)
    tolerated = admission.refuse(workspace, backend, overcommit=options.overcommit)
    for line in (*config.notes(workspace.file), *tolerated):
        reporter.warn(line, "note: ")
    if workspace.text.startswith(DERIVED) and stack_file(workspace.project, workspace.stack).exists():
        reporter.say(f"{workspace.stack} came from Python or an import: its stack file is {workspace.description}")
