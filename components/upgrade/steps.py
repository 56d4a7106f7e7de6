"""The upgrade from a cloud's previous build of OpenStack to its present one, as one chain of steps.

Each phase is a stage `upgrade-PHASE`. The steps stay in the graph afterwards. Each finds out on its node whether its
work is done, so it may run again at any time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.own import steps as own
from halab.components.own.programs import Program, programs
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.steps import Step, StepGraph
from halab.components.services import keystone, openstack, ovn
from halab.components.upgrade import install, units
from halab.components.upgrade.procedures import COMPUTES, PROCEDURES
from halab.components.variant import Role, Service
from halab.components.variant.releases import CORE, RELEASES

RECIPE = Recipe(Path(__file__).with_name("upgrade.sh"), (*own.RECIPE.shared, install.RECIPE.path))
CHECKS = "checks"
EXPAND = "expand"
CONTRACT = "contract"
UNPIN = "unpin"
MIGRATIONS = "migrations"
#: The phases in the order in which they run, each with a description of what it does.
PHASES: Mapping[str, str] = {
    CHECKS: "the new release's upgrade checks",
    EXPAND: "additions to the schemas, while the old code serves",
    **dict.fromkeys(CORE, "node by node: drain, switch, restart, check"),
    CONTRACT: "removal of what only the old code needed",
    UNPIN: "node by node: a restart that lifts the RPC pins",
    MIGRATIONS: "online data migrations",
}
_STAGE = "upgrade-"
_DRAIN = "drain_compute"
#: The name of the group in `Procedure.groups` that holds a project's API.
_API_GROUP = "api"
#: The timeout of each step, in seconds.
_TIMEOUT = 14_400


def phase_of(step: str) -> str:
    """The phase of the step with this name, or "" if the step is no part of an upgrade."""
    stage = step.partition(".")[0]
    return stage.removeprefix(_STAGE) if stage.startswith(_STAGE) else ""


def is_drain(step: Step) -> bool:
    """Whether this step of an upgrade keeps new servers off a compute. The next step restarts that compute."""
    return step.action == _DRAIN


def restarts_api(step: Step) -> bool:
    """Whether this step of a project's phase restarts the project's API on one node."""
    return step.name == f"{step.stage}.{_API_GROUP}@{step.node}"


def by_phase(plan: StepGraph) -> dict[str, list[Step]]:
    """The steps of the plan's upgrade by phase, in their order. A phase without steps is left out."""
    phases: dict[str, list[Step]] = {}
    for step in plan.steps:
        if phase := phase_of(step.name):
            phases.setdefault(phase, []).append(step)
    return phases


def extend(topology: Topology, plan: StepGraph) -> StepGraph:
    """The plan with the upgrade's steps after all others. A cloud that was never upgraded gets none."""
    if len(topology.stack.history) == 1:
        return plan
    after = plan.last
    chained = []
    for step in _Upgrade.of(topology, plan).steps():
        chained.append(replace(step, after=frozenset(after)))
        after = {step.name}
    return StepGraph((*plan.steps, *chained))


