"""What `halab status` makes of a cloud's answers."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab import status
from halab.components.model.topology import Topology, derive
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.components.variant import Service, load
from halab.stack.connection.remote import RemoteError
from halab.status import Health, NodeAnswer, Reason, Report, ServiceLine, Trouble, failures
from halab.status.advice import next_command
from halab.status.answers import CloudAnswer, Reply
from halab.status.assessment import clusters, crm
from halab.status.document import document
from halab.status.polling.script import script, sections
from tests.pure.status_answers import OFF, ROOT, SILENT, change, crm_mon, edit, healthy, reply, shipped
from tests.pure.support.status import render

Answers = dict[str, NodeAnswer]
CONTROLLERS = ("controller-1", "controller-2", "controller-3")
TIMEOUT, REFUSED = Reply("no answer within 5 s", Reason.TIMEOUT), Reply("connection refused", Reason.REQUEST_FAILED)
END = "</pacemaker-result>"


@pytest.fixture(scope="module")
def topology() -> Topology:
    return derive(load(ROOT, "collapsed"))


@pytest.fixture(scope="module")
def instances(tmp_path_factory: pytest.TempPathFactory) -> Topology:
    return shipped("instances", tmp_path_factory.mktemp("instances"))


@pytest.fixture
def answers(topology: Topology) -> Answers:
    return healthy(topology)


def line(report: Report, service: str) -> ServiceLine:
    return next(one for one in report.services if one.service == service)


def failure(resource: str, node: str) -> str:
    attributes = f'op_key="{resource}_monitor_20000" task="monitor" node="{node}" exitstatus="not running"'
    return f"<failures><failure {attributes}/></failures>{END}"


def stop(answers: Answers, resource: str, node: str) -> None:
    """As Pacemaker stops an instance."""
    agent = f'resource_agent="x:{resource}" role="Started"'
    running = f'{agent} active="true" failed="false" blocked="false"><node name="{node}"/>'
    edit(answers, "crm", running, f'{agent} active="false">')
    edit(answers, "units", f"{Service(resource).units[0]} active", f"{Service(resource).units[0]} inactive", node)


@pytest.mark.parametrize("name", sorted(path.name.split(".")[1] for path in ROOT.glob("stacks/**/Pulumi.*.yaml")))
def test_every_shipped_stack_can_be_healthy_failed_and_unknown(name: str, tmp_path: Path) -> None:
    topology = shipped(name, tmp_path)
    answers = healthy(topology)
    for node in topology.running(Service.GALERA):
        size = len(topology.voters(Service.GALERA))
        edit(answers, "galera", "size\t3", f"size\t{size}", node.name)
    report = status.report(topology, answers, {})
    assert (report.health, report.troubles, next_command(topology, report)) == (Health.HEALTHY, (), "")
    assert {one.service for one in report.services} == {s for node in topology.nodes for s in node.services}
    assert status.report(topology, dict.fromkeys(answers, OFF), {}).health is Health.FAILED
    assert status.report(topology, dict.fromkeys(answers, SILENT), {}).health is Health.UNKNOWN


def test_every_service_has_units() -> None:
    assert [service for service in Service if not service.units] == []


def test_a_healthy_cloud_fits_one_screen(topology: Topology, answers: Answers) -> None:
    shown = render(status.report(topology, answers, {"controller-1": 13.4}))
    assert shown.endswith("collapsed is healthy\n")
    assert "13.4 s" in shown
    assert "never" in shown
    assert shown.count("\n") <= 48


def test_a_cloud_of_several_clusters_is_judged_cluster_by_cluster() -> None:
    topology = derive(load(ROOT, "segregated"))
    answers = healthy(topology)
    report = status.report(topology, answers, {})
    assert [line.partition(":")[0] for line in report.clusters] == ["control", "data", "proxy", "queue"]
    assert sorted(one.target for one in report.fencing) == sorted(node.name for node in topology.nodes)
    members = next(cluster.members for cluster in topology.clusters if cluster.name == "data")
    edit(answers, "crm", 'with_quorum="true"', 'with_quorum="false"', *(node.name for node in members))
    assert status.report(topology, answers, {}).troubles == ("cluster data: no quorum",)


def test_without_one_controller_the_cloud_serves_and_counts_its_members(topology: Topology, answers: Answers) -> None:
    answers["controller-1"] = OFF
    for name in CONTROLLERS[1:]:
        change(answers, name, crm=crm_mon(topology, offline="controller-1"))
    edit(answers, "galera", "size\t3", "size\t2")
    edit(answers, "rabbitmq", str(topology.node("controller-1").ip), "")
    report = status.report(topology, answers, {})
    assert (report.health, report.reason, report.serves) == (Health.DEGRADED, Reason.NODE_OFF, True)
    assert report.troubles == (
        "controller-1: shut off",
        *(f"{service} on {node}: 2 of 3 members" for service in ("galera", "rabbitmq") for node in CONTROLLERS[1:]),
    )
    assert report.serving(Service.GALERA) == report.serving(Service.RABBITMQ) == set(CONTROLLERS[1:])
    assert next_command(topology, report).startswith("./halab up (")


def test_nodes_that_do_not_answer_are_unknown_and_nothing_is_called_stopped(
    topology: Topology, answers: Answers
) -> None:
    report = status.report(topology, answers | dict.fromkeys(CONTROLLERS, SILENT), {})
    assert (report.health, report.reason, report.serves) == (Health.UNKNOWN, Reason.NODE_UNREACHABLE, False)
    assert {vip.owner for vip in report.vips} == {one.state for one in report.fencing} == {"unknown"}
    assert {one.state for one in line(report, "haproxy").members} == {"unknown"}
    assert not [word for word in ("nobody", "stopped", "not started", "primary") if word in render(report)]
    assert next_command(topology, report).startswith("./halab console controller-1 --log")


def test_a_vip_that_answers_serves_although_its_holder_does_not(topology: Topology, answers: Answers) -> None:
    cloud = CloudAnswer({service: Reply("answers") for vip in topology.vips for service in vip.services})
    report = status.report(topology, answers | {"controller-2": SILENT}, {}, cloud)
    assert (report.health, report.troubles) == (Health.DEGRADED, ("controller-2: no answer within 16 s",))


def test_a_vip_fails_on_two_nodes_on_none_and_when_its_request_does(topology: Topology, answers: Answers) -> None:
    vip = topology.vips[0]
    refused = status.report(topology, answers, {}, CloudAnswer({vip.services[0]: REFUSED}))
    assert refused.troubles == ("VIP galera: galera through HAProxy on controller-2: connection refused",)
    change(answers, "controller-3", addresses=str(vip.ip))
    twice = status.report(topology, answers, {})
    assert (twice.vips[0].owner, twice.reason) == ("controller-2, controller-3", Reason.VIP_DUPLICATED)
    edit(answers, "addresses", str(vip.ip), "")
    unheld = status.report(topology, answers, {})
    assert (unheld.vips[0].owner, unheld.reason) == ("nobody", Reason.VIP_UNHELD)
    assert refused.health is twice.health is unheld.health is Health.FAILED


@pytest.mark.parametrize(
    ("old", "new", "named", "command"),
    [
        ('stonith-enabled="true"', 'stonith-enabled="false"', "stonith-enabled=false", "up --repair"),
        ('"haproxy" managed="true"', '"haproxy" managed="false"', "haproxy-clone is not managed", "up --repair"),
        ('"vip-galera" managed="true"', '"vip-galera" managed="false" maintenance="true"', "maintenance=", "--repair"),
        ('"memcached-clone" disabled="false"', '"memcached-clone" disabled="true"', "target-role=", "up --repair"),
        ('stop-all-resources="false"', 'stop-all-resources="true"', "stop-all-resources=true", "up --repair"),
        ('id="vip-glance"', 'id="mine"', "lacks the resources vip-glance", "up --repair"),
        ('maintenance-mode="false"', 'maintenance-mode="true"', "maintenance-mode=true", "maintenance-mode --delete"),
        ('"controller-3" online', '"controller-3" standby="true" online', "standby", "controller-3 --name standby"),
        ('"controller-3" online', '"controller-3" maintenance="true" online', "maintenance", "3 --name maintenance"),
        ('"controller-3" online="true"', '"controller-3" online="false"', "OFFLINE", "logs controller-3"),
    ],
)
def test_a_changed_cluster_setting_is_named_with_the_command_that_undoes_it(
    topology: Topology, answers: Answers, old: str, new: str, named: str, command: str
) -> None:
    edit(answers, "crm", old, new)
    report = status.report(topology, answers, {})
    assert report.health is Health.DEGRADED
    assert [named in trouble for trouble in report.troubles] == [True]
    assert command in next_command(topology, report)


def test_a_remote_node_is_not_blamed_for_the_maintenance_of_its_cluster(topology: Topology, answers: Answers) -> None:
    edit(answers, "crm", '"compute-1" online', '"compute-1" maintenance="true" online')
    assert "--node compute-1 --name maintenance" in next_command(topology, status.report(topology, answers, {}))
    edit(answers, "crm", 'maintenance-mode="false"', 'maintenance-mode="true"')
    edit(answers, "crm", 'managed="true"', 'managed="false"')
    report = status.report(topology, answers, {})
    assert report.troubles == ("cluster core: nothing is supervised (maintenance-mode=true)",)


def test_the_user_s_own_resources_do_not_count(topology: Topology, answers: Answers) -> None:
    edit(answers, "crm", "<resources>", '<resources><resource id="mine" managed="false" target_role="Stopped"/>')
    assert status.report(topology, answers, {}).healthy


def test_a_fence_device_that_is_stopped_degrades_the_cloud(topology: Topology, answers: Answers) -> None:
    edit(answers, "crm", 'fence_xvm" role="Started" active="true"', 'fence_xvm" role="Stopped" active="false"')
    report = status.report(topology, answers, {})
    assert report.troubles == ("cluster core: its fence devices are not started",)
    assert {(one.started, one.state) for one in report.fencing} == {(False, "not started")}


def test_the_cluster_is_seen_through_a_member_with_quorum(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", crm=crm_mon(topology, offline="controller-2", quorum=False))
    assert status.report(topology, answers, {}).problems == ()


def test_a_stopped_pacemaker_differs_from_one_that_hangs(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", crm='<pacemaker-result><status code="102"/></pacemaker-result>')
    change(answers, "controller-2", **{"crm": "", "crm timeout": ""})
    nodes = {node.name: (node.cluster, node.reason) for node in status.report(topology, answers, {}).nodes}
    assert nodes["controller-1"] == ("stopped", Reason.CLUSTER_STOPPED)
    assert nodes["controller-2"] == ("unknown", Reason.CLUSTER_TIMEOUT)


def test_a_past_failure_is_history_until_its_resource_stays_stopped(topology: Topology, answers: Answers) -> None:
    def outdated() -> list[tuple[str, str]]:
        return clusters.outdated(topology, topology.clusters[0], crm.parse(answers["controller-1"].said["crm"]))

    edit(answers, "crm", END, failure("memcached", "controller-3"))
    report = status.report(topology, answers, {})
    assert report.healthy
    assert "history: memcached_monitor_20000 failed on controller-3: not running" in render(report)
    assert outdated() == [("memcached", "controller-3")]
    stop(answers, "memcached", "controller-3")
    reply(answers, "controller-3", "memcached", REFUSED)
    report = status.report(topology, answers, {})
    assert report.troubles == ("memcached on controller-3: stopped after a failure",)
    assert "crm_resource --cleanup --resource memcached" in next_command(topology, report)
    assert outdated() == []


def test_only_halab_s_failure_records_are_cleared_through_the_first_member_with_quorum(topology: Topology) -> None:
    failed = failure("memcached", "controller-3").replace("</failures>", "") + failure("users-own", "controller-3")
    seen = {
        "controller-2": crm_mon(topology, quorum=False),
        "controller-3": crm_mon(topology).replace(END, failed.replace(f"{END}<failures>", "")),
    }
    assert len(crm.parse(seen["controller-3"]).failures) == 2
    cleared = []

    async def execute(node: str, script: str, timeout: float) -> SimpleNamespace:
        if node not in seen:
            raise RemoteError(node, "no answer")
        if script != crm.COMMAND:
            cleared.extend((node, line) for line in script.splitlines() if "--cleanup" in line)
        return SimpleNamespace(stdout=seen[node])

    remote = SimpleNamespace(execute=execute)
    assert asyncio.run(failures.clear(topology, topology.clusters[0], remote, clusters.own_failures, 1)) == 1
    assert cleared == [("controller-3", "crm_resource --cleanup --resource memcached --node controller-3")]


def test_a_ban_is_named_only_where_it_stops_a_service(topology: Topology, answers: Answers) -> None:
    bans = '<ban resource="vip-galera" node="controller-1"/><ban resource="memcached-clone" node="controller-3"/>'
    edit(answers, "crm", END, f"<bans>{bans}</bans>{END}")
    stop(answers, "memcached", "controller-3")
    reply(answers, "controller-3", "memcached", REFUSED)
    report = status.report(topology, answers, {})
    assert [cause.reason for cause in report.causes] == [Reason.BANNED]
    assert "crm_resource --clear --resource memcached-clone" in next_command(topology, report)


@pytest.mark.parametrize(("role", "failed"), [("Started", "true"), ("Stopping", "false"), ("Demoting", "false")])
@pytest.mark.parametrize("service", ["rabbitmq", "galera"])
def test_a_member_that_answers_while_pacemaker_stops_it_is_degraded(
    topology: Topology, answers: Answers, service: str, role: str, failed: str
) -> None:
    instance = '"x:{}" role="{}" active="true" failed="{}" blocked="false"><node name="controller-2"/>'
    edit(answers, "crm", instance.format(service, "Started", "false"), instance.format(service, role, failed))
    report = status.report(topology, answers, {})
    assert report.health is Health.DEGRADED
    assert report.troubles[0].startswith(f"{service} on controller-2: answers, but Pacemaker's state is")


def test_a_database_member_that_takes_no_writes_has_failed(topology: Topology, answers: Answers) -> None:
    edit(answers, "galera", "Synced", "Donor/Desynced", "controller-1")
    assert "controller-1" in status.report(topology, answers, {}).serving(Service.GALERA)
    reply(answers, "controller-1", "galera", Reply("cannot write", Reason.NOT_WRITABLE))
    report = status.report(topology, answers, {})
    assert (report.health, report.reason) == (Health.DEGRADED, Reason.NOT_WRITABLE)
    assert "controller-1" not in report.serving(Service.GALERA)


def test_only_a_database_without_any_primary_component_needs_recover(topology: Topology, answers: Answers) -> None:
    edit(answers, "galera", "\tPrimary", "\tnon-Primary", "controller-3")
    report = status.report(topology, answers, {})
    assert (report.health, next_command(topology, report).split()[1]) == (Health.DEGRADED, "logs")
    edit(answers, "galera", "\tPrimary", "\tnon-Primary")
    report = status.report(topology, answers, {})
    assert (report.health, report.troubles[0]) == (Health.FAILED, "galera: no primary component")
    assert next_command(topology, report).startswith("./halab recover (")


def test_a_rabbitmq_member_without_a_majority_has_failed(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", rabbitmq=f"{topology.node('controller-1').ip}\n127.0.0.1")
    member = line(status.report(topology, answers, {}), "rabbitmq").members[0]
    assert (member.state, member.health) == ("1 of 3 members", Health.FAILED)


def test_a_rabbitmq_member_whose_quorum_queues_have_stopped_has_failed(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", **{"raft stopped": ""})
    service = line(status.report(topology, answers, {}), "rabbitmq")
    assert (service.members[0].health, service.members[0].reason) == (Health.FAILED, Reason.QUEUES_STOPPED)
    assert service.health is Health.DEGRADED


def test_an_alarm_of_rabbitmq_fails_the_cloud(topology: Topology, answers: Answers) -> None:
    for name in CONTROLLERS:
        reply(answers, name, "rabbitmq", Reply("blocked", Reason.ALARM))
    report = status.report(topology, answers, {})
    assert (report.health, report.reason) == (Health.FAILED, Reason.ALARM)


def test_a_hung_haproxy_is_blamed_and_not_the_apis_behind_it(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-2", **{"haproxy": "", "haproxy timeout": ""})
    for name in CONTROLLERS:
        reply(answers, name, "glance", Reply("not checked: keystone's VIP does not answer", Reason.NOT_CHECKED))
    report = status.report(topology, answers, {}, CloudAnswer({"keystone": TIMEOUT}))
    assert report.troubles == (
        "haproxy on controller-2: no answer in time",
        "VIP keystone: keystone through HAProxy on controller-2: no answer within 5 s",
    )
    assert report.health is Health.UNKNOWN


def test_a_process_that_a_signal_stopped_is_named_once(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", frozen="pacemaker mariadbd\nglance-api uwsgi\ncorosync corosync")
    report = status.report(topology, answers, {})
    assert [cause.subject for cause in report.causes] == ["corosync", "pacemaker", "glance-api"]
    assert report.serving(Service.GALERA) == set(CONTROLLERS[1:])
    assert "ssh controller-1 -- systemctl kill --signal=CONT corosync" in next_command(topology, report)


def test_an_api_is_judged_by_its_own_request_first_and_then_by_haproxy(topology: Topology, answers: Answers) -> None:
    reply(answers, "controller-1", "keystone", Reply("answers HTTP 500", Reason.REQUEST_FAILED))
    edit(answers, "haproxy", "keystone,controller-3,0,UP", "keystone,controller-3,0,MAINT", "controller-2")
    members = line(status.report(topology, answers, {}), "keystone").members
    assert [one.reason for one in members] == [Reason.REQUEST_FAILED, None, Reason.NOT_IN_PROXY]


@pytest.mark.parametrize("backend", ["glance", "glance-transfers"])
def test_a_queue_in_haproxy_is_shown(topology: Topology, answers: Answers, backend: str) -> None:
    edit(answers, "haproxy", f"{backend},BACKEND,0", f"{backend},BACKEND,4", "controller-2")
    report = status.report(topology, answers, {})
    assert (report.health, report.troubles) == (Health.DEGRADED, ("glance: 4 requests wait in HAProxy's queue",))


@pytest.mark.parametrize(("queues", "reported"), [("0 9", 0), ("1 0", 0), ("1 2", 2)])
def test_only_a_queue_that_is_still_there_a_second_later_is_reported(
    topology: Topology, tmp_path: Path, queues: str, reported: int
) -> None:
    programs = dict.fromkeys(("crm_mon", "mysql", "mountpoint", "systemctl", "sleep"), ":")
    programs["socat"] = f"set -- {queues}; [ ! -e asked ] || shift; : >asked; echo glance,BACKEND,$1,9"
    for name, body in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    text = PLAIN_CLIENTS + script(topology, topology.node("controller-1"), 30)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-s"], input=text, capture_output=True, text=True, env=environment, cwd=tmp_path)
    assert sections(done.stdout)["haproxy"] == f"glance,BACKEND,{reported},9"


def test_only_a_full_poll_asks_for_stuck_resources(instances: Topology) -> None:
    controller = instances.node("controller-1")
    assert "HAVING age" in script(instances, controller, 3)
    assert "HAVING age" not in script(instances, controller, 3, gently=True)


def test_glance_needs_its_shared_storage(topology: Topology, answers: Answers) -> None:
    change(answers, "controller-1", **{"mount /var/lib/glance/images": ""})
    change(answers, "controller-2", **{"mount /var/lib/glance/images timeout": ""})
    members = line(status.report(topology, answers, {}), "glance").members
    assert [one.health for one in members] == [Health.FAILED, Health.UNKNOWN, Health.HEALTHY]


def test_a_failed_unit_degrades_its_node(topology: Topology, answers: Answers) -> None:
    change(answers, "storage-1", failed="cron.service loaded failed failed Regular jobs")
    report = status.report(topology, answers, {})
    assert (report.health, report.troubles) == (Health.DEGRADED, ("storage-1: failed units: cron.service",))


@pytest.mark.parametrize("unit", ["heat-engine", "neutron-periodic-workers", "nova-conductor", "cinder-scheduler"])
def test_a_stopped_worker_degrades_its_service_and_fails_it_on_all_nodes(instances: Topology, unit: str) -> None:
    answers = healthy(instances)
    edit(answers, "units", f"{unit} active", f"{unit} inactive", "controller-2")
    report = status.report(instances, answers, {})
    assert report.health is Health.DEGRADED
    assert report.troubles == (f"{unit.partition('-')[0]} on controller-2: {unit} is inactive",)
    assert next_command(instances, report).startswith("./halab up --repair --stack instances (")
    edit(answers, "units", f"{unit} active", f"{unit} inactive")
    assert status.report(instances, answers, {}).health is Health.FAILED


def test_a_worker_that_runs_must_also_report_in(instances: Topology) -> None:
    reporting = {(unit, node.name): True for node in instances.nodes for s in node.services for unit in s.units}
    reporting |= {("cinder-volume", "instances@nfs"): True, ("nova-compute", "a-compute-that-was-removed"): False}
    cloud = CloudAnswer(reporting=reporting, listed=frozenset({"nova", "cinder", "heat", "neutron"}))
    assert status.report(instances, healthy(instances), {}, cloud).healthy
    silent = {("nova-scheduler", "controller-3"), ("ovn-controller", "compute-1"), ("cinder-volume", "instances@nfs")}
    report = status.report(
        instances, healthy(instances), {}, replace(cloud, reporting=reporting | dict.fromkeys(silent, False))
    )
    assert report.troubles == (
        "nova on controller-3: nova-scheduler does not report to nova",
        "cinder-volume on controller-1: cinder-volume does not report to cinder",
        "nova-compute on compute-1: ovn-controller does not report to neutron",
    )
    assert "controller-3 --stack instances -- systemctl restart nova-scheduler" in next_command(instances, report)


def test_a_service_that_runs_alone_fails_on_two_nodes_and_on_none(instances: Topology) -> None:
    answers = healthy(instances)
    states = [one.state for one in line(status.report(instances, answers, {}), "cinder-volume").members]
    assert states == ["active", "waits", "waits"]
    edit(answers, "units", "cinder-volume inactive", "cinder-volume active", "controller-3")
    report = status.report(instances, answers, {})
    assert report.troubles == ("cinder-volume: runs on controller-1 and controller-3 at once",)
    edit(answers, "units", "cinder-volume active", "cinder-volume inactive")
    assert report.health is status.report(instances, answers, {}).health is Health.FAILED


def test_a_stranded_instance_is_on_the_screen_however_much_else_is_wrong(instances: Topology) -> None:
    stranded = Trouble("instance vm was not rebuilt", Reason.INSTANCE_STRANDED, subject="1234")
    answers = dict.fromkeys(healthy(instances), OFF)
    assert stranded.text in render(status.report(instances, answers, {}, CloudAnswer(stranded=(stranded,))))


@pytest.mark.parametrize("reason", list(Reason))
def test_every_reason_has_a_command(topology: Topology, reason: Reason) -> None:
    report = Report("collapsed", (), (), (), (), (), (Trouble("text", reason),))
    assert next_command(topology, report).split()[1] in {
        "up",
        "recover",
        "logs",
        "ssh",
        "console",
        "status",
        "env",
        "doctor",
        "verify",
    }


def test_the_json_keeps_well_beside_health_and_reason(topology: Topology, answers: Answers) -> None:
    reply(answers, "controller-1", "memcached", TIMEOUT)
    found = json.loads(json.dumps(document(status.report(topology, answers, {}))))
    assert (found["well"], found["health"], found["reason"], found["history"]) == (False, "degraded", "timeout", [])
    member = next(one for one in found["services"] if one["service"] == "memcached")["members"][0]
    assert (member["well"], member["health"], member["reason"]) == (False, "unknown", "timeout")
    assert (found["vips"][0]["owner"], found["vips"][0]["well"], found["nodes"][0]["well"]) == (
        "controller-2",
        True,
        True,
    )


@pytest.mark.skipif(shutil.which("ss") is None, reason="iproute2 is not installed")
def test_programs_that_hang_on_a_node_time_out_together_and_the_rest_is_answered(
    topology: Topology, tmp_path: Path
) -> None:
    programs = dict.fromkeys(("crm_mon", "mysql", "socat", "mountpoint"), "exec sleep 60")
    programs["systemctl"] = '[ "$1" != is-active ] || { shift; for unit; do echo inactive; done; }'
    for name, body in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    text, began = PLAIN_CLIENTS + script(topology, topology.node("controller-1"), 2), time.monotonic()
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-s"], input=text, capture_output=True, text=True, timeout=60, env=environment)
    assert (done.returncode, time.monotonic() - began < 8) == (0, True)
    answer = NodeAnswer("running", sections(done.stdout))
    assert all(map(answer.timed_out, ("crm", "galera", "haproxy", "mount /var/lib/glance/images")))
    assert answer.pairs("units")["keystone"] == "inactive"
    assert {"up", "addresses", "failed", "frozen", "rabbitmq"} <= set(answer.said)
