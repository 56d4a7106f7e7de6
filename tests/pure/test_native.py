"""`halab new --config`: what it takes from a real cloud's files, what it leaves out, and what it refuses."""

from __future__ import annotations

import os
import re
import shlex
import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from halab import RefusedError
from halab.admission.native import catalog, choosing, files
from halab.admission.native.lab import Lab
from halab.cli.app import run
from halab.components.model.topology import derive
from halab.components.own.programs import programs
from halab.components.plan import plan
from halab.components.variant import load
from halab.components.variant.timers import Profile, Timers
from halab.project import ROOT
from tests.pure.support.native import INSTANCES, SAMPLES, STYLES, New, read

#: All secrets, addresses, names and paths of the samples have one of these in them.
OF_THE_REAL_CLOUD = (
    r"S3CRET|73519046|203[.,]0[.,]113|198\.51\.100|2001:db8|real(cloud|host|net|region|store)|/(etc|var|usr)\b"
)


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("services", ["core", "instances"])
def test_no_secret_address_or_path_reaches_the_stack_file(new: New, style: str, services: str) -> None:
    imported = new(SAMPLES / style, "--services", services)
    assert imported.code == 0
    assert re.findall(OF_THE_REAL_CLOUD, imported.text) == []
    assert re.findall(r"S3CRET|73519046|203\.0\.113", imported.said) == []


def test_kolla_s_files_give_their_timers_and_choose_keepalived(new: New) -> None:
    imported = new(SAMPLES / "kolla")
    assert (imported.keys["variant"], imported.keys["timers"]) == (
        "keepalived",
        {"haproxy_check": 2, "profile": "upstream"},
    )
    script = {"interval": 2, "fall": 2, "rise": 10, "timeout": False}
    assert imported["keepalived"]["vrrp_script haproxy_answers"] == script
    assert imported["keepalived"]["vrrp_instance"] == {"nopreempt": True, "advert_int": 1, "track_process": False}
    assert imported["galera"]["mariadbd"]["innodb_flush_log_at_trx_commit"] == 0
    assert imported["galera"]["mariadbd"]["wsrep_provider_options"] == "gcs.fc_limit=64"
    assert imported["haproxy"]["listen keystone"]["+default-server"] == "rise 2 fall 5"
    assert imported["haproxy"]["listen glance"]["timeout server"] == "6h"
    assert imported["rabbitmq"]["cluster_partition_handling"] == "pause_minority"
    assert imported["openstack"]["oslo_messaging_rabbit"]["rabbit_qos_prefetch_count"] == 50


def test_a_guard_that_the_real_load_balancer_lacks_is_taken_away_in_the_lab(new: New) -> None:
    kolla, tripleo = new(SAMPLES / "kolla")["haproxy"], new(SAMPLES / "tripleo")["haproxy"]
    assert kolla["listen galera"]["default-server"] is False
    assert tripleo["listen galera"]["+default-server"] == "inter 1s rise 2 fall 3 on-marked-down shutdown-sessions"
    assert kolla["listen glance"]["option httpchk"] is False
    assert "option httpchk" not in tripleo["listen glance"]


def test_openstack_ansible_s_files_give_preemption_slow_checks_and_the_last_of_two_values(new: New) -> None:
    imported = new(SAMPLES / "osa")
    assert imported.keys["timers"]["haproxy_check"] == 12
    assert imported["keepalived"]["vrrp_instance"] == {
        "advert_int": 2,
        **dict.fromkeys(("nopreempt", "authentication", "track_process"), False),
    }
    assert imported["keepalived"]["vrrp_script haproxy_answers"] == {
        "interval": 5,
        "fall": 3,
        "rise": 6,
        "timeout": False,
    }
    assert imported["haproxy"]["defaults"]["timeout check"] is False
    assert imported["galera"]["mariadbd"]["max_connections"] == 2000
    assert imported["galera"]["mariadbd"]["wait_timeout"] == 600
    listed = new(SAMPLES / "osa", "--list-only").said
    assert "left out (outranked by mysql/conf.d/cluster.cnf, line 10): max_connections" in listed


def test_tripleo_s_files_give_the_token_the_erlang_terms_and_only_keystone_s_main_proxy(new: New) -> None:
    imported = new(SAMPLES / "tripleo")
    assert (imported.keys["variant"], imported.keys["timers"]["token"]) == ("collapsed", 10000)
    assert imported["rabbitmq"] == {"cluster_partition_handling": "ignore", "net_ticktime": 15, "handshake_timeout": []}
    assert "timeout server" not in imported["haproxy"]["listen keystone"]
    listed = new(SAMPLES / "tripleo", "--list-only").said
    assert "left out (the lab has one proxy for a service): listen keystone_admin" in listed
    assert "left out (this stack has no such proxy; see --services): listen neutron" in listed


