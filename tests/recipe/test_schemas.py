"""Steps that write a service's database while Galera's members still join: run by bash, with the clients faked."""

from __future__ import annotations

from pathlib import Path

import pytest

from halab.components.plan import plan
from halab.components.recipes.steps import Step
from tests.pure.support.scale import example
from tests.recipe.support.rebuild import Witness

TOPOLOGY = example("full")
STEPS = [step for step in plan(TOPOLOGY).steps if step.action == "schema" or step.name.startswith("keystone.bootstrap")]
#: An empty database, to which each command loses its connection the first LOSSES times.
CLIENTS = """
put_files() { :; }; sleep() { :; }; secret() { :; }; python3() { cat; }; at_head() { false; }
as_user() { echo "$*" >>"$FAKE/asked"; (($(grep -cxF "$*" "$FAKE/asked") > LOSSES)); }
database() { cat >/dev/null; as_user "$@" && echo 0; }
"""


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step.name)
@pytest.mark.parametrize(("losses", "code"), [(2, 0), (3, 1)])
def test_a_schema_step_outlasts_two_lost_connections_and_fails_at_the_third(
    tmp_path: Path, step: Step, losses: int, code: int
) -> None:
    node = Witness(tmp_path)
    node.edits['run_action "$@"'] = f'{CLIENTS}run_action "$@"'
    done = node.run(TOPOLOGY, step.name, step.action, LOSSES=str(losses), CELLS="/dev/null")
    assert done.returncode == code, done.stderr
    assert {node.asked.count(command) for command in node.asked} == {3}