@dataclass(frozen=True, slots=True)
class _Upgrade:
    """Makes the steps of one cloud's upgrade. They come without `after`, which `extend` sets."""

    topology: Topology
    #: The programs of OpenStack's core projects, each paired with the node that runs it.
    programs: tuple[tuple[Node, Program], ...]

    @classmethod
    def of(cls, topology: Topology, plan: StepGraph) -> _Upgrade:
        placed: list[tuple[Node, Program]] = []
        for node in topology.nodes:
            core_programs = units.core(programs(topology, plan.by_name, node))
            placed += [(node, program) for program in core_programs]
        return cls(topology, tuple(placed))

    def steps(self) -> Iterator[Step]:
        """All steps, in the order in which they run."""
        projects = {project: PROCEDURES[project] for project in CORE if self.topology.running(Service(project))}
        yield from self._refuse_full_computes()
        for project, procedure in projects.items():
            if procedure.pinned:
                yield self._refuse_former_nodes(project)
            yield from self._commands(CHECKS, project, procedure.checks)
        for project, procedure in projects.items():
            yield from self._commands(EXPAND, project, procedure.expand)
        yield from self._identify_switches(EXPAND)
        for project in projects:
            yield from self._roll(project)
        # This runs again, because the old neutron may have created more networks while the new one was rolled out.
        yield from self._identify_switches(CONTRACT)
        for project, procedure in projects.items():
            yield from self._commands(CONTRACT, project, procedure.contract)
        for project, procedure in projects.items():
            if procedure.pinned:
                yield from self._unpin(project)
        for project, procedure in projects.items():
            yield from self._commands(MIGRATIONS, project, procedure.migrations)

    def _refuse_full_computes(self) -> Iterator[Step]:
        """The steps that fail on a compute with too little free memory, if the new release's daemons need more."""
        previous, present = (RELEASES[build.release] for build in self.topology.stack.history[-2:])
        growth = present.compute_daemons - previous.compute_daemons
        if growth > 0:
            env = {"OWNER": "nova", "GROWTH": str(growth)}
            for node in self.topology.running(Service.COMPUTE):
                yield self._step(f"{CHECKS}.memory", node, "refuse_full_compute", env)

    def _refuse_former_nodes(self, project: str) -> Step:
        """A step that fails if the project still lists a removed node, whose row would keep the RPC versions pinned."""
        names = " ".join(node.name for node in self.topology.nodes)
        env = {"OWNER": project, "NODES": names, "ROLES": " ".join(Role)}
        return self._step(f"{CHECKS}.{project}-nodes", self._first_node(project), "refuse_former_nodes", env)

    def _identify_switches(self, phase: str) -> Iterator[Step]:
        """The step that gives each of OVN's logical switches the id of its network. A cloud without OVN has none."""
        if self.topology.running(Service.OVN):
            node = self._first_node(Service.OVN)
            yield self._step(f"{phase}.ovn", node, "identify_switches", {"PROGRAM": ovn.SWITCH_IDS})

    def _commands(self, phase: str, project: str, commands: tuple[str, ...]) -> Iterator[Step]:
        """A step that runs the commands on the project's first node, except those that are broken in the release."""
        broken = RELEASES[self.topology.stack.build.release].broken_commands
        working = [command for command in commands if command not in broken]
        if working:
            env = {"OWNER": project, "PHASE": phase, "COMMANDS": "\n".join(working)}
            yield self._step(f"{phase}.{project}", self._first_node(project), "run_commands", env)

    def _roll(self, project: str) -> Iterator[Step]:
        """The steps that switch the project to the new build: one group of units after the other, node by node."""
        groups = PROCEDURES[project].groups
        for group in groups:
            for node, program in self._of_project(project):
                part = _part_in_group(program, group, groups)
                if part.units:
                    yield from self._restart(project, group, node, part, "switch")

    def _unpin(self, project: str) -> Iterator[Step]:
        """The steps that restart the project's programs once more, after which they speak the new RPC versions."""
        for node, program in self._of_project(project):
            group = COMPUTES if program.name == Service.COMPUTE else program.name
            yield from self._restart(UNPIN, group, node, program, "unpin")

    def _of_project(self, project: str) -> list[tuple[Node, Program]]:
        return [(node, program) for node, program in self.programs if program.project == project]

    def _first_node(self, service: str) -> Node:
        return self.topology.running(Service(service))[0]

    def _restart(self, phase: str, group: str, node: Node, program: Program, action: str) -> Iterator[Step]:
        """The step that restarts the program's units on the node.

        A compute gets two more steps. The first keeps new servers off it, and the last admits them again. Both run on
        a controller, from where they can reach nova's API.
        """
        # Units without health checks serve no API. Their restart neither waits for peers nor sends a test request.
        if not program.checks:
            program = replace(program, peers=(), request=("", ""))
        restart = self._step(f"{phase}.{group}", node, action, {"LINE": program.line, "PROJECT": program.project})
        if program.name != Service.COMPUTE:
            yield restart
            return
        controller = self._first_node(Service.NOVA)
        is_only_compute = len(self.topology.running(Service.COMPUTE)) == 1
        env = {
            "COMPUTE": node.name,
            "NOVA": openstack.endpoint(self.topology, openstack.NOVA) + openstack.NOVA.path,
            "ALONE": "yes" if is_only_compute else "",
        }
        yield self._step(f"{phase}.drain-{node.name}", controller, _DRAIN, env, asks_nova=True)
        yield restart
        yield self._step(f"{phase}.admit-{node.name}", controller, "admit_compute", env, asks_nova=True)

    def _step(self, name: str, node: Node, action: str, env: Mapping[str, str], *, asks_nova: bool = False) -> Step:
        """The step `upgrade-NAME@NODE`, which runs this action of upgrade.sh."""
        topology = self.topology
        secrets = set()
        if asks_nova or Service.KEYSTONE in node.services:
            secrets.add(keystone.HALAB.secret)
        shared = {
            "BUILD": topology.stack.build.name,
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            **own.restart_variables(topology),
        }
        return Step(
            name=f"{_STAGE}{name}@{node.name}",
            node=node.name,
            recipe=RECIPE,
            action=action,
            env={**shared, **env},
            secrets=frozenset(secrets),
            timeout=_TIMEOUT,
            patient=True,
        )


def _part_in_group(program: Program, group: str, groups: Mapping[str, tuple[str, ...]]) -> Program:
    """The program with only those of its units that restart in this group of `Procedure.groups`."""
    if members := groups[group]:
        chosen = tuple(unit for unit in program.units if unit in _unit_files(members))
        # The program's health checks are those of its API, which is not among these units.
        return replace(program, units=chosen, checks=())
    in_other_groups = _unit_files(chain.from_iterable(groups.values()))
    remaining = tuple(unit for unit in program.units if unit not in in_other_groups)
    return replace(program, units=remaining)


def _unit_files(names: Iterable[str]) -> set[str]:
    return {f"{name}.service" for name in names}
