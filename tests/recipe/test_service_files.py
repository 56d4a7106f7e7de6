"""Every file that a service's steps place, for every stack file, read by the program that will read it."""

from __future__ import annotations

import base64
import configparser
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path

import pytest

from halab.components.recipes.recipe import File
from halab.components.services import galera, glance, haproxy, nfs, nova_compute
from halab.components.variant import Service
from tests.recipe.support.service_files import (
    PLACED,
    PLACEHOLDER,
    SECRETS,
    STACKS,
    Placed,
    _steps,
    _topology,
    accepts,
    for_this_host,
    program,
)


def files(path: str) -> pytest.MarkDecorator:
    """One test per file placed at `path`."""
    found = [one for one in PLACED if one.file.path == path]
    return pytest.mark.parametrize("placed", found, ids=[f"{one.stack}-{one.step.node}" for one in found])


def distinct(placed: Iterable[Placed]) -> pytest.MarkDecorator:
    """One test per different file, for tests that depend on neither the stack nor the node."""
    first: dict[File, Placed] = {}
    for one in placed:
        first.setdefault(one.file, one)
    ids = [f"{one.stack}-{one.step.name}-{Path(one.file.path).name}" for one in first.values()]
    return pytest.mark.parametrize("placed", first.values(), ids=ids)


def texts(path: str) -> pytest.MarkDecorator:
    """One test per different file placed at `path`."""
    return distinct(one for one in PLACED if one.file.path == path)


@pytest.fixture
def put(tmp_path: Path) -> Callable[[str, str], Path]:
    def put(name: str, text: str) -> Path:
        path = tmp_path / name
        path.write_text(text)
        return path

    return put


@texts("/etc/haproxy/haproxy.cfg")
def test_haproxy_reads_its_configuration(placed: Placed, put: Callable[[str, str], Path], tmp_path: Path) -> None:
    pem = put("endpoint.pem", base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])).decode())
    text = placed.text().replace("/etc/haproxy/endpoint.pem", str(pem))
    accepts([program("haproxy"), "-c", "-f", str(put("haproxy.cfg", for_this_host(text)))])


@texts("/etc/keepalived/halab.conf.in")
def test_keepalived_reads_its_configuration(placed: Placed, put: Callable[[str, str], Path]) -> None:
    if os.geteuid():
        pytest.skip("keepalived looks for the interface it names: root is needed to make one")
    text = placed.text().replace("interface eth0", "interface cloud0")
    text = re.sub(r"(auth_pass .{8}).*", r"\1", text)
    script = next(one.file for one in PLACED if one.file.path == haproxy.CHECK_PATH)
    make = (
        "ip link add cloud0 type veth peer name cloud1 && mount -t tmpfs -o mode=755 tmpfs /usr/local/lib && "
        'mkdir "$(dirname "$1")" && install -m "$2" "$3" "$1" && shift 3 && exec "$@"'
    )
    check = [program("keepalived"), "-t", "-f", str(put("keepalived.conf", text))]
    place = [haproxy.CHECK_PATH, f"{script.mode:o}", str(put("check", script.content))]
    command = ["unshare", "--net", "--mount", "sh", "-e", "-c", make, "sh", *place, *check]
    done = subprocess.run(command, capture_output=True, text=True, timeout=110)
    # Version 2.2.7 (bookworm) ends its test of a configuration that has a script by SIGTERM, wrong or right.
    assert done.returncode in (0, -signal.SIGTERM), done.stderr
    assert done.stdout + done.stderr == ""


def test_keepalived_gives_no_two_nodes_the_same_priority_for_an_address() -> None:
    topology = _topology("keepalived")
    for vip in topology.vips:
        configs = [one.text() for one in PLACED if one.stack == "keepalived" and "keepalived" in one.file.path]
        found = [
            re.search(rf"virtual_router_id {vip.vrid}\n    priority (\d+)", text, re.MULTILINE) for text in configs
        ]
        priorities = [match[1] for match in found if match]
        assert len(set(priorities)) == len(vip.nodes)


