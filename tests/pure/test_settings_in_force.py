"""A setting takes effect, or halab says that it does not."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from oslo_config import cfg

from halab.components.own import review
from halab.components.own.programs import programs
from halab.components.own.steps import wanted_in
from halab.components.plan import plan
from halab.components.variant import StackError, effective
from tests.pure.support.own_settings import having, merged
from tests.pure.support.settings_in_force import HEADER, RATE_LIMIT, proxies

GUARD = "http-request disable-l7-retry unless METH_GET || METH_POST { path /v3/auth/tokens }"
RELAYS = [f"listen galera-controller-{number}" for number in (1, 2, 3)]


def warnings(settings: str, stack: str = "collapsed") -> str:
    topology = having(settings, stack)
    assert review.refusals(topology) == []
    return "\n".join(review.warnings(topology))


def starting(lines: list[str], start: str) -> list[str]:
    return [line for line in lines if line.startswith(start)]


@pytest.mark.parametrize(
    ("section", "key", "value", "lost"),
    [
        ("listen keystone", "http-request", f"'{HEADER}'", "keeps HAProxy from repeating a write"),
        ("listen keystone", "http-request set-header", "X-A b", "X-Forwarded-Proto"),
        ("listen keystone", "option", "[httplog, forwardfor]", "option httpchk"),
        ("listen glance", "acl", "mine src 10.0.0.1", "acl transfer"),
        ("listen glance", "http-check", "expect status 204", "http-check send"),
        ("listen glance", "default-server", "rise 3", "maxconn 3"),
        ("listen galera", "tcp-request", "content reject if FALSE", "keeps the writer"),
        ("listen galera", "default-server", "rise 3", "on-marked-down shutdown-sessions"),
        ("defaults", "option", "log-separate-errors", "option redispatch"),
        ("defaults", "timeout", "tarpit 1s", "timeout connect"),
        ("global", "stats", "timeout 1m", "admin.sock"),
    ],
)
def test_a_key_that_drops_a_guard_gets_a_warning_which_names_the_key_that_adds(
    section: str, key: str, value: str, lost: str
) -> None:
    said = warnings(f"{{haproxy: {{{section}: {{{key}: {value}}}}}}}")
    assert lost in said
    assert f"'+{key}' adds" in said
    adding = f"{{{section}: {{+{key}: {value}}}}}"
    assert warnings(f"{{haproxy: {adding}}}") == ""
    generated = proxies("{global: {maxconn: 2000}}")[section]
    assert {line for line in generated if not line.startswith("default-server")} <= set(proxies(adding)[section])


def test_a_key_still_replaces_and_an_added_rule_follows_the_guard() -> None:
    replaced = proxies(f"{{listen keystone: {{http-request: '{HEADER}'}}}}")["listen keystone"]
    assert starting(replaced, "http-request") == [f"http-request {HEADER}"]
    added = proxies(f"{{listen keystone: {{+http-request: '{HEADER}'}}}}")["listen keystone"]
    assert added.index(GUARD) < added.index(f"http-request {HEADER}")


def test_an_added_connection_rule_precedes_the_rule_that_accepts_everything() -> None:
    rules = starting(
        proxies("{listen galera: {+tcp-request: content reject if FALSE}}")["listen galera"], "tcp-request"
    )
    assert rules[0] == "tcp-request content reject if FALSE"


@pytest.mark.parametrize("section", ["defaults", "listen galera"])
def test_the_words_of_default_server_reach_the_checks_in_force(section: str) -> None:
    settings = f"{{{section}: {{default-server: inter 12000 rise 3 fall 3}}}}"
    files = proxies(settings)
    for heading in [*RELAYS, *(["listen keystone"] if section == "defaults" else [])]:
        (line,) = starting(files[heading], "default-server")
        assert re.findall(r"(?<= )(?:inter|rise|fall) \d+", line) == ["inter 12000", "rise 3", "fall 3"]
        assert "port " in line
        assert "on-error fastinter" in line
    assert "'fastinter 100ms downinter 1s' counts instead of inter" in warnings(f"{{haproxy: {settings}}}")


def test_defaults_reach_the_proxies_in_other_files_without_a_second_defaults_section() -> None:
    topology = having("{haproxy: {defaults: {default-server: fall 9}}}", "endpoint")
    node = next(node.name for node in topology.nodes if "haproxy" in node.services)
    entered = merged(topology, node)["apis.cfg"]
    assert "fall 9" in entered
    assert "defaults" not in entered


def test_a_relay_never_gets_the_word_that_shuts_sessions_down() -> None:
    files = proxies("{listen galera: {default-server: on-marked-down shutdown-sessions rise 4}}")
    assert starting(files[RELAYS[0]], "default-server")[0].endswith("on-error fastinter rise 4")


@pytest.mark.parametrize(
    ("service", "stack", "option", "value", "line"),
    [
        ("keystone: {auth", "collapsed", "methods", "[password, token]", "password,token"),
        ("nova: {filter_scheduler", "instances", "enabled_filters", "[A, B]", "A,B"),
        ("glance: {DEFAULT", "collapsed", "enabled_import_methods", "[a, b]", "[a,b]"),
        ("glance: {DEFAULT", "collapsed", "enabled_backends", "['a:file', 'b:http']", "a:file,b:http"),
        ("galera: {mysqld", "collapsed", "sql-mode", "[A, B]", "A,B"),
        ("swift-proxy: {'filter:keystoneauth'", "full", "operator_roles", "[a, b]", "a,b"),
    ],
)
def test_a_list_is_joined_for_an_option_that_takes_commas(
    service: str, stack: str, option: str, value: str, line: str
) -> None:
    topology = having(f"{{{service}: {{{option}: {value}}}}}}}", stack)
    (text,) = merged(topology).values()
    assert starting(text.splitlines(), f"{option} =") == [f"{option} = {line}"]
    assert review.refusals(topology) == []


def test_oslo_config_reads_every_item_of_a_joined_and_of_a_repeated_option(tmp_path: Path) -> None:
    topology = having("{keystone: {auth: {methods: [password, token]}, oslo_policy: {policy_dirs: [a, b]}}}")
    (file := tmp_path / "keystone.conf").write_text(merged(topology)["keystone.conf"])
    parsed = cfg.ConfigOpts()
    parsed.register_opt(cfg.ListOpt("methods"), "auth")
    parsed.register_opt(cfg.MultiStrOpt("policy_dirs"), "oslo_policy")
    parsed(["--config-file", str(file)])
    assert (parsed.auth.methods, parsed.oslo_policy.policy_dirs) == (["password", "token"], ["a", "b"])


@pytest.mark.parametrize(
    "settings",
    [
        "{keystone: {token: {provider: [fernet, jws]}}}",
        "{keystone: {identity: {driver: [sql, ldap]}}}",
        "{galera: {mariadbd: {max_connections: [1, 2]}}}",
        "{haproxy: {global: {maxconn: [1, 2]}}}",
        "{memcached: {m: [1, 2]}}",
        "{keepalived: {vrrp_instance: {advert_int: [1, 2]}}}",
    ],
)
def test_a_list_is_refused_for_an_option_with_one_value(settings: str) -> None:
    (line,) = review.refusals(having(settings, "keepalived"))
    assert "a list: this option takes one value" in line


@pytest.mark.parametrize(
    ("section", "option", "line", "behind"),
    [
        ("listen glance", "timeout server: 6h", "timeout server 6h", ["backend glance-transfers"]),
        ("listen keystone", "+option: [httplog, persist]", "option persist", ["backend keystone-transfers"]),
        ("listen placement", "balance: source", "balance source", ["backend placement-transfers"]),
        ("listen galera", "timeout client: 3600s", "timeout client 3600s", RELAYS),
        ("listen galera", "http-check expect: status 204", "http-check expect status 204", RELAYS),
    ],
)
def test_a_setting_reaches_every_section_behind_its_proxy(
    section: str, option: str, line: str, behind: list[str]
) -> None:
    files = proxies(f"{{{section}: {{{option}}}}}")
    assert [heading for heading, body in files.items() if line in body] == [section, *behind]
    for heading in behind:
        assert starting(files[heading], line.rpartition(" ")[0]) == [line]


def test_a_key_for_a_section_behind_a_proxy_outranks_the_proxys() -> None:
    files = proxies("{listen glance: {timeout server: 6h}, backend glance-transfers: {timeout server: 1d}}")
    assert starting(files["backend glance-transfers"], "timeout") == ["timeout server 1d"]


def test_rules_keep_their_typed_order_below_their_acls() -> None:
    body = proxies(f"{{listen keystone: {RATE_LIMIT}}}")["listen keystone"]
    mine = [line for line in body if "limited" in line or "sc0" in line]
    assert [line.split()[1] for line in mine] == ["limited", "track-sc0", "deny"]


def test_a_replacing_rule_stays_below_the_rule_typed_before_it_and_does_not_remove_it() -> None:
    body = proxies("{listen glance: {http-request deny: if FALSE, http-request: allow}}")["listen glance"]
    assert starting(body, "http-request") == ["http-request deny if FALSE", "http-request allow"]


@pytest.mark.parametrize(
    ("settings", "stack", "meant"),
    [
        ("{haproxy: {listen mariadb: {timeout client: 3600s}}}", "collapsed", "listen galera"),
        ("{haproxy: {listen keystne: {timeout client: 1s, retries: 1}}}", "collapsed", "listen keystone"),
        ("{haproxy: {backend glance: {timeout server: 1s}}}", "collapsed", "listen glance"),
        ("{haproxy: {frontend keystone: {bind: false}}}", "collapsed", "listen keystone"),
        ("{keepalived: {vrrp_script haproxy_answer: {fall: 3}}}", "keepalived", "vrrp_script haproxy_answers"),
        ("{ceph: {client.glanse: {rbd_cache: true}}}", "ceph", "client.glance"),
    ],
)
def test_a_section_that_nothing_would_read_is_refused_with_the_existing_names(
    settings: str, stack: str, meant: str
) -> None:
    (line,) = review.refusals(having(settings, stack))
    assert f"did you mean {meant}? there are: " in line


@pytest.mark.parametrize(
    "settings",
    [
        "{haproxy: {listen stats: {bind: ':1984', mode: http, stats: enable}}}",
        "{haproxy: {backend seen: {stick-table: type ip size 1k},"
        " listen glance: {+http-request: track-sc0 src table seen}}}",
        "{haproxy: {listen keystone: {option httpchk: false, timeout tunnel: 1h}}}",
        "{keepalived: {vrrp_script mine: {script: /bin/true}, vrrp_instance: {+track_script: mine}}}",
        "{galera: {mysqld: {skip-name-resolve: }, mysqldump: {quick: }}}",
    ],
)
def test_a_setting_that_does_what_it_says_gets_no_warning(settings: str) -> None:
    assert warnings(settings, "keepalived") == ""


@pytest.mark.parametrize(
    ("settings", "stack", "said"),
    [
        ("{haproxy: {defaults: {timeout server: 5s}}}", "collapsed", "outranks it in listen galera; set it there"),
        ("{haproxy: {defaults: {retries: 9}}}", "collapsed", "outranks it in listen galera;"),
        ("{haproxy: {defaults: {default-server: maxconn 9}}}", "collapsed", "'maxconn' outranks it in listen keystone"),
        ("{haproxy: {defaults: {mode: http}}}", "collapsed", "'mode tcp', which the database needs"),
        ("{haproxy: {listen glance: {option httpchk: HEAD /a}}}", "collapsed", "'http-check send' outranks"),
        ("{haproxy: {listen glance: {option redispatch: false}}}", "collapsed", "write 'no option redispatch': true"),
        ("{haproxy: {listen glance: {stick on: src}}}", "collapsed", "set it in 'backend glance-transfers' too"),
        ("{haproxy: {peers relaod: {peer: a 127.0.0.1:1}}}", "collapsed", "no line of another section names it"),
        ("{galera: {mysqld_safe: {nice: 0}}}", "collapsed", "systemd starts mariadbd directly"),
        ("{keystone: {DEFAULT: {debug: }}}", "collapsed", "the program's own default counts"),
        ("{horizon: {OPENSTACK_SSL_CACERT: None}}", "full", "'None' stays a text; write null"),
        ("{horizon: {A: {b: '(1, 2)'}}}", "full", "'(1, 2)' stays a text"),
        ("{horizon: {DEBUG: off}}", "full", "Python takes for true"),
        ("{swift-proxy: {'filter:tempulr': {a: 1}}}", "full", "did you mean filter:tempurl?"),
        ("{cinder: {backend_default: {rbd_pool: a}}}", "ceph", "did you mean backend_defaults?"),
        ("{glance: {cehp: {rbd_store_pool: a}}}", "ceph", "did you mean ceph?"),
        ("{ceph: {global: {osd op queue: wpq}}}", "ceph", "in [osd] outranks it"),
        ("{keepalived: {vrrp_instance: {track_script: mine}}}", "keepalived", "the key +track_script adds"),
        ("{keepalived: {vrrp_instance: {preempt_delay: 5}}}", "keepalived", "add nopreempt: false"),
        ("{keepalived: {vrrp_instance: {advert_int: 1}}}", "keepalived", "still waits for 10 adverts"),
        ("{keepalived: {vrrp_instance: {priority: 1}}}", "keepalived", "the same priority"),
        ("{keepalived: {global_defs: {vrrp_strict: false}}}", "keepalived", "halab writes none"),
        ("{keepalived: {vrrp_script mine: {script: /bin/true}}}", "keepalived", "no instance tracks it"),
    ],
)
def test_a_setting_that_does_less_than_it_seems_to_gets_a_warning(settings: str, stack: str, said: str) -> None:
    assert said in warnings(settings, stack)


@pytest.mark.parametrize(
    ("settings", "timer"),
    [
        ("{corosync: {totem: {token: 10000}}}", "token"),
        ("{pacemaker: {stonith-timeout: 90s}}", "stonith"),
        ("{pacemaker: {cluster-recheck-interval: 5min}}", "recheck"),
        ("{galera: {galera: {wsrep-provider-options: evs.suspect_timeout = PT9S}}}", "galera_suspect"),
        ("{haproxy: {listen glance: {+default-server: inter 5s}}}", "haproxy_check"),
    ],
)
def test_a_setting_that_shadows_a_timer_gets_a_warning_which_names_the_timer(settings: str, timer: str) -> None:
    assert f"prefer timers.{timer}" in warnings(settings)


@pytest.mark.parametrize(
    ("settings", "stack", "line"),
    [
        ("{corosync: {logging: {debug: true}}}", "collapsed", "    debug: on"),
        ("{corosync: {logging: {timestamp: no}}}", "collapsed", "    timestamp: off"),
        ("{corosync: {logging: {to_syslog: ON}}}", "collapsed", "    to_syslog: yes"),
        ("{corosync: {quorum: {wait_for_all: false}}}", "collapsed", "    wait_for_all: 0"),
        ("{galera: {mysqld: {slow_query_log: ON}}}", "collapsed", "slow_query_log = ON"),
        ("{galera: {mysqld: {long_query_time: 0.50}}}", "collapsed", "long_query_time = 0.50"),
        ("{galera: {mysqldump: {quick: }}}", "collapsed", "[mysqldump]\nquick"),
        ("{glance: {a: {version: 3.0}}}", "collapsed", "version = 3.0"),
        ("{horizon: {OPENSTACK_SSL_CACERT: null}}", "full", "OPENSTACK_SSL_CACERT = None"),
        ("{horizon: {A: {b: [~, 3.0]}}}", "full", "A = {'b': [None, 3.0]}"),
        ("{memcached: {memory_limit: 99}}", "collapsed", "-m 99\n-p 11211"),
        ("{memcached: {-M: true, threads: 2, o: [a=1, b]}}", "collapsed", "-M\n-o a=1,b\n--threads 2"),
        ("{keepalived: {vrrp_instance: {nopreempt: false}}}", "keepalived", "    state BACKUP\n    interface eth0"),
        ("{keepalived: {vrrp_script haproxy_answers: {script: /a b}}}", "keepalived", '    script "/a b"'),
        ("{ceph: {client: {rbd cache: off}}}", "ceph", "[client]\nrbd_cache = false"),
    ],
)
def test_a_value_is_written_as_its_program_spells_it(settings: str, stack: str, line: str) -> None:
    (text,) = merged(having(settings, stack)).values()
    assert f"\n{line}\n" in f"\n{text}"


def test_a_libvirt_option_also_goes_into_the_file_that_nova_compute_reads_last() -> None:
    script = (
        plan(having("{nova: {libvirt: {cpu_mode: custom}}}", "instances")).by_name["own.prepare@compute-1"].script()
    )
    assert {"/etc/nova/nova.conf", "/etc/nova/halab-virtualization.conf"} <= set(wanted_in(script)["settings"])


def test_cephs_clients_get_only_their_sections_and_restart_for_them() -> None:
    topology = having("{ceph: {global: {mon_lease: 7}, osd: {osd_max_backfills: 2}}}", "ceph")
    member, client = (merged(topology, node)["ceph.conf"] for node in ("storage-1", "compute-1"))
    assert ("mon_lease = 7" in member, "osd_max_backfills = 2" in member) == (True, True)
    assert ("mon_lease = 7" in client, "osd_max_backfills = 2" in client) == (True, False)
    steps = plan(topology).by_name
    restarted = {
        service["line"].partition("|")[0]
        for node in ("storage-1", "controller-1", "compute-1")
        for service in wanted_in(steps[f"own.prepare@{node}"].script())["services"]
        if re.search(service["reads"], "settings.ceph")
    }
    assert restarted == {"ceph", "glance", "cinder", "cinder-volume", "nova-compute"}
    (daemons,) = programs(topology, steps, topology.node("storage-1"))
    assert daemons.units == ("ceph-mon.service", "ceph-mgr.service", "ceph-osd.service")


@pytest.mark.parametrize(
    ("totem", "token", "consensus"),
    [
        ("{}", (800, "timers.token"), (960, "timers.token")),
        ("{token: 3000}", (3000, "settings.corosync.totem.token"), (3600, "settings.corosync.totem.token")),
        ("{token_coefficient: 200}", (1000, "timers.token"), (1200, "timers.token")),
        (
            "{token: [], consensus: 5000}",
            (3000, "settings.corosync.totem.token"),
            (5000, "settings.corosync.totem.consensus"),
        ),
    ],
)
def test_corosyncs_timers_in_force_name_their_keys(
    totem: str, token: tuple[int, str], consensus: tuple[int, str]
) -> None:
    stack = having(f"{{corosync: {{totem: {totem}}}}}").stack
    assert effective.token(stack, 3) == effective.InForce(*token)
    assert effective.consensus(stack, 3) == effective.InForce(*consensus)
    assert effective.timing(stack).detection(3) == (token[0] + consensus[0]) / 1000


def test_a_token_in_the_settings_must_not_outlast_a_fencing_either() -> None:
    with pytest.raises(StackError, match=r"timers\.stonith: 120: .* settings\.corosync\.totem\.token 60000"):
        having("{corosync: {totem: {token: 60000}}}")
