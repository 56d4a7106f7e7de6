"""Slow clients, a backup's lock, and work by hand on HAProxy, VIPs and cluster nodes."""

from __future__ import annotations

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.host.waiting import wait_for
from tests.lab.cli import cli
from tests.lab.cloud import sh, undone

CONTROLLERS = ("controller-1", "controller-2", "controller-3")
CLIENTS = Path(__file__).with_name("http_clients.py")
STATISTICS = "echo 'show stat' | socat stdio /run/haproxy/admin.sock"


def client(cloud: Cloud, name: str) -> Any:
    seen = json.loads(cli(cloud).run("env", "--", sys.executable, "-I", str(CLIENTS), name))
    print(f"[lab] {name}: {seen}")
    return seen


def holder(cloud: Cloud, service: Service) -> str:
    resource = cloud.topology.vip(service).resource
    return sh(cloud, "controller-1", f"crm_resource --locate --quiet --resource {resource}")


def writer(cloud: Cloud) -> str:
    """The member to which the database's VIP sends its clients."""
    table = "echo 'show table galera' | socat stdio /run/haproxy/admin.sock"
    return sh(cloud, holder(cloud, Service.GALERA), table).partition("server_key=")[2].split()[0]


def galera_state(cloud: Cloud, member: str) -> str:
    ((_, state),) = cloud.sql("SHOW STATUS LIKE 'wsrep_local_state_comment'", member)
    return str(state)