@texts("/etc/nftables.conf")
def test_nft_reads_the_gateways_rules(placed: Placed, put: Callable[[str, str], Path]) -> None:
    if os.geteuid():
        pytest.skip("nft checks rules against the kernel: root is needed")
    accepts(["unshare", "--net", program("nft"), "-c", "-f", str(put("nftables.conf", placed.text()))])


@texts("/etc/dnsmasq.conf")
def test_dnsmasq_reads_its_configuration(placed: Placed, put: Callable[[str, str], Path]) -> None:
    accepts([program("dnsmasq"), "--test", f"--conf-file={put('dnsmasq.conf', placed.text())}"])


@files(galera.CONFIG)
def test_mariadb_reads_its_configuration(placed: Placed, put: Callable[[str, str], Path], tmp_path: Path) -> None:
    config = put("99-halab.cnf", placed.text())
    done = subprocess.run(
        [
            program("mariadbd"),
            f"--defaults-file={config}",
            f"--datadir={tmp_path}",
            "--user=root",
            "--help",
            "--verbose",
        ],
        capture_output=True,
        text=True,
        timeout=110,
    )
    assert done.returncode == 0, done.stderr
    values = dict(
        re.findall(r"^(\S+) +(.+?) *$", done.stdout.partition("\nVariables (--variable-name=value)")[2], re.M)
    )
    assert values["bind-address"] == str(_topology(placed.stack).node(placed.step.node).ip)
    assert values["innodb-flush-log-at-trx-commit"] == "1"
    assert values["wsrep-node-name"] == placed.step.node


OSLO = {
    "/etc/keystone/keystone.conf": "keystone",
    "/etc/glance/glance-api.conf": "glance",
    "/etc/placement/placement.conf": "placement",
    "/etc/nova/nova.conf": "nova",
    "/etc/nova/nova-compute.conf": "nova",
    "/etc/neutron/neutron.conf": "neutron",
    "/etc/cinder/cinder.conf": "cinder",
    "/etc/cinder/cinder-volume.conf": "cinder",
    "/etc/heat/heat.conf": "heat",
    "/etc/gnocchi/gnocchi.conf": "gnocchi",
    "/etc/aodh/aodh.conf": "aodh",
    "/etc/octavia/octavia.conf": "octavia",
    "/etc/trove/trove.conf": "trove",
}


@pytest.mark.parametrize(
    "placed",
    [one for one in PLACED if one.file.path in OSLO and one.step.stage != "nova-compute"],
    ids=lambda one: f"{one.stack}-{one.step.name}",
)
def test_an_api_reaches_the_database_through_its_vip_with_tls_as_its_own_user(placed: Placed) -> None:
    parser = configparser.RawConfigParser(strict=True)
    parser.read_string(placed.text())
    topology = _topology(placed.stack)
    user = OSLO[placed.file.path]
    places = {"placement": ("placement_database", "connection"), "gnocchi": ("indexer", "url")}
    section, key = places.get(user, ("database", "connection"))
    connection = parser[section][key]
    host = topology.endpoint_host(Service.GALERA)
    driver = "mysqldb" if user == "neutron" else "pymysql"
    assert connection.startswith(f"mysql+{driver}://{user}:{SECRETS.value(user.upper() + '_DB')}@{host}/{user}?")
    assert "ssl_ca=/etc/halab/ca.pem" in connection
    assert placed.file.mode == 0o640
    assert placed.file.group == user


@files("/etc/heat/heat.conf")
def test_heat_has_a_key_that_its_engine_takes_and_acts_for_others_in_their_projects(placed: Placed) -> None:
    parser = configparser.RawConfigParser(strict=True)
    parser.read_string(placed.text())
    assert len(parser["DEFAULT"]["auth_encryption_key"]) == 32
    assert parser["trustee"]["username"] == "heat"
    assert not [key for key in parser["trustee"] if key.startswith("project")]


