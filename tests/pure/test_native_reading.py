"""`halab new --config` reads each file as its program does, and takes nothing that would harm the lab."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.pure.support.native import INSTANCES, RENDERED, Files, New, instance, proxies, write

GALERA = "listen mysql / bind :3306 / option httpchk / server a 192.0.2.1:3306 check port 9200 inter 3s"


def test_a_template_in_an_option_that_is_never_taken_costs_nothing_and_gets_no_warning(new: New) -> None:
    text = "[libvirt]\nrbd_secret_uuid = {{ uuid }}\n[DEFAULT]\nreport_interval = 7\n{# a\nreport_interval = 8\n#}\n"
    imported = new({"nova.conf": text}, *INSTANCES)
    assert imported["nova"] == {"DEFAULT": {"report_interval": 7}}
    assert "warning" not in imported.said


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("cron/logrotate/nova.conf", '"/var/log/x.log"\n{\n}\n'),
        ("cron/logrotate/keepalived.conf", '"/var/log/x.log"\n{\n}\n'),
        ("init/keystone.conf", "start on runlevel [2345]\nenv A=1\n"),
        ("apache2/sites-available/keystone.conf", "Listen 5000\n<VirtualHost *:5000>\n</VirtualHost>\n"),
    ],
)
def test_another_program_s_file_of_the_same_name_is_listed_as_not_read(new: New, name: str, text: str) -> None:
    imported = new({name: text, "rabbitmq.conf": "heartbeat = 7\n"})
    assert f"Not read: {name} (another program's file of that name)" in imported.said
    assert imported.keys["variant"] == "collapsed"


@pytest.mark.parametrize(
    "files",
    [
        instance("advert_int 7", above="static_routes { / 192.0.2.0/24 via 198.51.100.1 / }"),
        {"keystone.conf": "[client]\nrbd cache = true\n[database]\nmax_retries = 7\n"},
        {"corosync.conf": "compatibility: whitetank\ntotem {\n  fail_recv_const: 7\n}\n"},
    ],
)
def test_a_valid_line_that_halab_has_no_use_for_is_left_out(new: New, files: Files) -> None:
    imported = new(files)
    assert ": 7\n" in imported.text
    assert "not understood" not in imported.said
    assert "192.0.2" not in new(files, "--list-only").said


def test_a_slow_ring_raises_the_timeout_of_a_fencing(new: New) -> None:
    imported = new({"corosync.conf": "totem {\ntoken: 30000\nconsensus: 36000\n}\n"})
    assert imported.keys["timers"] == {"profile": "upstream", "token": 30000, "stonith": 128}


@pytest.mark.parametrize(
    "lines", ["token: 900000", "token: 1000\ntoken_retransmits_before_loss_const: 99", "consensus: 40"]
)
def test_timers_with_which_the_lab_s_ring_would_not_start_are_left_out(new: New, lines: str) -> None:
    imported = new({"corosync.conf": f"totem {{\n{lines}\n}}\n"})
    assert (imported.keys["timers"], imported["corosync"]) == ({"profile": "upstream"}, {})
    assert "options of failover that are left out" in imported.differs


@pytest.mark.parametrize("head", ["", RENDERED])
def test_mirrored_queues_become_quorum_queues_and_the_listing_says_why(new: New, head: str) -> None:
    imported = new({"nova.conf": f"{head}[oslo_messaging_rabbit]\nrabbit_ha_queues = true\n"}, *INSTANCES)
    assert "rabbit_ha_queues" not in imported.file("nova")
    assert "rabbit_quorum_queue = true" in imported.file("nova")
    assert "queues: yours are mirrored; RabbitMQ 4 mirrors no queues" in imported.said


def test_a_cache_gets_the_lab_s_servers(new: New) -> None:
    text = "[cache]\nenabled = true\nbackend = oslo_cache.memcache_pool\nmemcache_servers = 192.0.2.1:11211\n"
    servers = "memcache_servers = controller-1:11211,controller-2:11211,controller-3:11211\n"
    assert servers in new({"nova.conf": text}, *INSTANCES).file("nova")


@pytest.mark.parametrize("backend", ["", "backend = dogpile.cache.redis"])
def test_a_cache_without_a_backend_of_the_lab_s_stays_off(new: New, backend: str) -> None:
    files = {"nova.conf": f"[cache]\nenabled = true\n{backend}\n"}
    assert new(files, *INSTANCES)["nova"] == {}
    assert "are missing or left out): cache.enabled" in new(files, *INSTANCES, "--list-only").said


def test_a_timeout_that_the_lab_s_haproxy_cannot_count_becomes_its_longest(new: New) -> None:
    assert "timeout client 24d" in new(proxies(defaults="timeout client 999d")).proxy("defaults")


@pytest.mark.parametrize(
    ("name", "line"),
    [
        *(("my.cnf", line) for line in ("gtid_mode=ON", "innodb_checksums=0", "key_buffer=8G", "binlog_format=MIXED")),
        *(("my.cnf", line) for line in ("wait_timeout=1h", "innodb_read_only", "wsrep_provider_options=evs.what=1")),
        ("my.cnf", "wsrep_provider_options=evs.suspect_timeout=PT1S"),
        ("my.cnf", "wsrep_provider_options=gmcast.peer_timeout=3"),
        ("my.cnf", "wsrep_provider_options=evs.auto_evict=5"),
        *(("neutron.conf", line) for line in ("global_physnet_mtu = 9000", "rpc_response_timeout = 60s")),
        *(("neutron.conf", line) for line in ("notify_nova_on_port_status_changes = false", "report_interval = 3 # s")),
        *(("nova.conf", line) for line in ("[scheduler]\ndiscover_hosts_in_cells_interval = -1", "[quota]\ncores = 0")),
        *(("nova.conf", line) for line in ("[scheduler]\nmax_attempts = 0", "force_config_drive = true")),
        *(("rabbitmq.conf", line) for line in ("net_ticktime = 0", "heartbeat = 1.5", "unheard_of = 1")),
    ],
)
def test_what_the_lab_s_program_would_reject_or_needs_otherwise_is_left_out(new: New, name: str, line: str) -> None:
    heading = {"my.cnf": "[mysqld]", "rabbitmq.conf": ""}.get(name, "[DEFAULT]")
    assert "0 of your 1 option taken" in new({name: f"{heading}\n{line}\n"}, *INSTANCES, "--list-only").said


@pytest.mark.parametrize("second", ["", "conf.d/z.cnf"])
def test_only_the_last_provider_options_count(new: New, second: str) -> None:
    first, last = (f'[galera]\nwsrep_provider_options="{text}"\n' for text in ("pc.ignore_sb=true", "gcs.fc_limit=64"))
    imported = new({"my.cnf": first, second: last} if second else {"my.cnf": first + last})
    assert imported["galera"]["mariadbd"]["wsrep_provider_options"] == "gcs.fc_limit=64"


def test_mariadb_s_includes_prefixes_and_units_are_read_as_it_reads_them(new: New) -> None:
    main = "[mysqld]\nwait_timeout = 1\n!includedir /etc/mysql/conf.d/\n[mysqld]\nmax-connections = 1K\n"
    included = "[server]\nloose-wait_timeout = 2\nmax_connections = 50\nskip-innodb-doublewrite\nnet_read_time = 9\n"
    taken = new({"my.cnf": main, "conf.d/a.cnf": included})["galera"]["mariadbd"]
    assert (taken["wait_timeout"], taken["max_connections"], taken["net_read_timeout"]) == (2, 1024, 9)


def test_galera_s_suspect_timeout_becomes_the_timer_and_leaves_the_inactive_one_at_its_default(new: New) -> None:
    imported = new({"my.cnf": "[galera]\nwsrep_provider_options = evs.suspect_timeout=PT10S\n"})
    assert imported.keys["timers"]["galera_suspect"] == 10
    assert "evs.suspect_timeout=PT10S;evs.inactive_timeout=PT15S" in imported.file("galera")


def test_a_former_name_is_translated_and_the_present_one_outranks_it(new: New) -> None:
    former = "[DEFAULT]\nkombu_reconnect_delay = 0.5\n"
    assert new({"nova.conf": former}, *INSTANCES)["nova"] == {"oslo_messaging_rabbit": {"kombu_reconnect_delay": 0.5}}
    both = f"[OSLO_messaging_rabbit]\nkombu_reconnect_delay: '2'\n{former}"
    assert new({"nova.conf": both}, *INSTANCES)["nova"] == {"oslo_messaging_rabbit": {"kombu_reconnect_delay": 2}}


def test_rabbitmq_s_terms_outrank_its_file_and_count_only_for_their_application(new: New) -> None:
    terms = "[{rabbit, [{heartbeat, 7}]}, {rabbitmq_shovel, [{heartbeat, 8}, {a, [{net_ticktime, 9}]}]}]."
    imported = new({"advanced.config": terms, "rabbitmq.conf": "heartbeat = 6\nnet_ticktime = 11\n"})
    assert (imported["rabbitmq"]["heartbeat"], imported["rabbitmq"]["net_ticktime"]) == (7, 11)


@pytest.mark.parametrize(
    "other",
    [
        "listen mysql_read / bind :3307 / server a 192.0.2.1:3306 check inter 10s",
        "listen mysqld_exporter / bind :9104 / server a 192.0.2.1:9104 check inter 10s",
        "listen galera_other / bind :3308 / server a 192.0.2.1:3306 check inter 10s",
    ],
)
def test_the_proxy_at_the_database_s_port_is_the_database_s(new: New, other: str) -> None:
    assert new(proxies(GALERA, other)).keys["timers"]["haproxy_check"] == 3
    assert new(proxies(other, GALERA)).keys["timers"]["haproxy_check"] == 3


def test_a_frontend_leads_to_its_default_backend(new: New) -> None:
    front = "frontend api / bind :5000 / timeout client 7s / timeout server 9s / default_backend pool1"
    lines = new(proxies(front, "backend pool1 / server a 192.0.2.1:15000 check fall 8")).proxy("listen keystone")
    assert {"timeout client 7s", "default-server port 5000 inter 2s maxconn 3 rise 2 fall 8"} <= set(lines)
    assert "timeout server 9s" not in lines


def test_a_compute_s_options_and_a_controller_s_stay_apart(new: New) -> None:
    api, compute = (
        f"{RENDERED}rpc_response_timeout = 11\nreport_interval = 5\n",
        f"{RENDERED}rpc_response_timeout = 22\n",
    )
    imported = new({"nova-api/nova.conf": api, "nova-compute/nova.conf": compute}, *INSTANCES)
    assert re.findall(r"(?:response_timeout|report_interval) = (\d+)", imported.file("nova")) == ["5", "11"]
    assert re.findall(r"(?:response_timeout|report_interval) = (\d+)", imported.file("nova-compute")) == ["22"]


def test_an_override_for_the_controllers_is_read_and_leaves_the_computes_the_general_value(new: New) -> None:
    timeout = "[DEFAULT]\nrpc_response_timeout = {}\n".format
    imported = new({"nova/control/nova.conf": timeout(11), "nova.conf": timeout(22)}, *INSTANCES)
    assert "rpc_response_timeout = 11" in imported.file("nova")
    assert "rpc_response_timeout = 22" in imported.file("nova-compute")


def test_processes_that_differ_follow_the_api_and_the_listing_says_so(new: New) -> None:
    files = {
        f"nova-{name}/nova.conf": f"{RENDERED}rpc_response_timeout = {len(name)}\n" for name in ("api", "scheduler")
    }
    imported = new(files, *INSTANCES)
    assert imported["nova"]["DEFAULT"] == {"rpc_response_timeout": 3}
    assert "nova: your processes differ" in imported.differs


def test_haproxy_s_former_keywords_are_translated(new: New) -> None:
    lines = new(proxies(defaults="contimeout 5000 / srvtimeout 50000 / redispatch")).proxy("defaults")
    assert {"timeout connect 5000", "timeout server 50000", "option redispatch"} <= set(lines)


def test_a_default_server_without_a_known_proxy_reaches_the_lab_s(new: New) -> None:
    imported = new(proxies(defaults="default-server inter 10s fall 4"))
    assert "default-server port 5000 inter 10s maxconn 3 rise 2 fall 4" in imported.proxy("listen keystone")
    assert "1 of your 1 option taken" in imported.said


def test_the_counts_are_of_the_user_s_options_and_what_the_import_wrote_gets_no_warning(new: New) -> None:
    assert "0 of your 1 option taken" in new({"nova.conf": "[libvirt]\nhw_machine_type = a\n"}, *INSTANCES).said
    api = "listen keystone / bind :5000 / server a a:5000 check inter 7s"
    assert "warning" not in new(proxies(GALERA, api)).said
    assert "warning: settings.corosync" in new(proxies(GALERA), "--set", "settings.corosync.totem.token=900").said


def test_the_files_of_ovn_s_driver_of_memcached_and_of_rabbitmq_s_environment_are_read(new: New) -> None:
    files = {
        "neutron/plugins/ml2/ml2_conf.ini": "[ovn]\novsdb_probe_interval = 7000\n",
        "memcached.conf": "-m 4096\n-c 2048\n-l 192.0.2.1\n",
        "rabbitmq-env.conf": 'RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+K true -kernel net_ticktime 15"\n',
    }
    imported = new(files, *INSTANCES)
    assert imported["neutron"] == {"ovn": {"ovsdb_probe_interval": 7000}}
    assert (imported["memcached"], imported["rabbitmq"]["net_ticktime"]) == ({"conn-limit": 2048}, 15)


@pytest.mark.parametrize("name", ["admin_password_old", "san_pw", "whatever", "password_timeout"])
def test_a_number_that_the_lab_does_not_know_may_be_a_secret_and_stays_out(new: New, name: str) -> None:
    files = dict.fromkeys(("cinder.conf", "global.conf"), f"[DEFAULT]\n{name} = 48151623\n")
    files |= {"my.cnf": f"[mysqld]\n{name} = 48151623\n", "rabbitmq.conf": f"{name} = 48151623\n"}
    imported = new(files, *INSTANCES)
    assert "48151623" not in imported.text + imported.said + new(files, *INSTANCES, "--list-only").said


def test_a_link_to_itself_is_not_read(new: New, tmp_path: Path) -> None:
    folder = write(tmp_path / "looped", {"rabbitmq.conf": "heartbeat = 5\n"})
    (folder / "my.cnf").symlink_to("my.cnf")
    assert "Not read: my.cnf (too many levels of symbolic links)" in new(folder).said
