"""`settings`: how the key is read, where each option goes, and what the plan and the preview make of it."""

from __future__ import annotations

import pytest

from halab.components.cluster import cib
from halab.components.own.node.merge import merge
from halab.components.plan import plan
from halab.components.variant import StackError
from halab.components.variant.own import FLAT, SECTIONED, USUAL_SECTIONS, Bundle, Contents, Setting
from halab.embedded.engine.events import Change
from halab.provider import DiffKind
from halab.up import own_diff
from halab.verify.checks import guide
from tests.pure.support.own_settings import DEBUG, having, merged


@pytest.mark.parametrize(
    ("settings", "line"),
    [
        ("{mariadb: {}}", "settings.mariadb: a mapping: unknown key; did you mean galera?"),
        ("{keystone: 1}", "settings.keystone: 1: a mapping of sections"),
        ("{rabbitmq: 1}", "settings.rabbitmq: 1: a mapping of options"),
        ("{galera: {max_connections: 7}}", "max_connections: 7: a mapping is needed; an option goes below its section"),
        ("{galera: {maria: {a: 1}}}", "'maria': a group of MariaDB like mariadbd, sst or client is needed"),
        ("{haproxy: {keystone: {a: 1}}}", "like 'listen keystone' is needed"),
        ("{keystone: {DEFAULT: {debug: [~]}}}", "DEFAULT.debug: nothing: a text, a number, true or false is needed"),
        ("{keystone: {DEFAULT: {debug = true}}}", "a name of letters"),
        ('{keystone: {DEFAULT: {a: "1\\n[b]"}}}', "one line of printable characters is needed"),
        ("{keystone: {DEFAULT: {a: {secure: x}}}}", "settings are not encrypted"),
        ("{rabbitmq: {a: [1, 2]}}", "a list: a text"),
        ("{pacemaker: {stonith-enabled: false}}", "halab's steps rely on this property"),
        *((f"{{rabbitmq: {{a: {text}}}}}", "write it in quotes") for text in ("0640", "10:00", "1e3")),
        ("{memcached: {m: '64; reboot'}}", "a value of letters, digits"),
        ("{memcached: {d: true}}", "an option of a running memcached"),
        ("{keystone: {auth: {+methods: a}}}", "a name of letters"),
        ("{keepalived: {vrrp_instanse: {a: 1}}}", "global_defs, vrrp_instance or"),
        ("{ceph: {osds: {a: 1}}}", "global, mon, mgr, osd, client or"),
    ],
)
def test_a_bad_setting_is_refused_in_one_line(settings: str, line: str) -> None:
    with pytest.raises(StackError) as caught:
        having(settings)
    assert [line in problem for problem in caught.value.problems] == [True], caught.value


def test_a_stack_without_a_cluster_has_no_settings_for_corosync() -> None:
    with pytest.raises(StackError, match="no role belongs to a cluster"):
        having("{corosync: {totem: {token: 900}}}", "keepalived")


@pytest.mark.parametrize(
    ("syntax", "before", "option", "after"),
    [
        ("oslo", "[a]\nx = 1\nxy = 2\n[b]\nx = 3\n", ("a", "x", True), "[a]\nx = true\nxy = 2\n[b]\nx = 3\n"),
        ("oslo", "[a]\nx = 1\n", ("b", "y", [1, "\\1"]), "[a]\nx = 1\n\n[b]\ny = 1\ny = \\1\n"),
        ("oslo", "[a]\nx = 1\n", ("a", "x", []), "[a]\n"),
        ("mariadb", "[mariadbd]\na_b = 1\n", ("mysqld", "a-b", "x#y"), '[mariadbd]\na-b = "x#y"\n'),
        (
            "mariadb",
            '[mariadbd]\nwsrep_provider_options = "a=1;b=2"\n',
            ("galera", "wsrep_provider_options", "b = 3; c=4"),
            '[mariadbd]\nwsrep_provider_options = "a=1;b=3;c=4"\n',
        ),
        ("rabbitmq", "a.b = 1\n", ("", "a.b", "x#y"), "a.b = 'x#y'\n"),
        ("haproxy", "global\n    t a 1\n    t ab 2\n", ("global", "t a", False), "global\n    t ab 2\n"),
        ("haproxy", "listen a\n    server s\n", ("listen a", "log", True), "listen a\n    log\n    server s\n"),
        ("corosync", "totem {\n}\n", ("totem.i", "a", True), "totem {\n    i {\n        a: yes\n    }\n}\n"),
        ("python", "A = 1\n", ("", "A", "'; exit()"), 'A = "\'; exit()"\n'),
        ("overrides", "OS_A__B=1\nOS_A__BC=2\n", ("a", "b", 5), "OS_A__BC=2\n"),
    ],
)
def test_an_option_is_merged_by_key(syntax: str, before: str, option: tuple[object, ...], after: str) -> None:
    assert merge(syntax, before, [("key", *option)]) == after


