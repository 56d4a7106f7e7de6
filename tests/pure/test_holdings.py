"""Which of the data that nodes list exists only on those that go."""

from __future__ import annotations

from collections.abc import Mapping
from io import StringIO
from pathlib import Path

import pytest
from rich.console import Console

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import RefusedError
from halab.screen.progress import Reporter
from halab.stack.workspace import Workspace
from halab.up import holdings
from halab.up.holdings import Answer, Holdings, judge, parse, questions

ROOT = Path(__file__).parents[2]
ONE, TWO, THREE = "controller-1", "controller-2", "controller-3"


def judged(said: Mapping[str, str | Answer], *going: str) -> Holdings:
    """`said`: lines of the script by node, with | between fields. All checks answer, unless an Answer is given."""
    topology = derive(load(ROOT, "collapsed"))
    answers = {}
    for node, checks in questions(topology, going).items():
        lines = said.get(node, "")
        ends = "".join(f"\n{check}|answered||" for check in checks)
        answers[node] = lines if isinstance(lines, Answer) else parse((lines + ends).replace("|", "\t"))
    return judge(topology, going, answers)


@pytest.mark.parametrize(
    ("queue", "lost"),
    [
        (f"classic|q|100 {THREE}", "the classic queue q (100 messages)"),
        (f"classic|q|0 {THREE}", "the classic queue q (0 messages)"),
        (f"transient|q|1 {THREE}", "the transient queue q (1 message)"),
        (f"quorum|q|2 {THREE}", "the majority of the quorum queue q (2 messages)"),
        (f"quorum|q|unknown {TWO} {THREE}", "the majority of the quorum queue q"),
        (f"stream|q|unknown {THREE}", "the stream q"),
        (f"classic|q|100 {TWO}", ""),
        (f"transient|q|0 {THREE}", ""),
        (f"quorum|q|unknown {ONE} {TWO} {THREE}", ""),
        (f"stream|q|unknown {TWO} {THREE}", ""),
    ],
)
def test_a_queue_is_lost_if_too_few_of_its_members_stay(queue: str, lost: str) -> None:
    found = judged(dict.fromkeys((ONE, TWO, THREE), f"rabbitmq|{queue}"), THREE)
    assert found == Holdings((f"{THREE} alone holds {lost}",) if lost else ())


def test_rows_are_lost_unless_a_node_that_stays_has_the_same() -> None:
    said = {ONE: "galera|rows|app.t|1", TWO: "galera|rows|app.t|2", THREE: "galera|rows|app.t|2"}
    assert judged(said, ONE).lost == (f"{ONE} alone holds the rows of the non-replicated table app.t",)
    assert judged(said, THREE).lost == ()
    assert len(judged(said, TWO, THREE).lost) == 2


def test_a_key_that_another_node_has_under_another_number_is_not_lost() -> None:
    said = {ONE: "keystone|key|fernet-keys/0|aa", THREE: "keystone|key|fernet-keys/2|aa\nkeystone|key|fernet-keys/0|bb"}
    assert judged(said, THREE).lost == (f"{THREE} alone holds keystone's key fernet-keys/0",)


def test_a_dead_node_is_said_to_be_unasked_and_loses_only_what_its_peers_know_of() -> None:
    dead = {THREE: Answer(problem="it is shut off")}
    found = judged(dead, THREE)
    assert found.lost == ()
    assert found.unasked[0].startswith(f"{THREE} could not be asked about galera, keystone, mounts (it is shut off)")
    assert judged({**dead, ONE: f"rabbitmq|classic|q|unknown {THREE}"}, THREE).lost == (
        f"{THREE} alone holds the classic queue q",
    )


def test_a_long_list_is_cut_and_counted() -> None:
    found = judged({ONE: "\n".join(f"galera|account|u{number}@%|" for number in range(7))}, ONE)
    assert found.lost[4:] == (f"{ONE} alone holds the database account u4@%", f"{ONE} alone holds 2 more of that kind")


def test_a_node_without_data_of_its_own_asks_nobody() -> None:
    assert questions(derive(load(ROOT, "collapsed")), ["gateway-1"]) == {}


def test_up_is_refused_with_the_data_and_the_override_and_only_warned_of_a_silent_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = [Holdings(unasked=("a could not be asked",)), Holdings(lost=("a alone holds q",))]
    monkeypatch.setattr(holdings, "connected", lambda workspace, work: found.pop(0))
    workspace, said = Workspace(ROOT, derive(load(ROOT, "collapsed")), tmp_path), StringIO()
    holdings.require(workspace, [ONE], "./halab up --at-once", Reporter(Console(file=said)))
    assert said.getvalue() == "warning: a could not be asked\n"
    with pytest.raises(RefusedError, match=r"a alone holds q\n.*\./halab up --at-once"):
        holdings.require(workspace, [ONE], "./halab up --at-once", Reporter(Console(file=said)))
