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
    Harm,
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
    """The name of a schedule's test and of its file. A long name is cut, and a digest keeps it apart from others."""
    words = re.sub(r"[^a-z0-9]+", "_", described(schedule).lower().replace("'s", ""))
    if len(words) > _LONGEST_NAME:
        digest = hashlib.sha256(words.encode()).hexdigest()[:6]
        whole_words = words[:_LONGEST_NAME].rpartition("_")[0]
        words = f"{whole_words}_{digest}"
    return f"test_{words}"


def test_file(stack: str, plan: Plan, seed: int, remarks: Sequence[str]) -> str:
    """The source of a test that runs the plan on that stack. `remarks` become its docstring, and may be any text."""
    docstring = '"""' + "\n\n".join(map(_paragraph, remarks)) + '\n"""'
    heading = f'@pytest.mark.halab("{stack}")\ndef {test_name(plan.schedule)}(cloud: Cloud) -> None:'
    body = textwrap.indent("\n".join(_body(plan, seed)), _INDENT)
    imports = _IMPORTS
    if needs_canary(plan.schedule):
        imports += ", workloads"
    return f"{docstring}\n\n{imports}\n\n\n{heading}\n{body}\n"


def _paragraph(remark: str) -> str:
    """A remark, wrapped and escaped so that it cannot end the docstring."""
    printable = "".join(character if character.isprintable() else " " for character in remark)
    return textwrap.fill(printable, 110).replace("\\", "\\\\").replace('"""', r"\"\"\"")


def _body(plan: Plan, seed: int) -> Iterator[str]:
    """The test's statements: find the victims, run the scenario, and judge it."""
    steps_by_variable = {_variable(step): step for step in plan.schedule if step.role is not Role.REPORTER}
    victims = []
    for variable, step in steps_by_variable.items():
        if step.harm is Harm.NAMED:
            yield f"{variable} = standard.named_fault(cloud, {_literal(step.part)})"
            victims.append(f"*{variable}.nodes")
            continue
        yield f"{variable} = targets.{_call(step.target, 'cloud')}"
        victims.append(f"*{variable}" if step.hits_several else variable)
    arguments = ["cloud", f"[{', '.join(victims)}]"]
    margin = ""
    if needs_canary(plan.schedule):
        yield "with workloads.canary(cloud) as canary:"
        arguments.append("canary")
        margin = _INDENT
    yield f"{margin}with Scenario(cloud, standard.clients({', '.join(arguments)}), seed={seed}) as run:"
    for line in _scenario(plan):
        yield margin + _INDENT + line
    yield f"report = {_report(plan)}"
    yield "assert report.ok, report"


def _report(plan: Plan) -> str:
    arguments = ["run"]
    if plan.outage is not None:
        arguments.append(f"outage={plan.outage}")
    if not plan.majority:
        arguments.append("majority=False")
    return f"standard.report({', '.join(arguments)})"


def _scenario(plan: Plan) -> Iterator[str]:
    """The statements inside `with Scenario(...)`. A step that overlaps another is nested in that one's block."""
    margin = ""
    for index, step in enumerate(plan.schedule):
        for line in _injection(step):
            yield margin + line
        margin += _INDENT
        if is_last_of_its_block(plan.schedule, index):
            yield margin + (f"run.sleep({step.seconds})" if step.seconds else "pass")
            margin = ""
    yield f"run.sleep({AFTERMATH})"
    if plan.operator:
        yield f"standard.operate(run, timeout={plan.recovery})"
    yield f"run.wait_recovered(timeout={plan.recovery})"


def _injection(step: Step) -> Iterator[str]:
    """The statements that wait for a step's event and open the block of its fault."""
    if step.event:
        waiting = f'run.wait_event("{step.event}", timeout={PATIENCE})'
        if step.role is Role.REPORTER:
            yield f"reporter = cloud.node({waiting}.node)"
        else:
            yield waiting
    if step.role in (Role.MAJORITY, Role.ALL):
        yield f"each = [faults.{_call(step.fault, 'node')} for node in {_variable(step)}]"
    yield f"with run.inject({_fault(step)}):"


def _variable(step: Step) -> str:
    """The name of the test's variable for that step's victims, or for the whole fault if an extension makes it."""
    if step.harm is Harm.NAMED:
        return "fault"
    if step.role is Role.REPORTER or not step.target.arguments:
        return str(step.role)
    service = str(step.target.arguments[0]).replace("-", "_")
    if step.role is Role.ALL:
        return f"{service}_members"
    return f"{service}_{step.role}"


def _fault(step: Step) -> str:
    """The expression for a step's fault."""
    if step.harm is Harm.NAMED:
        return _variable(step)
    if step.role is Role.PAIR:
        return f"faults.{_call(step.fault, '*' + _variable(step))}"
    if step.hits_several:
        return "faults.Together(each, at_once=True)"
    return f"faults.{_call(step.fault, _variable(step))}"


def _call(call: Call, first: str) -> str:
    """The source of a call. `first` is the source of its first argument."""
    arguments = [first, *map(_literal, call.arguments)]
    arguments += [f"{name}={_literal(value)}" for name, value in call.options.items()]
    return f"{call.name}({', '.join(arguments)})"


def _literal(value: object) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)
