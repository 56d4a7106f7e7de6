"""The upgrade from a cloud's previous build of OpenStack to its present one, as one chain of steps.

Each phase is a stage `upgrade-PHASE`. The steps stay in the graph afterwards. Each finds out on its node whether its
work is done, so it may run again at any time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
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
CHECKS, EXPAND, CONTRACT, UNPIN, MIGRATIONS = "checks", "expand", "contract", "unpin", "migrations"
#: Every phase in its order, with what it does.
PHASES: Mapping[str, str] = {
    CHECKS: "the new release's upgrade checks",
    EXPAND: "additions to the schemas, while the old code serves",
    **dict.fromkeys(CORE, "node by node: drain, switch, restart, check"),
    CONTRACT: "removal of what only the old code needed",
    UNPIN: "node by node: a restart that lifts the RPC pins",
    MIGRATIONS: "online data migrations",
}
_STAGE = "upgrade-"
_TIMEOUT = 14_400


def phase_of(step: str) -> str:
    """The phase of the step with this name; "" for a step that is no part of an upgrade."""
    stage = step.partition(".")[0]
    return stage.removeprefix(_STAGE) if stage.startswith(_STAGE) else ""


def by_phase(plan: StepGraph) -> dict[str, list[Step]]:
    """The plan's upgrade in its order, without the phases that have no steps."""
    phases: dict[str, list[Step]] = {}
    for step in plan.steps:
        if phase := phase_of(step.name):
            phases.setdefault(phase, []).append(step)
    return phases


def extend(topology: Topology, plan: StepGraph) -> StepGraph:
    """The plan with the upgrade after all its steps; the same plan for a cloud that has had none."""
    if len(topology.stack.history) == 1:
        return plan
    after = plan.last
    chain = []
    for step in _Upgrade.of(topology, plan).steps():
        chain.append(replace(step, after=frozenset(after)))
        after = {step.name}
    return StepGraph((*plan.steps, *chain))


@dataclass(frozen=True, slots=True)
class _Upgrade:
    topology: Topology
    #: Each core program, with its node.
    programs: tuple[tuple[Node, Program], ...]

    @classmethod
    def of(cls, topology: Topology, plan: StepGraph) -> _Upgrade:
        running = {node: units.core(programs(topology, plan.by_name, node)) for node in topology.nodes}
        return cls(topology, tuple((node, program) for node in running for program in running[node]))

    def steps(self) -> Iterator[Step]:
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
        # The old neutron has made further networks while the new one was rolled out.
        yield from self._identify_switches(CONTRACT)
        for project, procedure in projects.items():
            yield from self._commands(CONTRACT, project, procedure.contract)
        for project, procedure in projects.items():
            if procedure.pinned:
                yield from self._unpin(project)
        for project, procedure in projects.items():
            yield from self._commands(MIGRATIONS, project, procedure.migrations)

    def _refuse_full_computes(self) -> Iterator[Step]:
        previous, present = (RELEASES[build.release] for build in self.topology.stack.history[-2:])
        growth = present.compute_daemons - previous.compute_daemons
        if growth > 0:
            env = {"OWNER": "nova", "GROWTH": str(growth)}
            for node in self.topology.running(Service.COMPUTE):
                yield self._step(f"{CHECKS}.memory", node, "refuse_full_compute", env)

    def _refuse_former_nodes(self, project: str) -> Step:
        names = " ".join(node.name for node in self.topology.nodes)
        env = {"OWNER": project, "NODES": names, "ROLES": " ".join(Role)}
        node = self.topology.running(Service(project))[0]
        return self._step(f"{CHECKS}.{project}-nodes", node, "refuse_former_nodes", env)

    def _identify_switches(self, phase: str) -> Iterator[Step]:
        for node in self.topology.running(Service.OVN)[:1]:
            yield self._step(f"{phase}.ovn", node, "identify_switches", {"PROGRAM": ovn.SWITCH_IDS})

    def _commands(self, phase: str, project: str, commands: tuple[str, ...]) -> Iterator[Step]:
        broken = RELEASES[self.topology.stack.build.release].broken_commands
        if commands := tuple(command for command in commands if command not in broken):
            node = self.topology.running(Service(project))[0]
            env = {"OWNER": project, "PHASE": phase, "COMMANDS": "\n".join(commands)}
            yield self._step(f"{phase}.{project}", node, "run_commands", env)

    def _roll(self, project: str) -> Iterator[Step]:
        groups = PROCEDURES[project].groups
        named = {f"{unit}.service" for members in groups.values() for unit in members}
        for group, members in groups.items():
            wanted = {f"{unit}.service" for unit in members}
            for node, program in self._of_project(project):
                chosen = tuple(unit for unit in program.units if (unit in wanted if wanted else unit not in named))
                if chosen:
                    # Only the group with the API's own unit is behind HAProxy.
                    part = replace(program, units=chosen, checks=()) if wanted else replace(program, units=chosen)
                    yield from self._restart(project, group, node, part, "switch")

    def _unpin(self, project: str) -> Iterator[Step]:
        for node, program in self._of_project(project):
            group = COMPUTES if program.name == Service.COMPUTE else program.name
            yield from self._restart(UNPIN, group, node, program, "unpin")

    def _of_project(self, project: str) -> Iterable[tuple[Node, Program]]:
        return ((node, program) for node, program in self.programs if program.project == project)

    def _restart(self, phase: str, group: str, node: Node, program: Program, action: str) -> Iterator[Step]:
        """A compute gets no new servers while it restarts. A controller sees to that, since it may ask nova."""
        if not program.checks:
            program = replace(program, peers=(), request=("", ""))
        restart = self._step(f"{phase}.{group}", node, action, {"LINE": program.line, "PROJECT": program.project})
        if program.name != Service.COMPUTE:
            yield restart
            return
        controller = self.topology.running(Service.NOVA)[0]
        env = {
            "COMPUTE": node.name,
            "NOVA": openstack.endpoint(self.topology, openstack.NOVA) + openstack.NOVA.path,
            "ALONE": "yes" if len(self.topology.running(Service.COMPUTE)) == 1 else "",
        }
        yield self._step(f"{phase}.drain-{node.name}", controller, "drain_compute", env)
        yield restart
        yield self._step(f"{phase}.admit-{node.name}", controller, "admit_compute", env)

    def _step(self, name: str, node: Node, action: str, env: Mapping[str, str]) -> Step:
        topology = self.topology
        logs_in = Service.KEYSTONE in node.services or "COMPUTE" in env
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
            secrets=frozenset({keystone.HALAB.secret} if logs_in else ()),
            timeout=_TIMEOUT,
            patient=True,
        )
