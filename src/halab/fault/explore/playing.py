"""Runs a plan on a cloud, as the test that `writing` makes of it does."""

from __future__ import annotations

from contextlib import AbstractContextManager, ExitStack, nullcontext

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.fault import faults, standard, targets, workloads
from halab.fault.explore.plan import Plan
from halab.fault.explore.schedule import AFTERMATH, PATIENCE, Role, Step, is_last_of_its_block, needs_canary
from halab.fault.injection import Fault
from halab.fault.scenario import Scenario
from halab.fault.verdict import Report


def prepare(cloud: Cloud, plan: Plan) -> dict[Step, list[Node]]:
    """The victims of the steps that have a role. Roles are looked up first, since a broken cloud cannot tell them."""
    victims = {}
    for step in plan.schedule:
        if step.role is not Role.REPORTER:
            chosen = getattr(targets, step.target.name)(cloud, *step.target.arguments)
            victims[step] = list(chosen) if step.hits_several else [chosen]
    return victims


def canary(cloud: Cloud, plan: Plan) -> AbstractContextManager[workloads.Canary | None]:
    """It boots on the busiest compute, which thus stays the busiest."""
    return workloads.canary(cloud) if needs_canary(plan.schedule) else nullcontext()


def scenario(
    cloud: Cloud, victims: dict[Step, list[Node]], seed: int, instance: workloads.Canary | None = None
) -> Scenario:
    nodes = dict.fromkeys(node for its_nodes in victims.values() for node in its_nodes)
    return Scenario(cloud, standard.clients(cloud, nodes, instance), seed=seed)


def play(run: Scenario, plan: Plan, victims: dict[Step, list[Node]]) -> Report:
    """Raises HalabError if a step cannot be taken."""
    with run, ExitStack() as in_place:
        for index, step in enumerate(plan.schedule):
            event = run.wait_event(step.event, timeout=PATIENCE) if step.event else None
            nodes = [run.cloud.node(event.node)] if event and step.role is Role.REPORTER else victims[step]
            in_place.enter_context(run.inject(_fault(step, nodes)))
            if is_last_of_its_block(plan.schedule, index):
                run.sleep(step.seconds)
                in_place.close()
        run.sleep(AFTERMATH)
        if plan.operator:
            standard.operate(run, plan.recovery)
        run.wait_recovered(plan.recovery)
    return standard.report(run, outage=plan.outage, majority=plan.majority)


def _fault(step: Step, nodes: list[Node]) -> Fault:
    call = step.fault
    make = getattr(faults, call.name)
    each: list[Fault] = (
        [make(*nodes)] if step.role is Role.PAIR else [make(node, *call.arguments, **call.options) for node in nodes]
    )
    return each[0] if len(each) == 1 else faults.Together(each, at_once=True)
