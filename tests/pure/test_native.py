"""`halab new --config`: what it takes from a real cloud's files, what it leaves out, and what it refuses."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from halab import RefusedError
from halab.admission.native import choosing, files
from halab.admission.native.importing import Import
from halab.cli.app import run
from halab.components.model.topology import derive
from halab.components.own.programs import programs
from halab.components.plan import plan
from halab.components.variant import CONFIG_KEY, document, load
from halab.components.variant.timers import Profile, Timers
from halab.project import ROOT

SAMPLES = Path(__file__).with_name("fixtures") / "native"
STYLES = ("kolla", "kolla-overrides", "osa", "tripleo")
#: All secrets, addresses, names and paths of the samples have one of these in them.
OF_THE_REAL_CLOUD = (
    r"S3CRET|73519046|203[.,]0[.,]113|198\.51\.100|2001:db8|real(cloud|host|net|region|store)|/(etc|var|usr)\b"
)


@dataclass(frozen=True)
class Imported:
    code: int
    said: str
    text: str

    @property
    def keys(self) -> dict[str, Any]:
        return dict(document.tree(self.text.encode())["config"][CONFIG_KEY])

    def __getitem__(self, service: str) -> Any:
        return self.keys["settings"][service]


New = Callable[..., Imported]


@pytest.fixture
def new(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], state: Path) -> New:
    """Imports a folder, or files that are given by their names and contents."""
    project = tmp_path / "project"
    shutil.copytree(ROOT / "stacks", project / "stacks", ignore=shutil.ignore_patterns("Pulumi.mine.yaml"))
    monkeypatch.setenv("HALAB_PROJECT", str(project))
    monkeypatch.setenv("HALAB_STATE", str(state))
    stack_file = project / "stacks/Pulumi.mine.yaml"

    def imported(source: Path | dict[str, str | bytes], *options: str) -> Imported:
        folder = source if isinstance(source, Path) else tmp_path / "config"
        if isinstance(source, dict):
            shutil.rmtree(folder, ignore_errors=True)
            for name, content in source.items():
                (folder / name).parent.mkdir(parents=True, exist_ok=True)
                (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
        stack_file.unlink(missing_ok=True)
        code = run(["new", "mine", "--config", str(folder), *options])
        said = capsys.readouterr()
        assert stack_file.exists() == (code == 0), said.err
        if code == 0:
            load(project, "mine")
        return Imported(code, said.out + said.err, stack_file.read_text() if code == 0 else "")

    return imported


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
    assert imported["keepalived"] == {
        "vrrp_script haproxy_answers": {"interval": 2, "fall": 2, "rise": 10},
        "vrrp_instance": {"nopreempt": True, "advert_int": 1},
    }
    assert imported["galera"]["mariadbd"]["innodb_flush_log_at_trx_commit"] == 0
    assert imported["galera"]["mariadbd"]["wsrep_provider_options"] == "gcs.fc_limit=64"
    assert imported["haproxy"]["listen keystone"] == {"balance": "roundrobin", "+default-server": "rise 2 fall 5"}
    assert imported["haproxy"]["listen glance"]["timeout server"] == "6h"
    assert imported["rabbitmq"]["cluster_partition_handling"] == "pause_minority"
    assert imported["openstack"]["oslo_messaging_rabbit"]["rabbit_qos_prefetch_count"] == 50


def test_a_guard_that_the_real_load_balancer_lacks_is_taken_away_in_the_lab(new: New) -> None:
    kolla, tripleo = new(SAMPLES / "kolla")["haproxy"], new(SAMPLES / "tripleo")["haproxy"]
    assert kolla["listen galera"]["default-server"] == "rise 2 fall 5"
    assert tripleo["listen galera"]["default-server"] == "inter 1s rise 2 fall 3 on-marked-down shutdown-sessions"
    assert kolla["listen glance"]["option httpchk"] is False
    assert "option httpchk" not in tripleo["listen glance"]


def test_openstack_ansible_s_files_give_preemption_slow_checks_and_the_last_of_two_values(new: New) -> None:
    imported = new(SAMPLES / "osa")
    assert imported.keys["timers"]["haproxy_check"] == 12
    assert imported["keepalived"]["vrrp_instance"] == {"nopreempt": False, "authentication": False}
    assert imported["keepalived"]["vrrp_script haproxy_answers"] == {"interval": 5, "fall": 3, "rise": 6}
    assert imported["haproxy"]["defaults"]["timeout check"] is False
    assert imported["galera"]["mariadbd"]["max_connections"] == 2000
    assert imported["galera"]["mariadbd"]["wait_timeout"] == 600
    assert "left out (outranked by mysql/conf.d/cluster.cnf, line 10): max_connections" in imported.said


def test_tripleo_s_files_give_the_token_the_erlang_terms_and_only_keystone_s_main_proxy(new: New) -> None:
    imported = new(SAMPLES / "tripleo")
    assert (imported.keys["variant"], imported.keys["timers"]["token"]) == ("collapsed", 10000)
    assert imported["rabbitmq"] == {"cluster_partition_handling": "ignore", "net_ticktime": 15, "handshake_timeout": []}
    assert "timeout server" not in imported["haproxy"]["listen keystone"]
    assert "left out (the lab has one proxy for a service): listen keystone_admin" in imported.said
    assert "left out (this stack has no such proxy; see --services): listen neutron" in imported.said


def test_an_override_folder_s_global_file_reaches_every_service_and_a_host_s_file_none(new: New) -> None:
    imported = new(SAMPLES / "kolla-overrides", "--services", "instances")
    assert imported["openstack"]["oslo_messaging_rabbit"]["kombu_reconnect_delay"] == 0.5
    assert "nova" not in imported.keys["settings"]
    assert "not read (it applies to one host): nova/compute01/nova.conf" in imported.said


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
    assert "left out (" in imported.said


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
def test_files_as_people_save_them_give_the_same_options(tmp_path: Path, style: str, saved: str) -> None:
    resaved = shutil.copytree(SAMPLES / style, tmp_path / style)
    for path in filter(Path.is_file, resaved.rglob("*")):
        path.write_bytes(SAVED[saved](path.read_text()))
    assert Import.of(resaved).options == Import.of(SAMPLES / style).options


@pytest.mark.parametrize(
    ("name", "text", "line", "rule"),
    [
        ("keystone.conf", "# {{ fine }}\n[a]\nb = {{ S3CRET }}\n", 3, "an unrendered template"),
        ("haproxy.cfg.j2", "defaults\n{% if x %}\n", 2, "an unrendered template"),
        ("my.cnf", "[mysqld]\na = <%= @S3CRET %>\n", 2, "an unrendered template"),
        ("my.cnf", "a = S3CRET\n", 1, "below a heading like [mysqld]"),
        ("keystone.conf", "[a\nb = 1\n", 1, "a heading like [section]"),
        ("keystone.conf", "[a]\nS3CRET\n", 2, "an option like name = value"),
        ("keystone.conf", "[a]\nb = 1\n  c = 2\n", 3, "would continue the value above it"),
        ("rabbitmq.conf", "heartbeat 60\n", 1, "an option like name = value"),
        ("corosync.conf", "totem {\n token: 1\n", 1, "no closing brace"),
        ("keepalived.conf", "global_defs {\n}\n}\n", 3, "belongs to no block"),
        ("haproxy.cfg", "timeout connect 1s\n", 1, "below a heading like defaults"),
    ],
)
def test_a_template_or_a_broken_line_is_refused_with_its_file_and_line_but_without_its_text(
    new: New, name: str, text: str, line: int, rule: str
) -> None:
    refused = new({f"etc/{name}": text})
    assert refused.code == 2
    assert re.fullmatch(rf"halab: --config: 'etc/{name}', line {line}: .*{re.escape(rule)}.*\n", refused.said)
    assert "S3CRET" not in refused.said


def test_a_file_past_the_limit_is_refused_without_being_read(new: New, tmp_path: Path) -> None:
    (tmp_path / "huge").mkdir()
    (tmp_path / "huge/nova.conf").touch()
    os.truncate(tmp_path / "huge/nova.conf", 1 << 40)
    refused = new(tmp_path / "huge")
    assert (refused.code, refused.said) == (
        2,
        f"halab: --config: 'nova.conf': {1 << 40} bytes: a file may have at most 1 MiB\n",
    )


def test_too_many_files_or_options_are_refused(new: New, monkeypatch: pytest.MonkeyPatch) -> None:
    options = "".join(f"option_{number}_size = 1\n" for number in range(3000))
    assert "cannot hold its options" in new({"keystone.conf": f"[a]\n{options}"}).said
    monkeypatch.setattr(files, "MOST_ENTRIES", 2)
    assert "at most 2 entries" in new(dict.fromkeys("abc", "")).said


@pytest.mark.parametrize("name", ["my.cnf", "keystone.conf", "haproxy.cfg", "keepalived.conf", "rabbitmq.config"])
@pytest.mark.parametrize("piece", ['"', "{", " ", "1", "a.", "{{a", "["])
def test_a_line_of_nearly_the_largest_size_stalls_no_pattern(tmp_path: Path, name: str, piece: str) -> None:
    head = {"haproxy.cfg": "defaults\n retry-on ", "rabbitmq.config": "[{heartbeat, "}.get(name, "[mysqld]\na = ")
    (tmp_path / name).write_text(head + piece * (900_000 // len(piece)) + "x")
    with suppress(RefusedError):
        assert [option.name for option in Import.of(tmp_path).options if not option.why] in ([], ["timeout check"])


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
    assert "not read (a link to a folder, or out of this folder): my.cnf" in imported.said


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
    assert new({"haproxy.cfg": text})["haproxy"] == {
        "defaults": {"timeout connect": "1s", "timeout check": "3s"},
        "listen keystone": {"timeout server": "7s", "+default-server": "inter 1500ms rise 2 fall 4"},
    }