@pytest.mark.parametrize(
    "placed",
    [one for one in PLACED if one.file.path.endswith("-uwsgi.ini")],
    ids=lambda one: f"{one.stack}-{one.step.name}",
)
def test_uwsgi_listens_on_the_nodes_own_address_with_one_process(placed: Placed) -> None:
    parser = configparser.RawConfigParser(strict=False)  # uwsgi's routes repeat their keys.
    parser.read_string(placed.text())
    address = _topology(placed.stack).node(placed.step.node).ip
    assert parser["uwsgi"]["http-socket"].startswith(f"{address}:")
    assert parser["uwsgi"]["processes"] == "1"


UNITS = [one for one in PLACED if re.search(r"/etc/systemd/system/[^/]+\.(service|mount)$", one.file.path)]


@distinct(UNITS)
def test_systemd_reads_every_unit(placed: Placed, tmp_path: Path) -> None:
    unit = tmp_path / Path(placed.file.path).name
    # What a unit runs is on the guests only.
    unit.write_text(re.sub(r"^ExecStart=\S+", "ExecStart=/bin/true", placed.text(), flags=re.MULTILINE))
    for needed in re.findall(r"^Requires=(\S+)", placed.text(), re.MULTILINE):
        (tmp_path / needed).write_text("[Service]\nExecStart=/bin/true\n")
    done = subprocess.run(
        [program("systemd-analyze"), "verify", "--man=no", str(unit)], capture_output=True, text=True, timeout=110
    )
    assert not [line for line in done.stderr.splitlines() if unit.name in line], done.stderr


@files("/etc/exports")
def test_images_are_exported_to_the_nodes_that_run_glance_only_and_root_there_is_no_more_than_glance(
    placed: Placed,
) -> None:
    clients = {}
    for line in placed.text().splitlines():
        match = re.fullmatch(r"(/\S+) ([0-9.]+)\(([a-z0-9_=,]+)\)", line)
        assert match, line
        clients[match[2]] = match[3].split(",")
        assert match[1] == nfs.EXPORT
    topology = _topology(placed.stack)
    assert set(clients) == {str(node.ip) for node in topology.running(Service.GLANCE)}
    mapped = {"root_squash", f"anonuid={nfs.GLANCE_ID}", f"anongid={nfs.GLANCE_ID}"}
    assert all(mapped <= set(options) and "no_root_squash" not in options for options in clients.values())


@pytest.mark.parametrize("where", [glance.IMAGES, nova_compute.INSTANCES])
def test_a_mount_unit_has_the_name_that_systemd_gives_its_directory(where: str) -> None:
    (unit,) = {one.file for one in PLACED if one.stack == "full" and f"Where={where}\n" in one.file.content}
    done = subprocess.run(
        [program("systemd-escape"), "--path", "--suffix=mount", where], capture_output=True, text=True
    )
    assert Path(unit.path).name == done.stdout.strip()


@files("/etc/rabbitmq/rabbitmq.conf")
def test_rabbitmq_finds_its_members_by_configuration_and_has_no_guest(placed: Placed) -> None:
    lines = placed.text().splitlines()
    assert all(re.fullmatch(r"[a-z0-9_.]+ = \S.*", line) for line in lines)
    values = dict(line.split(" = ", 1) for line in lines)
    topology = _topology(placed.stack)
    nodes = [values[key] for key in values if key.startswith("cluster_formation.classic_config.nodes.")]
    assert nodes == [f"rabbit@{node.name}" for node in topology.voters(Service.RABBITMQ)]
    assert values["default_user"] == "halab"
    assert values["listeners.tcp.1"] == f"{topology.node(placed.step.node).ip}:5672"


@files("/etc/haproxy/entered/apis.cfg")
def test_haproxy_reads_what_backends_enter_beside_its_own_file(
    placed: Placed, put: Callable[[str, str], Path], tmp_path: Path
) -> None:
    pem = put("endpoint.pem", base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])).decode())
    configs = {
        one.file.path.removeprefix("/etc/haproxy/"): one.text().replace("/etc/haproxy/endpoint.pem", str(pem))
        for one in PLACED
        if (one.stack, one.step.node) == (placed.stack, placed.step.node) and one.file.path.startswith("/etc/haproxy/")
    }
    (tmp_path / "entered").mkdir()
    main = configs.pop("haproxy.cfg")
    first = put("haproxy.cfg", for_this_host(main))
    command = [program("haproxy"), "-c", "-f", str(first), "-f", str(tmp_path / "entered")]
    accepts(command)
    for name, text in configs.items():
        put(name, text)
        accepts(command)
    served = re.findall(r"^listen (\S+)", "".join((main, *configs.values())), re.M)
    assert sorted(set(served)) == sorted(served)
    assert {"galera", "keystone", "glance", "placement"} <= set(served)


