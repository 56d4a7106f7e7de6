"""Every option of the generated files, against the very packages that the nodes have. Each check also gets a wrong
option, and has to find that one alone."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path

import pytest

from halab.components.model.topology import derive
from halab.components.own import FOLDER
from halab.components.own.node import list_options
from halab.components.own.steps import wanted_in
from halab.components.plan import plan
from halab.components.services import galera, haproxy
from halab.components.variant import Service, load
from halab.components.variant.timers import Profile
from tests.lab.support.image import OSLO, in_image, with_certificate
from tests.pure.support.own_settings import having
from tests.recipe.support.service_files import PLACED, PROJECT

pytestmark = [pytest.mark.thorough, pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")]


def put(folder: Path, pattern: str, wrong: str) -> None:
    """Each file of any stack whose path is like that, and the file `wrong`: one of them with that text at its end."""
    texts = sorted({one.text() for one in PLACED if re.fullmatch(pattern, one.file.path)})
    for name, text in (*enumerate(texts), ("wrong", f"{texts[0]}\n{wrong}\n")):
        (folder / str(name)).write_text(text)


@pytest.mark.parametrize("project", OSLO)
def test_an_openstack_service_defines_each_of_its_options_in_that_section(project: str, tmp_path: Path) -> None:
    put(tmp_path, rf"/etc/{project}/.*(\.conf|_conf\.ini)", "[oslo_reports]\nmysql_wsrep_sync_wait = 1")
    assert set(in_image(tmp_path, f"PYTHONPATH=.python python3 /opt/oslo_options.py {project} *")) == {
        "[oslo_reports] mysql_wsrep_sync_wait"
    }


def test_swift_which_has_no_definitions_names_each_of_its_options_in_its_code(tmp_path: Path) -> None:
    put(tmp_path, r"/etc/swift/(?!rsyncd).*\.conf", "bind_address = 1")
    used = {name for file in tmp_path.iterdir() for name in re.findall(r"^(\w+) =", file.read_text(), re.M)}
    strings = """grep -rhoE --include='*.py' "['\\"][a-z0-9_-]+['\\"]" """
    code = f"cd /usr/lib/python3/dist-packages; {strings} swift keystoneauth1 keystonemiddleware paste/deploy"
    assert used - {word[1:-1].replace("-", "_") for word in in_image(tmp_path, code)} == {"bind_address"}


def test_uwsgi_knows_each_of_its_options(tmp_path: Path) -> None:
    put(tmp_path, r".*uwsgi\.ini", "socket-time-out = 1")
    said = in_image(tmp_path, "for f in *; do uwsgi_python3 --ini $f 2>&1 | grep strict-mode || true; done")
    assert said == ["[strict-mode] unknown config directive: socket-time-out"]


def test_rabbitmq_s_schema_takes_each_of_its_options(tmp_path: Path) -> None:
    put(tmp_path, "/etc/rabbitmq/rabbitmq.conf", "quorum_queue.target_group_size = 3")
    assert in_image(tmp_path, "escript /opt/rabbitmq_options.escript *") == ["wrong"]


def test_mariadb_knows_each_of_its_options_also_the_loose_ones(tmp_path: Path) -> None:
    put(tmp_path, galera.CONFIG, "loose_innodb_snapshots = OFF")
    ask = "mariadbd --defaults-file=$f --user=root --help --verbose"
    said = in_image(tmp_path, f"for f in *; do {ask} 2>&1 >/dev/null | grep -o 'unknown [vo].*' || true; done")
    assert said == ["unknown variable 'loose_innodb_snapshots=OFF'"]


def test_haproxy_has_not_even_a_warning(tmp_path: Path) -> None:
    put(tmp_path, "/etc/haproxy/haproxy.cfg", "listen more\n    bind :1\n    option forwardfor")
    assert with_certificate(tmp_path, "for f in *; do haproxy -c -dW -q -f $f || echo $f; done") == ["wrong"]


def test_haproxy_lets_go_of_who_waits_for_a_lost_writer_and_keeps_the_next_one_over_a_reload(tmp_path: Path) -> None:
    """Under `fast` the first check would exclude the silent writer before a client could wait for it."""
    topology = derive(load(PROJECT, "keepalived").with_auto(Profile.PATIENT))
    (tmp_path / "haproxy.cfg").write_text(haproxy.config(topology))
    members = [str(node.ip) for node in topology.running(Service.GALERA)]
    reached = with_certificate(
        tmp_path, f"python3 /opt/writers.py {topology.vip(Service.GALERA).ip} {' '.join(members)}"
    )
    assert reached == ["nobody", *3 * [members[1]], "nobody", "nobody"]


@pytest.mark.parametrize(
    ("settings", "meant"),
    [
        ("keystone: {DEFAULT: {debug: true, debgu: true}}", "DEFAULT.debug?"),
        ("keystone: {DEFAULT: {memcache_dead_retry: 1}}", "cache.memcache_dead_retry?"),
        ("glance: {ceph: {rbd_store_chunk_size: 4, rbd_store_chunk_sise: 4}}", "rbd_store_chunk_size?"),
        ("galera: {mariadbd: {userstat: 1, max_conections: 7}}", "max_connections? MariaDB would not start"),
        ("galera: {mariadbd: {max-connections: 7, loose_usertsat: 1}}", "userstat?"),
        ("galera: {mariadbd: {binlog_format: COLUMN}}", "'COLUMN' to 'binlog_format'. MariaDB would not start"),
        ("rabbitmq: {listeners.tcp.2: 5673, hartbeat: 7}", "heartbeat? RabbitMQ would not start"),
        ("corosync: {totem: {consensus: 1, tokn: 7}}", "token?"),
        ("pacemaker: {batch-limit: 1, no-qourum-policy: freeze}", "no-quorum-policy?"),
        ("swift-proxy: {DEFAULT: {workers: 1, clint_timeout: 7}}", "client_timeout?"),
        ("memcached: {m: 99, threads: 2, treads: 2}", "--threads? memcached would not start"),
        ("keystone: {DEFAULT: {debug: [true, false]}}", "only its last line would count"),
        ("ceph: {client: {rbd cache: off, rbd_cach_size: 1}}", "rbd_cache_size?"),
        ("ceph: {global: {mon_lease: 3.0, osd_op_queue: fast}}", "'fast': Ceph cannot read this value"),
        ("horizon: {TIME_ZONE: UTC, SESION_TIMEOUT: 7}", "SESSION_TIMEOUT?"),
    ],
)
def test_a_users_unknown_option_gets_the_nearest_name(settings: str, meant: str, tmp_path: Path) -> None:
    stack = "ceph" if settings.startswith("ceph") else "full"
    script = plan(having(f"{{{settings}}}", stack)).by_name["own.prepare@controller-1"].script()
    (tmp_path / "wanted.json").write_text(json.dumps(wanted_in(script)))
    lines = in_image(tmp_path, f"install -Dt {FOLDER} wanted.json; cd .python; python3 -m own check 2>&1 || :")
    assert [meant in line for line in lines] == [True], lines


@pytest.mark.long("changes", alone=True)
def test_the_tables_of_list_options_are_those_of_the_packages(tmp_path: Path) -> None:
    script = "; ".join(f"python3 -P .python/own/oslo.py {project} | tail -n 1" for project in OSLO)
    kinds = [pair for line in in_image(tmp_path, script) for pair in json.loads(line).items()]
    tables = {
        "repeated": list_options.OSLO_REPEATED,
        "bracketed": list_options.OSLO_BRACKETED,
        "joined": list_options.OSLO_JOINED,
    }
    options = {(name.rpartition(".")[2].replace("-", "_"), kind) for name, kind in kinds}
    assert [(option, kind) for option, kind in options if kind != "single" and option not in tables[kind]] == []
    assert [option for option, kind in options if kind == "single" and option in tables["joined"]] == []