@pytest.mark.parametrize("service", sorted({*SECTIONED, *FLAT} - {"pacemaker"}))
def test_every_service_has_a_file_for_its_settings(service: str) -> None:
    section, stack = USUAL_SECTIONS.get(service, "DEFAULT"), service if service in ("keepalived", "ceph") else "full"
    options = "{MINE: 4711}" if service in FLAT else f"{{{section}: {{mine: 4711}}}}"
    files = merged(having(f"{{{service}: {options}}}", stack), "compute-1" if "compute" in service else "controller-1")
    assert {"4711" in text for text in files.values()} == {True}


def test_the_more_specific_service_wins_and_a_section_finds_its_file() -> None:
    values = ", ".join(f"{name}: {{DEFAULT: {{x: {name}}}}}" for name in ("nova-compute", "nova", "openstack"))
    topology = having(f"{{{values}, neutron: {{ml2: {{path_mtu: 1400}}}}}}", "full")
    files = merged(topology)
    assert "\nx = nova-compute\n" in merged(topology, "compute-1")["nova.conf"]
    assert "\nx = nova\n" in files["nova.conf"]
    assert "\nx = openstack\n" in files["heat.conf"]
    assert [name for name, text in files.items() if "path_mtu = 1400" in text] == ["ml2_conf.ini"]


def test_no_step_would_expand_a_secret_in_a_value() -> None:
    topology = having("{keystone: {a: {b: \"'@{MINE}\"}}, pacemaker: {c: '@{MINE}', batch-limit: []}}")
    assert [step.name for step in plan(topology).steps if "@{MINE}" in step.script()] == []
    assert "b = '@{MINE}\n" in merged(topology)["keystone.conf"]
    properties = cib.properties(topology, topology.clusters[0])
    assert (properties["c"], "batch-limit" in properties) == ("@{MINE}", False)


@pytest.mark.parametrize("stack", ["collapsed", "segregated", "keepalived", "cloned", "endpoint", "per-service"])
def test_changes_are_applied_last_and_one_node_at_a_time_and_no_other_step_changes(stack: str) -> None:
    plain, graph = plan(having("{}", stack)), plan(having(DEBUG, stack))
    assert [step.name for step in plain.steps if step.script() != graph.by_name[step.name].script()] == []
    before = set(plain.by_name)
    for step in (step for step in graph.steps if step.name.startswith("own.apply@")):
        assert before <= graph.ancestors(step.name)
        assert f"own.prepare@{step.node}" in graph.ancestors(f"keystone.configure@{step.node}")
        before.add(step.name)
    assert len(before) > len(plain.steps)


def test_a_services_code_goes_to_its_nodes_and_a_library_to_all_with_openstack() -> None:
    contents = Contents((Bundle("code.keystone", "k", "m"), Bundle("code.oslo-db", "o")))
    graph = plan(having("{}", "instances", contents))
    uploads = {(step.node[:-2], step.uploads) for step in graph.steps if step.uploads}
    assert uploads == {("controller", ("k", "o")), ("compute", ("o",))}
    assert [step.name for step in graph.steps if "MIGRATIONS" in step.env] == ["keystone.bootstrap@controller-2"]


def test_the_preview_shows_a_removed_setting_as_a_difference_in_its_file() -> None:
    old, new = plan(having(DEBUG)), plan(having("{}", contents=Contents(roles=("controller",))))
    planned = [
        ("update", step.name, {"stdin": Change(DiffKind("update"), step.script(), "")})
        for step in old.steps
        if step.action == "prepare"
    ]
    (found,) = own_diff.differences(new, planned)
    assert (found.subject, len(found.nodes)) == ("/etc/keystone/keystone.conf", 3)
    assert [line for line in found.lines if line[0] in "+-"] == ["-debug = true"]


def test_the_security_check_accepts_only_what_the_stack_file_sets_for_that_service() -> None:
    line = "set /etc/keystone/keystone.conf DEFAULT insecure_debug true"
    assert not guide.objection(line, [Setting("keystone", "DEFAULT", "insecure_debug", "true")])
    assert guide.objection(line, [Setting("glance", "DEFAULT", "insecure_debug", "true")])
