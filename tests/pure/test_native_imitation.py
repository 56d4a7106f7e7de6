"""A lab from `halab new --config` lacks the guards that the real cloud lacks, or says that it differs."""

from __future__ import annotations

import pytest

from halab.components.model.topology import Topology
from halab.components.own import review
from halab.components.plan import plan
from tests.pure.support.native import INSTANCES, RENDERED, SAMPLES, Files, New, instance, proxies

RELAY = "listen galera-controller-2"
TRACKED = "track_script { / alive / }"


def database(*lines: str, words: str = "") -> Files:
    servers = (f"server a 192.0.2.1:3306 check {words}", f"server b 192.0.2.2:3306 check backup {words}")
    return proxies(" / ".join(("listen galera", "bind :3306", *lines, *servers)))


def script(command: str, *lines: str) -> str:
    return " / ".join(("vrrp_script alive {", f'script "{command}"', *lines, "}"))


@pytest.mark.parametrize(
    ("lines", "words", "check", "port"),
    [
        ((), "", [], 3306),
        (("option tcp-check",), "", [], 3306),
        ((), "port 9200", [], 9200),
        (("option httpchk", "option mysql-check user haproxy"), "", ["option mysql-check"], 3306),
        (("option httpchk",), "port 4569", ["option httpchk", "http-check send", "http-check expect"], 9200),
    ],
)
def test_the_database_gets_the_real_kind_of_check(
    new: New, lines: tuple[str, ...], words: str, check: list[str], port: int
) -> None:
    relay = new(database(*lines, words=words)).proxy(RELAY)
    assert [" ".join(line.split()[:2]) for line in relay if "chk" in line or "-check" in line] == check
    assert f"port {port}" in next(line for line in relay if line.startswith("default-server"))


def test_the_database_s_clients_stick_and_lose_their_sessions_only_if_the_real_ones_do(new: New) -> None:
    plain = "\n".join(new(database()).proxy("listen galera"))
    assert "stick on" not in plain
    assert "on-marked-down" not in plain
    guarded = new(database("stick-table type ip size 1", "stick on dst", words="on-marked-down shutdown-sessions"))
    assert "stick on dst" in guarded.proxy("listen galera")
    assert "on-marked-down shutdown-sessions" in "\n".join(guarded.proxy("listen galera"))


def test_without_stickiness_the_services_start_only_when_every_proxy_leads_to_the_first_member(
    new: New, collapsed: Topology
) -> None:
    steps = plan(new(database()).topology).by_name
    assert {f"haproxy.writer@controller-{number}" for number in (1, 2, 3)} <= steps["haproxy.ready"].after
    assert "database.ready" in steps["haproxy.writer@controller-2"].after
    assert "haproxy.writer@controller-1" not in plan(collapsed).by_name


def test_an_api_s_backup_servers_are_backups_for_transfers_too(new: New) -> None:
    imported = new(proxies("listen keystone / server a a:5000 check / server b b:5000 check backup"))
    for heading in ("listen keystone", "backend keystone-transfers"):
        servers = [line for line in imported.proxy(heading) if line.startswith("server ")]
        assert [line.endswith(" backup") for line in servers] == [False, True, True]


def test_what_the_real_defaults_lack_has_haproxy_s_default(new: New) -> None:
    imported = new(database())
    kept = [line for line in imported.proxy("defaults") if line.startswith(("timeout", "option", "srvtcpka"))]
    assert kept == ["option dontlognull", "timeout connect 5s", "timeout client 15m", "timeout server 15m"]
    assert "retries 3" in imported.proxy(RELAY)


def test_a_fragment_without_defaults_takes_none_of_halab_s_away(new: New) -> None:
    imported = new({"haproxy/services.d/a.cfg": "listen keystone\n option httpchk\n server a a:5000 check\n"})
    assert "option redispatch 1" in imported.proxy("defaults")
    assert "halab has not seen your defaults" in imported.differs


def test_an_instance_that_tracks_nothing_gives_a_lab_that_tracks_nothing(new: New) -> None:
    file = new(instance("advert_int 1", above=script("killall -0 haproxy"))).file("keepalived")
    assert "track_" not in file.partition("vrrp_instance")[2]


def test_a_script_gives_its_timers_and_its_kind_and_no_process_is_tracked_beside_it(new: New) -> None:
    imported = new(instance(TRACKED, above=script("killall -0 haproxy", "interval 5", "weight 2")))
    own = imported.file("keepalived").partition("vrrp_script haproxy_answers {")[2].partition("}")[0].split("\n")
    assert [line.strip() for line in own[1:-1]] == [
        'script "/bin/pgrep -x haproxy"',
        "interval 5",
        "fall 1",
        "rise 1",
        "weight 2",
    ]
    assert "track_process {" not in imported.file("keepalived")
    assert "priorities are 1 apart" in imported.differs


