"""Members of RabbitMQ whose peer discovery has founded two clusters."""

from __future__ import annotations

import socket
import subprocess

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from tests.recipe.support.rebuild import PROJECT, Witness

OWN = f"rabbit@{socket.gethostname()}"
#: Answers from the files `size.NODE` and `queues.NODE`. After a join the own record names the other cluster too.
RABBITMQCTL = """#!/bin/bash
case $* in
    *list_members*) cat "$FAKE/size.$3" ;;
    *amqqueue:count*) cat "$FAKE/queues.$3" 2>/dev/null || echo 0 ;;
    *join_cluster*)
        echo "rabbitmqctl $*" >>"$FAKE/asked"
        cp "$FAKE/united" "$FAKE"/../rabbitmq/mnesia/*/cluster_nodes.config ;;
esac
"""


def ready(witness: Witness, with_me: str, variant: str = "keepalived") -> subprocess.CompletedProcess[str]:
    """The members are this host, b and c. `with_me`: those of b and c that are in this host's cluster."""
    folder, fake = witness.root / "rabbitmq" / "mnesia" / OWN, witness.root / "fake"
    folder.mkdir(parents=True)
    (folder / "cluster_nodes.config").write_text(" ".join([OWN, *(f"rabbit@{name}" for name in with_me)]))
    (fake / "united").write_text(f"{OWN} rabbit@b rabbit@c")
    for node in (OWN, "rabbit@b", "rabbit@c"):
        mine = node == OWN or node.removeprefix("rabbit@") in with_me
        (fake / f"size.{node}").write_text(str(1 + len(with_me) if mine else 2 - len(with_me)))
    (witness.root / "bin" / "rabbitmqctl").write_text(RABBITMQCTL)
    witness.edits |= {"*) put_files ;;": "*) ;;", "    listening\n": "", "    joined\n": "", "(admitted) ||": "true ||"}
    members = " ".join(f"{name}/127.0.0.1" for name in (socket.gethostname(), "b", "c"))
    return witness.run(derive(load(PROJECT, variant)), "rabbitmq.ready", "ready", MEMBERS=members)


@pytest.mark.parametrize(
    ("with_me", "joins"),
    [
        ("bc", []),
        ("b", [f"rabbitmqctl --node rabbit@c join_cluster {OWN}"]),
        ("", [f"rabbitmqctl --node {OWN} join_cluster rabbit@b"]),
    ],
)
def test_the_smaller_cluster_joins_the_larger_one(witness: Witness, with_me: str, joins: list[str]) -> None:
    done = ready(witness, with_me)
    assert (done.returncode, witness.asked) == (0, joins), done.stderr


def test_pacemaker_does_not_monitor_a_member_while_it_joins(witness: Witness) -> None:
    assert ready(witness, "b", "collapsed").returncode == 0
    before, join, after = witness.asked
    assert before.endswith("--meta --set-parameter maintenance --parameter-value true")
    assert "join_cluster" in join
    assert after.endswith("--meta --delete-parameter maintenance")


def test_a_member_that_has_queues_is_not_erased(witness: Witness) -> None:
    (witness.root / "fake" / "queues.rabbit@c").write_text("4")
    done = ready(witness, "b")
    assert (done.returncode, witness.asked) == (1, [])
    assert "a join would erase 4 queues; run ./halab replace c" in done.stderr
