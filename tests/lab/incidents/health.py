"""What `status` says of changed cluster settings, alarms, hung processes, silent nodes and past failures."""

from __future__ import annotations

import json
import shlex
import time
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest

from halab import Cloud, children
from halab.components.cluster import fencing
from halab.components.services.openstack import KEYSTONE
from halab.fault import targets
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.status import failures
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import sh, undone

READ_ONLY = "mysql -e 'SET GLOBAL read_only = %s'"


def status(cloud: Cloud) -> Any:
    """The report; its exit code has to agree with it."""
    began = time.monotonic()
    done = children.ask([ROOT / "halab", "status", "--json"], env=cli(cloud).environment, timeout=LIMIT)
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    print(f"[lab] status: {time.monotonic() - began:.1f} s: {report['health']} {report['troubles']} {report['next']}")
    assert (done.returncode, report["well"]) == ((0, True) if report["health"] == "healthy" else (1, False))
    return report


def assert_healthy_until(cloud: Cloud, work: Future[object]) -> None:
    reports = []
    while not work.done():
        reports.append(status(cloud))
        time.sleep(5)
    work.result()
    print(f"[lab] {len(reports)} polls")
    assert [report["troubles"] for report in reports if not report["well"]] == []


def members(report: Any, service: str) -> dict[str, Any]:
    """The reason of each member of the service."""
    line = next(line for line in report["services"] if line["service"] == service)
    return {member["node"]: member["reason"] for member in line["members"]}


def follow(cloud: Cloud, report: Any) -> str:
    """Runs the command that the report advises."""
    return cli(cloud).run(*shlex.split(report["next"].rpartition(" (")[0])[1:])


@contextmanager
def changed(cloud: Cloud, node: str, do: str, undo: str) -> Iterator[None]:
    with undone(cloud, node, do, undo):
        yield
    cloud.wait_healthy(300)


def hung(resource: str, *units: str) -> tuple[str, str]:
    """The commands that stop and continue units. Pacemaker would otherwise restart the resource meanwhile."""
    meta, names = f"crm_resource --resource {resource} --meta", " ".join(units)
    return (
        f"{meta} --set-parameter maintenance -v true && crm_resource --wait && systemctl kill -s STOP {names}",
        f"systemctl kill -s CONT {names}; {meta} --delete-parameter maintenance",
    )


