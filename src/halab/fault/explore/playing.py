"""Runs a plan on a cloud. It takes the same steps as the pytest file that writing.py makes of the plan."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, nullcontext

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.fault import faults, standard, targets, workloads
from halab.fault.explore.plan import Plan
from halab.fault.explore.schedule import AFTERMATH, PATIENCE, Harm, Role, Step, is_last_of_its_block, needs_canary
from halab.fault.injection import Fault
from halab.fault.scenario import Scenario
from halab.fault.verdict import Report


def prepare(cloud: Cloud, plan: Plan) -> dict[Step, list[Node]]:
    """Look up each step's victims before the first fault, since a broken cloud cannot tell who has which role.

    A step that hits the node which logs its event is left out.
    """
    victims = {}
    for step in plan.schedule:
        if step.harm is Harm.NAMED:
            victims[step] = list(standard.named_fault(cloud, step.part).nodes)
        elif step.role is not Role.REPORTER:
            find = getattr(targets, step.target.name)
            chosen = find(cloud, *step.target.arguments)
            victims[step] = list(chosen) if step.hits_several else [chosen]
    return victims


def canary(cloud: Cloud, plan: Plan) -> AbstractContextManager[workloads.Canary | None]:
    """Boots the instance that is measured, if the plan harms a compute.

    It boots on the busiest compute, so the victim that `prepare` has found stays the busiest.
    """
    return workloads.canary(cloud) if needs_canary(plan.schedule) else nullcontext()


def scenario(
    cloud: Cloud, victims: dict[Step, list[Node]], seed: int, instance: workloads.Canary | None = None
) -> Scenario:
    """A scenario with the clients of `halab fault run`, which has not begun yet."""
    nodes = dict.fromkeys(node for its_nodes in victims.values() for node in its_nodes)
    return Scenario(cloud, standard.clients(cloud, nodes, instance), seed=seed)


def play(run: Scenario, plan: Plan, victims: dict[Step, list[Node]]) -> Report:
    """Run the scenario through the plan's steps, and judge it. Raises HalabError if a step cannot be taken."""
    with run, ExitStack() as in_place:
        for index, step in enumerate(plan.schedule):
            nodes = victims.get(step, [])
            if step.event:
                event = run.wait_event(step.event, timeout=PATIENCE)
                if step.role is Role.REPORTER:
                    nodes = [run.cloud.node(event.node)]
            in_place.enter_context(run.inject(_fault(run.cloud, step, nodes)))
            if is_last_of_its_block(plan.schedule, index):
                run.sleep(step.seconds)
                in_place.close()
        run.sleep(AFTERMATH)
        if plan.operator:
            standard.operate(run, plan.recovery)
        run.wait_recovered(plan.recovery)
    return standard.report(run, outage=plan.outage, majority=plan.majority)


def _fault(cloud: Cloud, step: Step, nodes: list[Node]) -> Fault:
    if step.harm is Harm.NAMED:
        # Such a step is always a schedule's first, so the cloud is still healthy enough to tell its roles.
        return standard.named_fault(cloud, step.part)
    call = step.fault
    make: Callable[..., Fault] = getattr(faults, call.name)
    if step.role is Role.PAIR:
        return make(*nodes)
    each = [make(node, *call.arguments, **call.options) for node in nodes]
    if len(each) == 1:
        return each[0]
    return faults.Together(each, at_once=True)