def test_an_override_folder_s_global_file_reaches_every_service_and_a_host_s_file_none(new: New) -> None:
    imported = new(SAMPLES / "kolla-overrides", "--services", "instances")
    assert imported["openstack"]["oslo_messaging_rabbit"]["kombu_reconnect_delay"] == 0.5
    assert "nova" not in imported.keys["settings"]
    assert "Not read: nova/compute01/nova.conf (it applies to one host)" in imported.said


def test_timers_that_no_file_sets_get_upstream_s_defaults_and_a_set_key_outranks_the_files(new: New) -> None:
    imported = new({"global.conf": "[cache]\nmemcache_dead_retry = 7\n"}, "--set", "settings.rabbitmq.heartbeat=9")
    assert imported.keys["timers"] == {"profile": "upstream"}
    assert imported["openstack"]["cache"] == {"memcache_dead_retry": 7, "expiration_time": []}
    assert imported["rabbitmq"]["heartbeat"] == 9


def test_an_example_s_timer_outranks_upstream_s_default_but_not_the_files(new: New) -> None:
    imported = new({"global.conf": "[cache]\nmemcache_dead_retry = 7\n"}, "--example", "kolla-ansible")
    assert imported["openstack"]["database"]["connection_recycle_time"] == 10
    imported = new({"global.conf": "[database]\nconnection_recycle_time = 20\n"}, "--example", "kolla-ansible")
    assert imported["openstack"]["database"]["connection_recycle_time"] == 20


#: Timers in halab's files under `upstream` that an import keeps: they have upstream's value, or the lab needs them.
KEPT_TIMERS = {"net_ticktime", "memcache_socket_timeout", "memcache_pool_socket_timeout"}


def test_every_timer_of_halab_s_own_is_known_to_the_import() -> None:
    topology = derive(replace(load(ROOT, "collapsed"), timers=Timers(Profile.UPSTREAM)))
    steps = plan(topology).by_name
    text = "".join(file.content for program in programs(topology, steps, topology.nodes[0]) for file in program.files)
    timers = set(re.findall(r"^(\w*(?:timeout|time|interval|retry)) = ", text, re.MULTILINE))
    assert {timer for timer in timers if not choosing.OWN_TIMERS.fullmatch(timer)} <= KEPT_TIMERS


@pytest.mark.parametrize(
    "line",
    [
        *("password = 12345", "admin_pass=1", "api_key = 99", "hmac_keys = 1", "some_secret = 1s", "pin1 = 1234"),
        *("unheard_of = hunter2", "unheard_of = db01", "unheard_of = 10.1.2.3", "unheard_of = fd00::1", "x = /a/b"),
        *("backend = http://a", "my_port = 5000", "x = 1,2.3.4.5", "x = $other", "x = 1\n  a.example"),
    ],
)
def test_what_may_be_a_secret_an_address_or_a_path_is_left_out_whatever_its_name(new: New, line: str) -> None:
    imported = new({"keystone.conf": f"[cache]\n{line}\n"})
    assert "keystone" not in imported.keys["settings"]
    assert "0 of your 1 option taken" in imported.said


def test_an_address_in_the_name_of_a_section_or_an_option_is_left_out(new: New) -> None:
    imported = new({"keystone.conf": "[host_10.1.2.3]\nretries = 1\n[cache]\nweight_10_1_2_3 = 1\n"})
    assert "keystone" not in imported.keys["settings"]


SAVED: dict[str, Callable[[str], bytes]] = {
    "with Windows's line ends": lambda text: text.replace("\n", "\r\n").encode(),
    "with old line ends": lambda text: text.replace("\n", "\r").encode(),
    "with a byte order mark": lambda text: text.encode("utf-8-sig"),
    "as UTF-16": lambda text: text.encode("utf-16"),
    "with a comment in Latin-1": lambda text: f"{text}\n".encode() + (b"% \xe4" if text[0] == "%" else b"# \xe4"),
    "indented": lambda text: re.sub("(?m)^", "  ", text).encode(),
    "with blanks at the ends of lines": lambda text: text.replace("\n", " \t\n").encode(),
    "with spaces that do not break": lambda text: text.replace(" ", "\u00a0").encode(),
    "without the last line end": lambda text: text.rstrip().encode(),
}


@pytest.mark.parametrize("saved", SAVED)
@pytest.mark.parametrize("style", STYLES)
def test_files_as_people_save_them_give_the_same_options(tmp_path: Path, lab: Lab, style: str, saved: str) -> None:
    resaved = shutil.copytree(SAMPLES / style, tmp_path / style)
    for path in filter(Path.is_file, resaved.rglob("*")):
        path.write_bytes(SAVED[saved](path.read_text()))
    first, second = read(resaved, lab), read(SAMPLES / style, lab)
    assert (first.keys, first.differences) == (second.keys, second.differences)
    assert [(one.name, one.why) for one in first.options] == [(one.name, one.why) for one in second.options]