@files("/etc/redis/halab-redis.conf")
def test_every_redis_but_the_first_begins_as_its_replica_and_none_is_open(placed: Placed) -> None:
    values = dict(line.split(" ", 1) for line in placed.text().splitlines())
    nodes = _topology(placed.stack).running(Service.REDIS)
    assert values["bind"] == str(_topology(placed.stack).node(placed.step.node).ip)
    assert values.get("replicaof") == (None if placed.step.node == nodes[0].name else f"{nodes[0].ip} 6379")
    assert len(values["requirepass"]) >= 24
    assert values["masterauth"] == values["requirepass"]


@files("/etc/redis/halab-sentinel.conf")
def test_a_majority_of_sentinels_chooses_the_master(placed: Placed) -> None:
    nodes = _topology(placed.stack).running(Service.REDIS)
    monitored = next(line.split() for line in placed.text().splitlines() if line.startswith("sentinel monitor "))
    assert monitored[3] == str(nodes[0].ip)
    assert int(monitored[5]) * 2 > len(nodes)


@files("/etc/default/garb")
def test_the_arbitrators_file_is_shell_that_sets_the_members(placed: Placed, put: Callable[[str, str], Path]) -> None:
    path = put("garb", placed.text())
    done = subprocess.run(
        ["sh", "-eu", "-c", '. "$1"; printf %s "$GALERA_NODES"', "sh", str(path)], capture_output=True, text=True
    )
    members = _topology(placed.stack).running(Service.GALERA)
    assert done.stdout.split() == [f"{node.ip}:4567" for node in members]


@cache
@pytest.mark.parametrize("stack", STACKS)
def test_every_step_has_its_action_and_a_script_that_bash_reads(stack: str, tmp_path: Path) -> None:
    for step in _steps(stack):
        assert step.action in step.recipe.actions(), step.name
        (tmp_path / step.name).write_text(step.script())
    # From a pipe, bash would read each script byte by byte.
    check_each = 'for script in *; do bash -n "$script" || exit; done'
    done = subprocess.run(["sh", "-c", check_each], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("stack", STACKS)
def test_a_step_names_every_secret_that_its_files_hold(stack: str) -> None:
    for step in _steps(stack):
        held = {name for file in step.files for name in PLACEHOLDER.findall(file.content)}
        assert held <= step.secrets, step.name


@pytest.mark.parametrize("stack", STACKS)
def test_a_file_with_a_secret_is_not_for_everyone(stack: str) -> None:
    secret = [file for step in _steps(stack) for file in step.files if PLACEHOLDER.search(file.content)]
    assert secret
    assert [file.path for file in secret if file.mode & 0o007] == []


@pytest.mark.parametrize("stack", STACKS)
def test_systemd_starts_what_pacemaker_does_not_and_nothing_else(stack: str) -> None:
    topology = _topology(stack)
    started = {step.stage for step in _steps(stack) if step.action == "start"}
    for service in (Service.GALERA, Service.RABBITMQ, Service.MEMCACHED, Service.HAPROXY, Service.KEYSTONE):
        if topology.running(service):
            assert (service in started) != topology.managed(service)


@files("/etc/cinder/cinder.conf")
def test_cinder_s_locks_are_the_whole_cloud_s_where_redis_is(placed: Placed) -> None:
    shared = "[coordination]\nbackend_url = redis://" in placed.text()
    assert shared is bool(_topology(placed.stack).running(Service.REDIS))


@files("/etc/swift/object-server.conf")
def test_swift_s_reserve_is_of_the_node_s_disk_and_no_percentage_of_the_host_s(placed: Placed) -> None:
    assert re.search(r"^fallocate_reserve = \d{10}$", placed.text(), re.MULTILINE)