class TestHealth:
    @pytest.mark.thorough
    def test_status_names_fencing_that_is_off_and_a_clone_that_is_not_managed(self, cloud: Cloud) -> None:
        fencing, meta = "crm_attribute -n stonith-enabled -v", "crm_resource --resource haproxy-clone --meta"
        do = f"{fencing} false && {meta} --set-parameter is-managed -v false"
        with changed(cloud, "controller-1", do, f"{fencing} true; {meta} --delete-parameter is-managed"):
            report = status(cloud)
        assert (report["health"], report["reason"]) == ("degraded", "fencing_off")
        assert report["troubles"] == [
            "cluster core: fencing is off (stonith-enabled=false)",
            "haproxy-clone is not managed (is-managed=false)",
        ]
        assert report["next"].startswith("./halab up --repair")

    @pytest.mark.thorough
    def test_status_names_the_bans_that_leave_a_vip_no_successor_and_its_advice_lifts_them(self, cloud: Cloud) -> None:
        owner = targets.vip_owner(cloud, "keystone").name
        others = [node.name for node in cloud.topology.clusters[0].members if node.name != owner]
        sh(
            cloud,
            owner,
            "; ".join(f"crm_resource --quiet --ban --resource vip-keystone --node {node}" for node in others),
        )
        report = status(cloud)
        follow(cloud, report)
        bans = " and ".join(f"cli-ban-vip-keystone-on-{node}" for node in others)
        assert (report["health"], report["troubles"]) == (
            "degraded",
            [f"if {owner} were lost, vip-keystone would run nowhere: it is banned by {bans}"],
        )
        cloud.wait_healthy(60)

    @pytest.mark.thorough
    def test_status_finds_members_that_cannot_fence_and_a_database_member_that_is_read_only(self, cloud: Cloud) -> None:
        key, reader = fencing.KEY_FILE, targets.bystander(cloud, "galera").name
        with ExitStack() as damage:
            for node in cloud.topology.clusters[0].members:
                damage.enter_context(
                    undone(cloud, node.name, f"cp -p {key} /root/key; yes | head -c 512 >{key}", f"mv /root/key {key}")
                )
            damage.enter_context(undone(cloud, reader, READ_ONLY % "ON", READ_ONLY % "OFF"))
            report = status(cloud)
            follow(cloud, report)
            is_read_only = cloud.sql("SELECT @@read_only", reader) != [(0,)]
        assert (report["health"], report["troubles"]) == (
            "degraded",
            [
                f"galera on {reader}: Synced, but rejects writes: read_only is set",
                "cluster core: controller-1, controller-2 and controller-3 could fence no node: the fence daemon "
                "does not answer",
            ],
        )
        assert not is_read_only
        cloud.wait_healthy(60)

    @pytest.mark.thorough
    def test_status_finds_a_memory_alarm_of_rabbitmq(self, cloud: Cloud) -> None:
        watermark = "vm_memory_monitor:set_vm_memory_high_watermark"
        do = "rabbitmqctl eval 'persistent_term:put(halab_test, vm_memory_monitor:get_vm_memory_high_watermark()), "
        undo = f"rabbitmqctl eval '{watermark}(persistent_term:get(halab_test)).'"
        with changed(cloud, "controller-2", f"{do}{watermark}({{absolute, 1}}).'", undo):
            assert wait_for(lambda: set(members(status(cloud), "rabbitmq").values()) == {"alarm"}, 60)
            report = status(cloud)
            assert (report["health"], report["reason"]) == ("failed", "alarm")
            assert "memory" in follow(cloud, report).lower()

    @pytest.mark.thorough
    def test_status_finds_a_hung_memcached_and_a_hung_api(self, cloud: Cloud) -> None:
        with changed(cloud, "controller-3", *hung("memcached-clone", "memcached", "glance-api")):
            began, report = time.monotonic(), status(cloud)
            # It does not wait for the hung processes. On a busy host it polls twice, with longer timeouts.
            assert time.monotonic() - began < 180
        assert members(report, "memcached") == {
            "controller-1": None,
            "controller-2": None,
            "controller-3": "process_frozen",
        }
        assert members(report, "glance")["controller-3"] == "process_frozen"
        assert "controller-3 -- systemctl kill --signal=CONT memcached" in report["next"]

    @pytest.mark.thorough
    def test_status_blames_a_hung_haproxy_and_no_api(self, cloud: Cloud) -> None:
        holder = sh(cloud, "controller-1", "crm_resource --locate --quiet --resource vip-glance")
        with changed(cloud, holder, *hung("haproxy-clone", "haproxy")):
            report = status(cloud)
        assert report["troubles"][0].startswith(f"haproxy on {holder}: ")
        assert set(members(report, "glance").values()) <= {None, "not_checked"}
        assert next(vip for vip in report["vips"] if vip["name"] == "glance")["health"] == "unknown"

    @pytest.mark.thorough
    def test_a_node_that_does_not_answer_is_unknown_and_so_is_the_holder_of_its_vip(self, cloud: Cloud) -> None:
        holder = sh(cloud, "controller-1", "crm_resource --locate --quiet --resource vip-galera")
        flag, signal = "/srv/halab-shared/glance/continue-sshd", "systemctl kill --kill-whom=main ssh -s"
        waiter = f"until rm {flag} 2>/dev/null; do sleep 0.2; done; {signal} CONT"
        sh(cloud, holder, f"systemd-run --collect sh -c '{waiter}' && {signal} STOP")
        try:
            report = status(cloud)
        finally:
            sh(cloud, "storage-1", f"touch {flag}")
        cloud.wait_healthy(300)
        assert (report["health"], report["reason"]) == ("degraded", "node_unreachable")
        assert [node["name"] for node in report["nodes"] if node["health"] == "unknown"] == [holder]
        assert next(vip for vip in report["vips"] if vip["name"] == "galera")["owner"] == "unknown"
        assert members(report, "haproxy")[holder] == "node_unreachable"

    @pytest.mark.thorough
    def test_a_failure_that_pacemaker_has_repaired_is_history_until_it_is_cleared(self, cloud: Cloud) -> None:
        def remembered(report: Any) -> bool:
            return any(line.startswith("memcached_") for line in report["history"])

        try:
            sh(cloud, "controller-1", "crm_resource --fail --resource memcached --node controller-1")
            assert wait_for(lambda: (report := status(cloud))["well"] and remembered(report), 90)
            sh(cloud, "controller-1", "crm_resource --wait")
        finally:
            cloud.connection.wait(failures.clear_history(cloud.connection.workspace))
        report = status(cloud)
        assert (report["health"], remembered(report)) == ("healthy", False)

    @pytest.mark.long("incidents", alone=True)
    def test_status_finds_a_backup_s_lock_and_storage_that_is_not_mounted(self, cloud: Cloud) -> None:
        sleeper = "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"
        lock = "systemd-run --collect mysql -e 'FLUSH TABLES WITH READ LOCK; SELECT SLEEP(120)'"
        undo = f'mysql -N -e "{sleeper}" | xargs -r mysqladmin kill; systemctl start glance-api'
        with changed(cloud, "controller-3", f"{lock} && systemctl stop /var/lib/glance/images", undo):
            assert wait_for(lambda: members(status(cloud), "galera")["controller-3"] == "not_writable", 60)
            report = status(cloud)
        assert (report["reason"], members(report, "glance")["controller-3"]) == ("not_mounted", "not_mounted")

    @pytest.mark.thorough
    def test_status_shows_slow_requests_that_wait_in_haproxy_s_queue(self, cloud: Cloud) -> None:
        topology = cloud.topology
        count = KEYSTONE.transfers * len(topology.running(KEYSTONE.service)) + 2
        head = r"POST /v3/auth/tokens HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 20000"
        vip = f"{topology.vip(KEYSTONE.service).ip}:{KEYSTONE.port}"
        # The clients never send the rest of their bodies.
        post = f"openssl s_client -quiet -connect {vip} </run/slow-request & "
        start = rf"printf '{head}\r\n\r\n{{' >/run/slow-request; "
        start += f"systemd-run --collect -u slow sh -c '{post * count}wait'"
        with changed(cloud, "controller-1", start, "systemctl stop slow; rm /run/slow-request"):
            expected = ["keystone: 2 requests wait in HAProxy's queue"]
            holder = sh(cloud, "controller-1", "crm_resource --locate --quiet --resource vip-keystone")
            statistics = "echo 'show stat' | socat stdio /run/haproxy/admin.sock | grep ^keystone | cut -d, -f1-8"
            assert wait_for(lambda: status(cloud)["troubles"] == expected, 15), sh(cloud, holder, statistics)

    @pytest.mark.long("incidents", alone=True)
    def test_the_advice_ends_a_maintenance_and_a_standby(self, cloud: Cloud) -> None:
        for setting, reason in (("-n maintenance-mode", "maintenance"), ("-N compute-1 -n standby", "standby")):
            with changed(cloud, "controller-1", f"crm_attribute {setting} -v true", f"crm_attribute {setting} -D"):
                report = status(cloud)
                assert (report["health"], report["reason"]) == ("degraded", reason)
                follow(cloud, report)
                assert status(cloud)["reason"] != reason