@pytest.mark.parametrize(("lines", "stays"), [("nopreempt", True), ("nopreempt / state MASTER", False), ("", False)])
def test_nopreempt_stays_only_where_the_real_keepalived_obeys_it(new: New, lines: str, stays: bool) -> None:
    assert ("nopreempt" in new(instance(lines, "priority 9")).file("keepalived")) is stays


@pytest.mark.parametrize(("lines", "value"), [("", 0), ("two_node: 1", 1), ("wait_for_all: 1", 1)])
def test_the_ring_waits_for_all_only_if_the_real_one_does(new: New, lines: str, value: int) -> None:
    imported = new({"corosync.conf": f"quorum {{\nprovider: corosync_votequorum\n{lines}\n}}\n"})
    assert f"wait_for_all: {value}" in imported.file("corosync")


@pytest.mark.parametrize(
    ("lines", "quorum", "transient", "default"),
    [
        ("", "false", "false", "classic"),
        ("rabbit_quorum_queue = true", "true", "false", "quorum"),
        ("rabbit_quorum_queue = true\nrabbit_transient_quorum_queue = true", "true", "true", "quorum"),
        ("rabbit_stream_fanout = true", "false", "false", "classic"),
    ],
)
def test_all_services_get_the_real_type_of_queue(
    new: New, lines: str, quorum: str, transient: str, default: str
) -> None:
    imported = new({"nova.conf": f"{RENDERED}[oslo_messaging_rabbit]\n{lines}\n"}, *INSTANCES)
    for service in ("nova", "nova-compute", "cinder"):
        assert f"rabbit_quorum_queue = {quorum}\nrabbit_transient_quorum_queue = {transient}\n" in imported.file(
            service
        )
        assert "stream_fanout" not in imported.file(service)
    assert f"default_queue_type = {default}" in imported.file("rabbitmq")


def test_a_node_s_file_takes_away_the_guards_that_it_lacks_and_an_override_none(new: New) -> None:
    assert "mysql_wsrep_sync_wait" not in new({"keystone.conf": RENDERED}).file("keystone")
    assert "mysql_wsrep_sync_wait = 1" in new({"keystone.conf": "[DEFAULT]\n"}).file("keystone")
    assert "cluster_partition_handling = ignore" in new({"rabbitmq.conf": "heartbeat = 5\n"}).file("rabbitmq")


@pytest.mark.parametrize(
    ("files", "difference"),
    [
        (proxies("listen galera / server a a:3306 check / server b b:3306 check"), "you write to several members"),
        (proxies("listen keystone / server a a:5000"), "HAProxy, keystone: you have no health checks"),
        (database("option tcp-check", "tcp-check expect string a"), "cannot imitate your kind of health check"),
        (database(words="agent-check"), "no agent check"),
        (proxies("listen keystone / cookie a insert / server a a:5000 check"), "your clients stick"),
        (proxies("listen keystone / server a a:5000 check / server b b:5000 check fall 9"), "servers' checks differ"),
        (database(), "keystone, glance and placement: halab has seen no such proxy"),
        (instance(TRACKED, above=script("/opt/check.sh")), "cannot see what your script does"),
        (instance(TRACKED, above=script("ping -c1 192.0.2.1")), "you track more than HAProxy"),
        (instance(TRACKED), "cannot see all that your instance tracks"),
        ({"corosync.conf": "totem {\ntransport: udpu\n}"}, "your transport is UDP"),
        ({"corosync.conf": "nodelist {\nnode {\nring1_addr: a\n}\n}"}, "you have several links"),
        ({"corosync.conf": "quorum {\ndevice {\nmodel: net\n}\n}"}, "nor a quorum device"),
        ({"my.cnf": "[galera]\nwsrep_sst_method = mariabackup\n"}, "state transfers use rsync"),
        ({"my.cnf": "[galera]\nwsrep_cluster_address = gcomm://a,b\n"}, "your cluster has 2 members"),
        ({"nova.conf": RENDERED, "rabbitmq/definitions.json": '{"ha-mode": "all"}'}, "yours are mirrored"),
        ({"nova.conf": RENDERED}, "HAProxy: halab has seen no file of yours"),
        (instance("advert_int 1") | {"corosync.conf": "totem {\n}"}, "keepalived: you have it, and this stack runs no"),
    ],
)
def test_what_the_lab_does_not_imitate_is_in_the_listing_and_in_the_stack(
    new: New, files: Files, difference: str
) -> None:
    imported = new(files)
    assert difference in imported.said.partition("Differs from your cloud\n")[2]
    assert any(difference in text for text in imported.topology.stack.differs)


def test_a_node_of_kolla_s_gives_a_stack_about_which_up_has_no_warning(new: New) -> None:
    assert review.warnings(new(SAMPLES / "kolla", *INSTANCES).topology) == []