@pytest.mark.parametrize(
    ("name", "text", "line", "what"),
    [
        ("keystone.conf", "# {{ fine }}\n[a]\nb = {{ S3CRET }}\n[database]\nmax_retries = 77", 3, "Templates left out"),
        ("haproxy.cfg.j2", "defaults\n{% if x %}\nretries 9\n{% endif %}\ntimeout queue 77", 3, "Templates left out"),
        ("haproxy.cfg", "defaults\n{{ S3CRET\n{% if x %}\nretries 77", 2, "Templates left out"),
        ("my.cnf", "[mysqld]\na = <%= @S3CRET %>\nwait_timeout = 77", 2, "Templates left out"),
        ("my.cnf", "a = S3CRET\n[mysqld]\nwait_timeout = 77", 1, "Lines not understood"),
        ("keystone.conf", "[a\n[database]\nmax_retries = 77", 1, "Lines not understood"),
        ("keystone.conf", "[database]\nS3CRET\nmax_retries = 77", 2, "Lines not understood"),
        ("keystone.conf", "[database]\n  S3CRET = 1\nmax_retries = 77", 2, "Lines not understood"),
        ("rabbitmq.conf", "S3CRET 60\nheartbeat = 77", 1, "Lines not understood"),
        ("corosync.conf", "logging {\ntotem {\n join: 77\n}", 1, "Lines not understood"),
        ("keepalived.conf", "}\nvrrp_instance a {\nadvert_int 77\n}", 1, "Lines not understood"),
        ("haproxy.cfg", "timeout connect 1s\ndefaults\nretries 77", 1, "Lines not understood"),
    ],
)
def test_a_template_or_a_broken_line_costs_that_line_and_is_listed_without_its_text(
    new: New, name: str, text: str, line: int, what: str
) -> None:
    imported = new({f"etc/{name}": text})
    assert f"{what}: etc/{name}, line {line}\n" in imported.said
    assert ": 77\n" in imported.text
    assert "S3CRET" not in imported.said + new({f"etc/{name}": text}, "--list-only").said


@pytest.mark.parametrize(
    ("name", "text", "argument"),
    [
        ("keystone.conf", "[database]\nmax_retries = {{ n }}", "settings.keystone.database.max_retries=VALUE"),
        (
            "keystone.conf",
            "[database]\nmax_retries = {% if a %}1{% endif %}",
            "settings.keystone.database.max_retries=VALUE",
        ),
        ("rabbitmq.conf", "{% if a %}heartbeat = 9{% endif %}", "settings.rabbitmq.heartbeat=VALUE"),
        ("corosync.conf", "totem {\ntoken: {{ t | default(3) }}\n}", "timers.token=VALUE"),
        (
            "keepalived.conf",
            "vrrp_instance {{ a }} {\nadvert_int {{ i }}\n}",
            "settings.keepalived.vrrp_instance.advert_int=VALUE",
        ),
        ("haproxy.cfg", "defaults\ntimeout check {{ t }}", "settings.haproxy.defaults.timeout check=VALUE"),
        (
            "haproxy.cfg",
            "listen keystone\n{% for h in hosts %}\nserver {{ h }} {{ h }}:5000 check fall {{ n }}\n{% endfor %}",
            "settings.haproxy.listen keystone.+default-server=inter 2s rise 2 fall VALUE",
        ),
        (
            "my.cnf",
            "[galera]\nwsrep_provider_options = base_host={{ ip }};pc.npvo=true;gcs.fc_limit={{ n }}",
            "settings.galera.mariadbd.wsrep_provider_options=pc.npvo=true;gcs.fc_limit=VALUE",
        ),
    ],
)
def test_a_template_that_governs_failover_gets_a_warning_whose_set_supplies_the_value(
    new: New, name: str, text: str, argument: str
) -> None:
    warned = new({name: text})
    assert re.findall(rf"warning: {name}, line \d: give it with --set (.*)", warned.said) == [shlex.quote(argument)]
    assert "options of failover that are left out" in warned.differs
    supplied = new({name: text}, "--set", argument.replace("VALUE", "4321" if "token" in argument else "43"))
    assert "43" in supplied.text
    assert "give it with" not in supplied.said


def test_the_summary_fits_a_screen_and_list_only_has_the_rest_and_creates_nothing(new: New, tmp_path: Path) -> None:
    folder = shutil.copytree(SAMPLES / "kolla", tmp_path / "kolla")
    (folder / "global.conf").write_text("[DEFAULT]\n" + "".join(f"a{n}_timeout = {{{{ a }}}}\n" for n in range(200)))
    summary = new(folder, *INSTANCES).said.splitlines()
    assert len(summary) <= 48
    assert max(map(len, summary)) <= 120
    whole = new(folder, *INSTANCES, "--list-only").said
    assert "a199_timeout on line 201" in whole
    assert re.search(r"taken, line \d+: galera.mariadbd.innodb_flush_log_at_trx_commit = 0", whole)
    assert run(["new", "mine", "--list-only"]) == 2