class TestProxy:
    @pytest.mark.thorough
    def test_pacemaker_runs_debian_s_agent_for_vips_and_nothing_watches_over_it(self, cloud: Cloud) -> None:
        agent = "/usr/lib/ocf/resource.d/heartbeat/IPaddr2"
        assert "ocf:heartbeat:IPaddr2" in sh(cloud, "controller-1", f"test ! -L {agent} && crm_mon -1")
        assert sh(cloud, "controller-1", "systemctl show -P ActiveState pacemaker-patience") == "inactive"

    @pytest.mark.thorough
    def test_listings_answer_beside_nine_slow_uploads(self, cloud: Cloud) -> None:
        seen = client(cloud, "crowd")
        assert (seen["listings"], seen["under way"], seen["uploads"]) == ([200], 9, [204] * 9)

    @pytest.mark.thorough
    def test_a_member_under_a_backup_s_lock_gives_up_the_writer_s_role(self, cloud: Cloud) -> None:
        locked = writer(cloud)
        sh(cloud, locked, "systemd-run --collect -u backup mysql -e 'FLUSH TABLES WITH READ LOCK; SELECT SLEEP(120)'")
        try:
            assert wait_for(lambda: galera_state(cloud, locked) == "Donor/Desynced", 30)
            client(cloud, "project")
            assert writer(cloud) != locked
            assert galera_state(cloud, locked) == "Donor/Desynced", "the lock ended before the project was created"
        finally:
            sleeper = "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"
            sh(cloud, locked, f'mysql -N -e "{sleeper}" | xargs -r mysqladmin kill')
        cloud.wait_healthy(300)

    @pytest.mark.thorough
    def test_no_connection_reaches_another_member_while_haproxy_reloads(self, cloud: Cloud) -> None:
        proxy, vip = holder(cloud, Service.GALERA), cloud.topology.vip(Service.GALERA).ip
        # A process without the table would choose the first member.
        state = "echo 'set server galera-controller-1/controller-1 state {}' | socat stdio /run/haproxy/admin.sock"
        connect = f"(exec 5<>/dev/tcp/{vip}/3306; head -c 1 <&5) >/dev/null"
        sh(cloud, proxy, f"{state.format('maint')}; {connect}; {state.format('ready')}")
        member = writer(cloud)
        assert member != CONTROLLERS[0]
        # Each new process counts its sessions from zero.
        used = f"{STATISTICS} | awk -F, '$1 == \"galera\" && $2 ~ /^controller/ && $8 > 0 {{print $2}}'"
        reloads = f"for _ in $(seq 8); do systemctl reload haproxy; sleep 0.7; {used}; done"
        assert set(sh(cloud, proxy, f"while :; do {connect}; sleep 0.02; done & {reloads}; kill $!").split()) == {
            member
        }

    @pytest.mark.thorough
    def test_a_vip_that_is_deleted_by_hand_comes_back(self, cloud: Cloud) -> None:
        vip, node = cloud.topology.vip(Service.PLACEMENT).ip, holder(cloud, Service.PLACEMENT)
        sh(cloud, node, f"ip address del $(ip -o address show to {vip} | awk '{{print $4}}') dev eth0")
        timeout = 4 * cloud.topology.timing.vip_monitor
        assert wait_for(lambda: bool(sh(cloud, node, f"ip -o address show to {vip}")), timeout, interval=1)
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_a_controller_reboots_unfenced_and_its_journal_has_no_ordering_cycle(self, cloud: Cloud) -> None:
        node = holder(cloud, Service.GALERA)
        result = cli(cloud).watch("ssh", node, "--", "systemctl", "reboot")
        assert (result["rebooted"], list(result["fenced"]), result["lost"]) == ([node], [], 0)
        assert "ordering cycle" not in sh(cloud, node, "journalctl --boot=-1 _PID=1")

    @pytest.mark.long("incidents", alone=True)
    def test_no_login_hangs_after_the_database_s_vip_has_left_a_node_that_lives_on(self, cloud: Cloud) -> None:
        node, resource = holder(cloud, Service.GALERA), cloud.topology.vip(Service.GALERA).resource
        assert client(cloud, "logins")["slowest"] < 30
        try:
            sh(cloud, node, f"crm_resource --move --resource {resource} && crm_resource --wait")
            assert holder(cloud, Service.GALERA) != node
            assert client(cloud, "logins")["slowest"] < 30
        finally:
            sh(cloud, node, f"crm_resource --clear --resource {resource}")
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_a_session_ends_whose_answer_was_sent_after_its_vip_had_moved(self, cloud: Cloud) -> None:
        node, resource = holder(cloud, Service.GALERA), cloud.topology.vip(Service.GALERA).resource
        with cloud.mysql() as session, ThreadPoolExecutor() as pool:
            member, number = writer(cloud), session.thread_id()
            state = f"SELECT state FROM information_schema.processlist WHERE id = {number}"
            pool.submit(session.query, "SELECT SLEEP(120)")
            assert wait_for(lambda: cloud.sql(state, member) == [("User sleep",)], 20)
            try:
                sh(cloud, node, f"crm_resource --move --resource {resource} && crm_resource --wait")
                cloud.sql(f"KILL QUERY {number}", member)
                assert wait_for(lambda: not cloud.sql(state, member), 60, interval=1)
            finally:
                sh(cloud, node, f"crm_resource --clear --resource {resource}")
        cloud.wait_healthy(300)

    @pytest.mark.thorough
    def test_pacemaker_restarts_a_haproxy_that_hangs(self, cloud: Cloud) -> None:
        node = holder(cloud, Service.GALERA)
        sh(cloud, node, "systemctl kill --signal=STOP haproxy")
        assert wait_for(lambda: "runs, but does not answer" in sh(cloud, node, "crm_mon -1"), 60, interval=1)
        cloud.wait_healthy(300)

    @pytest.mark.thorough
    def test_a_broken_drop_in_of_haproxy_gets_no_node_fenced_and_status_names_it(self, cloud: Cloud) -> None:
        node = next(name for name in CONTROLLERS if name != holder(cloud, Service.GALERA))
        drop_in, before = "/etc/systemd/system/haproxy.service.d/mine.conf", cli(cloud).containers()
        second_start = f"printf '[Service]\\nExecStart=/bin/true\\n' | install -D -m 644 /dev/stdin {drop_in}"
        damage = f"{second_start} && systemctl daemon-reload && systemctl stop haproxy"
        repair = f"rm {drop_in}; systemctl daemon-reload; crm_resource --cleanup --resource haproxy"
        with undone(cloud, node, damage, repair):
            failures = "crm_mon -1 --include=none,failures"
            assert wait_for(lambda: "cannot load haproxy.service" in sh(cloud, node, failures), 60, interval=0.5)
            sh(cloud, node, "crm_resource --wait")
            said = cli(cloud).run("status", code=1)
            print(said)
        assert cli(cloud).containers() == before
        assert f"haproxy.service is overridden by {drop_in}" in " ".join(said.split())
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_reads_at_a_node_that_is_cut_off_are_repeated_elsewhere_within_a_minute(self, cloud: Cloud) -> None:
        proxy = holder(cloud, Service.PLACEMENT)
        victim = next(node for node in CONTROLLERS if node != proxy)
        with ThreadPoolExecutor() as pool:
            sh(cloud, victim, "systemctl kill -s STOP placement-api")
            requests = pool.submit(client, cloud, "placements")
            busy = f'{STATISTICS} | awk -F, \'$1 == "placement" && $2 == "{victim}" {{print $5}}\''
            assert wait_for(lambda: int(sh(cloud, proxy, busy)) > 0, 20)
            sh(cloud, victim, "systemd-run --on-active=0.5 --timer-property=AccuracySec=1ms ip link set eth0 down")
            seen = requests.result()
        assert {status for status, _ in seen} == {200}
        assert max(seconds for _, seconds in seen) < 60
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_a_node_that_is_powered_off_by_hand_stays_off_and_is_not_fenced(self, cloud: Cloud) -> None:
        fencings = "stonith_admin --history controller-3"
        before = sh(cloud, "controller-1", fencings)
        try:
            assert sh(cloud, "controller-3", "systemctl poweroff 2>&1") == ""
            assert wait_for(lambda: "controller-3" not in cli(cloud).containers(), 120, interval=1)
            assert not wait_for(lambda: "controller-3" in cli(cloud).containers(), 20, interval=1)
            assert sh(cloud, "controller-1", fencings) == before
        finally:
            cli(cloud).run("up", "--overcommit", "--no-golden", "--no-fence-proof")
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_standby_and_maintenance_mode_cost_no_data_and_no_node(self, cloud: Cloud) -> None:
        node = writer(cloud)
        there_and_back = (
            f"crm_standby -N {node} -v on && crm_resource --wait && crm_standby -N {node} -D && "
            "crm_resource --wait && crm_attribute -n maintenance-mode -v true && crm_resource --wait && "
            "crm_attribute -n maintenance-mode -D"
        )
        result = cli(cloud).watch("ssh", node, "--", there_and_back)
        print(f"[lab] standby: { {name: probe['outage'] for name, probe in result['probes'].items()} }")
        assert (result["lost"], list(result["fenced"])) == (0, [])
        cloud.wait_healthy(300)
