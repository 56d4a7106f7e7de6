"""The pytest file that replays a finding. Pure."""

from __future__ import annotations

import hashlib
import json
import re
import textwrap
from collections.abc import Iterator, Sequence

from halab.fault.explore.plan import Plan
from halab.fault.explore.schedule import (
    AFTERMATH,
    PATIENCE,
    Call,
    Role,
    Schedule,
    Step,
    described,
    is_last_of_its_block,
    needs_canary,
)

_INDENT = "    "
_LONGEST_NAME = 80
_IMPORTS = "import pytest\n\nfrom halab import Cloud\nfrom halab.fault import Scenario, faults, standard, targets"


def test_name(schedule: Schedule) -> str:
    """Also the name of its file. A long one is cut, and ends with a digest that keeps it apart from others."""
    words = re.sub(r"[^a-z0-9]+", "_", described(schedule).lower().replace("'s", ""))
    if len(words) > _LONGEST_NAME:
        words = f"{words[:_LONGEST_NAME].rpartition('_')[0]}_{hashlib.sha256(words.encode()).hexdigest()[:6]}"
    return f"test_{words}"


def test_file(stack: str, plan: Plan, seed: int, remarks: Sequence[str]) -> str:
    """`remarks` are the paragraphs of its docstring. They may contain any text."""
    docstring = '"""' + "\n\n".join(map(_paragraph, remarks)) + '\n"""'
    heading = f'@pytest.mark.halab("{stack}")\ndef {test_name(plan.schedule)}(cloud: Cloud) -> None:'
    body = textwrap.indent("\n".join(_body(plan, seed)), _INDENT)
    imports = _IMPORTS + ", workloads" * needs_canary(plan.schedule)
    return f"{docstring}\n\n{imports}\n\n\n{heading}\n{body}\n"


def _paragraph(remark: str) -> str:
    printable = "".join(character if character.isprintable() else " " for character in remark)
    return textwrap.fill(printable, 110).replace("\\", "\\\\").replace('"""', r"\"\"\"")


def _body(plan: Plan, seed: int) -> Iterator[str]:
    with_role = {_variable(step): step for step in plan.schedule if step.role is not Role.REPORTER}
    for variable, step in with_role.items():
        yield f"{variable} = targets.{_call(step.target, 'cloud')}"
    victims = ", ".join("*" * step.hits_several + variable for variable, step in with_role.items())
    has_canary = needs_canary(plan.schedule)
    if has_canary:
        yield "with workloads.canary(cloud) as canary:"
    margin = _INDENT * has_canary
    clients = f"standard.clients(cloud, [{victims}]{', canary' * has_canary})"
    yield f"{margin}with Scenario(cloud, {clients}, seed={seed}) as run:"
    yield from (margin + _INDENT + line for line in _scenario(plan))
    limits = [f"outage={plan.outage}"] * (plan.outage is not None) + ["majority=False"] * (not plan.majority)
    yield f"report = standard.report({', '.join(['run', *limits])})"
    yield "assert report.ok, report"


def _scenario(plan: Plan) -> Iterator[str]:
    depth = 0
    for index, step in enumerate(plan.schedule):
        margin = _INDENT * depth
        if step.event:
            awaited = f'run.wait_event("{step.event}", timeout={PATIENCE})'
            yield margin + (f"reporter = cloud.node({awaited}.node)" if step.role is Role.REPORTER else awaited)
        if step.hits_several and step.role is not Role.PAIR:
            yield f"{margin}each = [faults.{_call(step.fault, 'node')} for node in {_variable(step)}]"
        yield f"{margin}with run.inject({_fault(step)}):"
        depth += 1
        if is_last_of_its_block(plan.schedule, index):
            yield _INDENT * depth + (f"run.sleep({step.seconds})" if step.seconds else "pass")
            depth = 0
    yield f"run.sleep({AFTERMATH})"
    if plan.operator:
        yield f"standard.operate(run, timeout={plan.recovery})"
    yield f"run.wait_recovered(timeout={plan.recovery})"


def _variable(step: Step) -> str:
    if step.role is Role.REPORTER or not step.target.arguments:
        return str(step.role)
    service = str(step.target.arguments[0]).replace("-", "_")
    return f"{service}_{'members' if step.role is Role.ALL else step.role}"


def _fault(step: Step) -> str:
    if step.role is Role.PAIR:
        return f"faults.{_call(step.fault, '*' + _variable(step))}"
    if step.hits_several:
        return "faults.Together(each, at_once=True)"
    return f"faults.{_call(step.fault, _variable(step))}"


def _call(call: Call, first: str) -> str:
    options = (f"{name}={_literal(value)}" for name, value in call.options.items())
    return f"{call.name}({', '.join((first, *map(_literal, call.arguments), *options))})"


def _literal(value: object) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)