def test_a_file_past_the_limit_is_refused_without_being_read(new: New, tmp_path: Path) -> None:
    (tmp_path / "huge").mkdir()
    (tmp_path / "huge/nova.conf").touch()
    os.truncate(tmp_path / "huge/nova.conf", 1 << 40)
    refused = new(tmp_path / "huge")
    assert (refused.code, refused.said) == (
        2,
        f"halab: --config: 'nova.conf': {1 << 40} bytes: a file may have at most 1 MiB\n",
    )


def test_too_many_files_are_refused(new: New, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MOST_ENTRIES", 2)
    assert "at most 2 entries" in new(dict.fromkeys("abc", "")).said


def test_of_more_options_than_a_stack_file_holds_those_of_failover_are_taken(new: New) -> None:
    def every_number(project: str) -> str:
        numbers = (name for name, known in catalog.known(project).items() if known.kind == "whole")
        return "".join("[{}]\n{} = 100\n".format(*name.rsplit(".", 1)) for name in numbers)

    projects = ("keystone", "glance", "placement", "nova", "neutron", "cinder", "heat", "barbican")
    imported = new({f"{project}.conf": every_number(project) for project in projects}, *INSTANCES)
    assert imported["nova"]["DEFAULT"]["rpc_response_timeout"] == 100
    assert "the stack file is full" in imported.differs


@pytest.mark.parametrize("name", ["my.cnf", "keystone.conf", "haproxy.cfg", "keepalived.conf", "rabbitmq.config"])
@pytest.mark.parametrize("piece", ['"', "{", " ", "1", "a.", "{{a", "["])
def test_a_line_of_nearly_the_largest_size_stalls_no_pattern(tmp_path: Path, lab: Lab, name: str, piece: str) -> None:
    head = {"haproxy.cfg": "defaults\n retry-on ", "rabbitmq.config": "[{heartbeat, "}.get(name, "[mysqld]\na = ")
    (tmp_path / name).write_text(head + piece * (900_000 // len(piece)) + "x")
    with suppress(RefusedError):
        assert [option.name for option in read(tmp_path, lab).options if not option.why] == []


def test_a_folder_without_known_files_a_missing_one_and_a_binary_file_are_refused(new: New, tmp_path: Path) -> None:
    assert "a folder with one of these files is needed: my.cnf" in new({"notes.md": ""}).said
    assert "No such file or directory" in new(tmp_path / "missing").said
    assert "it is no text" in new({"my.cnf": b"\0\1\2"}).said


def test_a_link_out_of_the_folder_and_a_pipe_are_not_read(new: New, tmp_path: Path) -> None:
    (tmp_path / "own.cnf").write_text("[mysqld]\nmax_connections = 5\n")
    (folder := tmp_path / "copied").mkdir()
    (folder / "my.cnf").symlink_to(tmp_path / "own.cnf")
    (folder / "rabbitmq.conf").write_text("heartbeat = 5\n")
    os.mkfifo(folder / "nova.conf")
    imported = new(folder)
    assert "max_connections" not in imported.text
    assert "my.cnf (a link out of this folder), nova.conf (it is no regular file)" in imported.said


def test_a_backup_counts_only_for_a_service_without_another_file(new: New) -> None:
    backups = {"etc-old/rabbitmq.conf": "heartbeat = 5\n", "etc-old/my.cnf": "[mysqld]\nwait_timeout = 5\n"}
    imported = new({**backups, "a/rabbitmq.conf": "heartbeat = 6\n"})
    assert (imported["rabbitmq"]["heartbeat"], imported["galera"]["mariadbd"]["wait_timeout"]) == (6, 5)


def test_haproxy_s_later_defaults_conditions_and_default_server_are_read_as_haproxy_reads_them(new: New) -> None:
    text = """
        defaults
            timeout connect 1s
            timeout check 3s
        .if defined(X)
            timeout connect 9s
        .endif
        defaults slow
            timeout server 7s
            default-server inter 1500ms fall 9
        listen anything
            bind :5000
            option httpchk
            server a a:5000 check fall 4
    """
    imported = new({"haproxy.cfg": text})
    assert {"timeout connect 1s", "timeout check 3s"} <= set(imported.proxy("defaults"))
    expected = {"timeout server 7s", "timeout check 0", "default-server port 5000 maxconn 3 inter 1500ms rise 2 fall 4"}
    assert expected <= set(imported.proxy("listen keystone"))
