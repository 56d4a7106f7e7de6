"""What is undone on the other members before a controller's VM goes: run by bash, with the cluster's tools faked."""

from __future__ import annotations

import subprocess

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.variant import load
from tests.pure.status_answers import shipped
from tests.recipe.support.rebuild import PROJECT, Witness, node


@pytest.fixture(scope="module")
def topology() -> Topology:
    return derive(load(PROJECT, "collapsed"))


def test_every_member_has_one_other_that_sees_it_off(topology: Topology) -> None:
    graph = plan(topology)
    members = {one.name for one in topology.clusters[0].members}
    for action in ("pacemaker.admit", "rabbitmq.configure"):
        seen = {f"{action}@{name}": graph.by_name[f"{action}@{name}"].members for name in members}
        assert sorted(next(iter(one)) for one in seen.values()) == sorted(members), action
        assert all(name not in graph.by_name[f"{action}@{name}"].members for name in members)


def test_a_leaving_member_is_put_in_standby_until_nothing_runs_on_it(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_mon", node("controller-1", 9) + node("controller-2", 0))
    done = witness.run(topology, "pacemaker.admit@controller-3", "admit_down")
    assert (done.returncode, done.stdout) == (0, "pacemaker: controller-2 stands by\n")
    assert "crm_attribute --node controller-2 --name standby --update on" in witness.asked


def test_a_member_that_is_dead_is_not_waited_for(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_mon", node("controller-2", 5, online="false"))
    assert witness.run(topology, "pacemaker.admit@controller-3", "admit_down").stdout.endswith("stands by\n")


def test_a_cluster_that_does_not_answer_keeps_no_vm_from_being_rebuilt(witness: Witness, topology: Topology) -> None:
    witness.fails("crm_attribute")
    done = witness.run(topology, "pacemaker.admit@controller-3", "admit_down")
    assert (done.returncode, done.stdout) == (0, "pacemaker: controller-2 goes as it is\n")


def test_a_member_that_is_back_takes_part_again(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_attribute", "true\n")
    done = witness.run(topology, "pacemaker.admit@controller-3", "admit")
    assert (done.returncode, done.stdout) == (0, "pacemaker: controller-2 is admitted\n")
    assert "crm_attribute --node controller-2 --name standby --delete" in witness.asked


def test_a_member_that_the_operator_put_in_standby_stays_there(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_attribute", "false\n")
    assert witness.run(topology, "pacemaker.admit@controller-3", "admit").returncode == 0
    assert not [line for line in witness.asked if "--delete" in line]


@pytest.mark.parametrize(("found", "code"), [("warnings", 0), ("errors", 1)])
def test_only_errors_make_a_cib_invalid(witness: Witness, topology: Topology, found: str, code: int) -> None:
    witness.answers("crm_verify", f"Configuration invalid (with {found})\n")
    witness.fails("crm_verify")
    assert witness.run(topology, "pacemaker.admit@controller-3", "checked").returncode == code


def test_a_push_fails_in_maintenance_mode_before_it_changes_anything(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_mon", '<current_dc present="true" with_quorum="true"/>\n')
    witness.answers("crm_attribute", "true\n")
    done = witness.run(topology, "pacemaker.admit@controller-3", "push", MEMBERS="controller-1")
    assert done.returncode == 1
    assert "pcs property set maintenance-mode=false" in done.stderr
    assert all("--query" in line or line.startswith("crm_mon") for line in witness.asked)


def test_rabbitmq_forgets_a_member_that_has_stopped(witness: Witness, topology: Topology, silent_port: str) -> None:
    values = {"MEMBER": "localhost", "PORT": silent_port}
    done = witness.run(topology, "rabbitmq.configure@controller-3", "configure_down", **values)
    assert (done.returncode, done.stdout) == (0, "rabbitmq: localhost is forgotten\n"), done.stderr
    assert witness.asked == ["rabbitmqctl forget_cluster_node rabbit@localhost"]


def test_a_member_that_still_runs_is_stopped_before_it_is_forgotten(
    witness: Witness, topology: Topology, amqp_port: str
) -> None:
    values = {"MEMBER": "localhost", "PORT": amqp_port}
    assert witness.run(topology, "rabbitmq.configure@controller-3", "configure_down", **values).returncode == 0
    assert witness.asked == [
        "rabbitmqctl --node rabbit@localhost stop_app",
        "rabbitmqctl forget_cluster_node rabbit@localhost",
    ]


@pytest.mark.parametrize(("answer", "kept"), [("true", True), ("false", False), (None, True)])
def test_a_stopped_member_sets_its_data_aside_only_if_its_peers_have_forgotten_it(
    witness: Witness, topology: Topology, amqp_port: str, silent_port: str, answer: str | None, kept: bool
) -> None:
    data = witness.root / "rabbitmq" / "mnesia"
    data.mkdir()
    witness.answers("rabbitmqctl", f"{answer}\n")
    witness.edits["*_down) ;; *) put_files"] = "*) :"
    values = {"PEERS": "controller-1/127.0.0.1", "PORT": amqp_port if answer else silent_port}
    done = witness.run(topology, "rabbitmq.configure@controller-3", "rejoin_if_forgotten", **values)
    assert done.returncode == 0, done.stderr
    assert (data.exists(), len(list(data.parent.glob("mnesia*")))) == (kept, 1)


def test_a_member_that_cannot_be_forgotten_is_said_to_be_so(
    witness: Witness, topology: Topology, silent_port: str
) -> None:
    witness.fails("rabbitmqctl")
    values = {"MEMBER": "localhost", "PORT": silent_port}
    done = witness.run(topology, "rabbitmq.configure@controller-3", "configure_down", **values)
    assert done.returncode == 0
    assert "localhost is not forgotten" in done.stdout


def await_rebuilt(witness: Witness, topology: Topology) -> subprocess.CompletedProcess[str]:
    """A part of the push, run by a step of the same recipe that writes no files."""
    values = {"MEMBERS": "controller-1 controller-2", "REMOTES": "compute-1 compute-2"}
    return witness.run(topology, "pacemaker.admit@controller-3", "await_rebuilt", **values)


def test_fencing_resumes_when_whoever_was_rebuilt_has_joined(witness: Witness, topology: Topology) -> None:
    online = '    <node name="{}" id="1" online="true" standby="true" pending="false" type="member"/>\n'
    # compute-2 is new: the cluster does not know it yet, and its own step waits for it
    witness.answers("crm_mon", "".join(map(online.format, ("controller-1", "controller-2", "compute-1"))))
    witness.answers("crm_attribute", "false\n")
    witness.answers("crmadmin", "S_NOT_DC\n")
    done = await_rebuilt(witness, topology)
    assert done.returncode == 0, done.stdout + done.stderr
    assert witness.asked[-1] == "crm_resource --cleanup", "what failed while it was away is no reason to fence it"


@pytest.mark.parametrize(("state", "code"), [("", 1), ("S_PENDING", 1), ("S_ELECTION", 1), ("S_IDLE", 0)])
def test_a_member_whose_former_self_is_still_called_online_has_to_say_itself_that_it_joined(
    witness: Witness, topology: Topology, state: str, code: int
) -> None:
    witness.answers("crm_mon", '<node name="controller-2" id="2" online="true" pending="false"/>\n')
    witness.answers("crmadmin", state)
    done = witness.run(topology, "pacemaker.admit@controller-3", "whole", MEMBERS="controller-2", REMOTES="")
    assert done.returncode == code


@pytest.mark.parametrize("action", ["whole", "online"])
@pytest.mark.parametrize(("role", "code"), [("Starting", 1), ("Started", 0)])
def test_a_remote_node_that_is_called_online_has_not_joined_while_it_is_being_connected(
    witness: Witness, action: str, role: str, code: int
) -> None:
    state = f'<node name="compute-1" online="true" pending="false"/>\n<resource id="compute-1" role="{role}"/>\n'
    witness.answers("crm_mon", state)
    step = {"whole": "pacemaker.admit@controller-3", "online": "remote.joined@controller-1"}[action]
    done = witness.run(shipped("instances", witness.root), step, action, MEMBERS="", REMOTES="compute-1")
    assert done.returncode == code


@pytest.mark.parametrize(("monitor", "seconds"), [('<op name="monitor" interval="60s" timeout="30s"/>', 60), ("", 0)])
def test_fencing_pauses_until_a_monitor_that_fences_has_met_the_new_remote_node(
    witness: Witness, topology: Topology, monitor: str, seconds: int
) -> None:
    witness.answers("cibadmin", monitor)
    witness.edits['sleep "${seconds'] = 'say "${seconds'
    done = witness.run(topology, "pacemaker.admit@controller-3", "await_fencing_monitors")
    assert done.stdout == f"{seconds}\n"


@pytest.mark.parametrize("stonith", ["true", ""])
def test_a_push_without_a_pause_waits_for_nobody(witness: Witness, topology: Topology, stonith: str) -> None:
    witness.answers("crm_attribute", f"{stonith}\n")
    assert await_rebuilt(witness, topology).returncode == 0
    assert not [line for line in witness.asked if line.startswith(("crm_mon", "crm_resource"))]


def test_a_cluster_that_is_new_has_nobody_to_wait_for(witness: Witness, topology: Topology) -> None:
    witness.answers("crm_attribute", "false\n")
    witness.fails("cibadmin")
    assert await_rebuilt(witness, topology).returncode == 0
    assert not [line for line in witness.asked if line.startswith("crm_resource")]


def test_a_node_that_is_not_online_is_waited_for(witness: Witness, topology: Topology) -> None:
    joining = '    <node name="controller-2" id="2" online="true" standby="true" pending="true" type="member"/>\n'
    witness.answers("crm_mon", joining)
    done = witness.run(topology, "pacemaker.admit@controller-3", "whole", MEMBERS="controller-2", REMOTES="")
    assert done.returncode == 1
