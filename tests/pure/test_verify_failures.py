"""Every check of verify passes on a healthy stand-in cloud, and has a case here in which it fails."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.services.barbican import checks as barbican
from halab.components.services.ceilometer import checks as telemetry
from halab.components.services.cinder_backup import checks as backups
from halab.components.services.galera import checks as database
from halab.components.services.galera import replication_checks as replication
from halab.components.services.gateway import checks as gateway
from halab.components.services.heat import checks as orchestration
from halab.components.services.horizon import checks as dashboard
from halab.components.services.keystone import ADMIN, MEMBER_PROJECT
from halab.components.services.keystone import checks as keys
from halab.components.services.rabbitmq import checks as messaging
from halab.components.services.redis import checks as coordination
from halab.components.services.swift import checks as objects
from halab.components.services.trove import checks as datastores
from halab.components.variant import load
from halab.status.model import Health, Member, Reason
from halab.status.model import Report as HealthReport
from halab.verify import LOGIN, Context, Finding, Report, subjects
from halab.verify.checks import apis, cluster, guide, health, instances, secrecy
from halab.verify.context import Check
from halab.verify.tempest.results import AREAS
from halab.verify.tempest.run import Run
from halab.verify.tempest.selection import Selection
from tests.pure.standins import nodes
from tests.pure.standins.cloud import RFB, Answers, Cloud, Prints, check, context
from tests.pure.standins.openstack import FORM
from tests.pure.support.scale import PROJECT, example

STACKS = sorted(path.name.split(".")[1] for path in (PROJECT / "stacks").rglob("Pulumi.*.yaml"))
FIRST, SECOND, THIRD = (f"controller-{number}" for number in (1, 2, 3))
ALL, ACCOUNTS, SCHEMAS = r"(?s)\A.*\Z", "\naccounts\n", "\nschemas\n"
READS = '"length":'
Connect = Callable[[Cloud], Context]


async def smoke(connected: Context) -> list[Finding]:
    run = Run(connected, Selection(), Path("tree"), Path("tempest.log"))
    return [*await run.test(), await run.clean()]


@cache
def stack(name: str) -> Topology:
    return derive(load(PROJECT, name)) if (PROJECT / "stacks" / f"Pulumi.{name}.yaml").exists() else example(name)


@pytest.fixture
def connect(secrets: Secrets, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Connect:
    return lambda cloud: context(cloud, secrets, tmp_path, monkeypatch)


def member(service: str, state: str, reason: Reason, overall: Health) -> Callable[[HealthReport], HealthReport]:
    """The service's second member is in that state."""

    def seen(report: HealthReport) -> HealthReport:
        (line,) = (line for line in report.services if line.service == service)
        members = (line.members[0], Member(SECOND, state, Health.FAILED, reason), *line.members[2:])
        changed = replace(line, members=members, health=overall, reason=reason)
        return replace(report, services=tuple(changed if one is line else one for one in report.services))

    return seen


HUNG_CACHE = member("memcached", "no answer within 2 s", Reason.TIMEOUT, Health.DEGRADED)
ALARM = member("rabbitmq", "memory alarm", Reason.ALARM, Health.FAILED)


@dataclass(frozen=True)
class Case:
    """`check`: its name, with * for a cluster or a node. `cloud`: how the stand-in differs from a healthy one."""

    question: Check
    check: str
    evidence: str
    cloud: dict[str, Any] = field(default_factory=dict)

    def covers(self, name: str) -> bool:
        return bool(re.fullmatch(re.escape(self.check).replace(r"\*", r"[\w-]+"), name))


def case(question: Check, name: str, evidence: str, *wrong: Prints | Answers, **cloud: Any) -> Case:
    return Case(question, name, evidence, {"wrong": wrong, **cloud})


_SAME_ACCOUNTS = "galera: the same accounts and grants on every member"
_COMPONENT = "galera: one UUID, full size, Synced on every node"
_QUEUE, _RING = "rabbitmq: a quorum queue works through each member", "*: the corosync ring is encrypted and complete"
_TOKEN, _IMAGE = "keystone: each backend's token is valid at another", apis._IMAGE
_FENCING, _BOOTS = (
    "*: fencing reaches only this cluster's nodes",
    "nova: an instance boots and answers through its floating IP",
)
_INVALID = "error: CIB did not pass schema validation\nConfiguration invalid (with errors)\nexit code 78\n"
_LISTS = {
    "keystone": "/v3/projects",
    "glance": "/v2/images",
    "placement": "/resource_providers",
    "nova": "/v2.1/servers",
    "neutron": "/v2.0/networks",
    "cinder": "/v3/volumes",
}
_NO_HOST = {"server": {"status": "ERROR", "fault": {"message": "No valid host was found."}}}
_STUCK = {"stack": {"stack_status": "CREATE_FAILED", "stack_status_reason": "Quota exceeded"}}

# fmt: off
CASES = (
    case(health.backends, health.HEALTHY, "memcached on controller-2: no answer within 2 s", health=HUNG_CACHE),
    case(health.backends, health.SERVES, "rabbitmq: failed", health=ALARM),
    case(cluster.configuration, "*: crm_verify finds no error", "did not pass schema validation",
         Prints("crm_verify", r"\A", _INVALID)),
    case(cluster.configuration, _RING, "crypto_cipher (str) = none", Prints("crm_verify", "aes256", "none")),
    case(cluster.configuration, _RING, "0 of 2 peers connected", Prints("crm_verify", " connected", " disconnected")),
    case(cluster.fencing, _FENCING, "controller-2 does not see halab-full-compute-1",
         Prints("fence_xvm", ".*compute-1 .*\n", "", (SECOND,))),
    case(cluster.fencing, _FENCING, "of another cluster: theirs", Prints("fence_xvm", r"\A", "theirs 1 on\n")),
    case(database.component, _COMPONENT, "2 cluster UUIDs", Prints("state_uuid", nodes.UUID, "0e9d", (SECOND,))),
    case(database.component, _COMPONENT, "controller-2: size 3, state Joined, component Primary",
         Prints("state_uuid", "Synced", "Joined", (SECOND,))),
    case(database.row, "galera: a row written through the VIP is on every node", "controller-2 reads ''",
         Prints(".probe", ALL, "", (SECOND,))),
    case(database.one_writer, "galera: the services use one writer",
         "controller-1 has 2 sessions of glance; controller-3 has",
         Prints("PROCESSLIST", r"\A", "glance\nglance\n", (FIRST,))),
    case(replication.accounts, _SAME_ACCOUNTS, "controller-1: a restart loses keystone@%, root@localhost",
         Prints(ACCOUNTS, "account\t.*\n", "")),
    case(replication.accounts, _SAME_ACCOUNTS,
         "controller-2, compared with controller-1: different account keystone@% in memory",
         Prints(ACCOUNTS, "B69027D44F6E", "0A4EADCF73B7", (SECOND,))),
    case(replication.accounts, _SAME_ACCOUNTS,
         "controller-1, compared with controller-2: missing grants of keystone@% on disk",
         Prints(ACCOUNTS, "grants\t.*\n", "", (FIRST,))),
    case(replication.schemas, "galera: the same schemas on every member",
         "controller-1, compared with controller-2: different table keystone.user",
         Prints(SCHEMAS, "5604573714", "7012345678", (FIRST,))),
    case(messaging.quorum_queue, _QUEUE, "through controller-2, not read through controller-3", loses=SECOND),
    case(messaging.quorum_queue, _QUEUE, "controller-2 did not confirm a message within 30 s", blocks=SECOND),
    case(messaging.replicas, "rabbitmq: every queue has a replica on every member", "1 of 2 queues have fewer than 3",
         Prints("rabbitmqctl", ",3", ",2")),
    case(coordination.sentinels, "redis: all sentinels agree on the master",
         "2 masters: 10.0.0.11:6379, 10.0.0.12:6379",
         Prints("sentinel", r"\.11:", ".12:", (SECOND,))),
    case(apis.tokens, _TOKEN, "controller-3 answered 404 to a token of controller-2",
         Answers("GET /v3/auth/tokens.*", 404, node=THIRD)),
    case(apis.tokens, _TOKEN, "controller-2: no token: controller-2 answered 500",
         Answers("POST /v3/auth/tokens", 500, node=SECOND)),
    case(apis.tokens, LOGIN, "controller-1 answered 401 to the login of halab", Answers("POST /v3/auth/tokens", 401)),
    *(
        case(apis.vips, f"{service}: answers on its VIP over TLS", f"{status} with a token, {status} without",
             Answers(f"GET {path}", status))
        for service, path in _LISTS.items() for status in (503, 200)
    ),
    case(apis.image, _IMAGE, "controller-2 answered 204 with 0 bytes that are not the image",
         Answers("GET .*/file", 204, b"", SECOND)),
    case(apis.image, _IMAGE, "controller-1 answered 413 to the upload", Answers("PUT .*/file", 413),
         Answers("GET .*/file", 204, b"")),
    case(apis.image, _IMAGE, "controller-3 answered 403 to a new image", Answers("POST /v2/images", 403, node=THIRD)),
    *(
        case(keys.repositories, f"keystone: the same {kind} keys on every node", evidence, wrong)
        for kind in ("fernet", "credential")
        for evidence, wrong in (
            ("controller-3, compared with controller-1: different key 0, key 1",
             Prints(f"={kind}-keys", "(?m)^.{8}", "00000000", (THIRD,))),
            (f"no keystone has a key in /etc/keystone/{kind}-keys", Prints(f"={kind}-keys", ALL, "")),
        )
    ),
    case(objects.stored, "swift: an object is uploaded and downloaded unchanged", "download: 503",
         Answers("GET .*/object", 503)),
    case(objects.stored, "swift: three nodes have a copy of the object", "a different copy on",
         Prints("$device/objects", "^.{8}", "00000000")),
    case(objects.stored, "swift: the deleted object is gone", "answered 204 and 204; a later request answered 200",
         Answers("DELETE .*/object", 204)),
    case(dashboard.login, "horizon: a login through the VIP is valid on every node",
         "controller-2 does not accept the session", Answers("GET /auth/login/", 200, FORM, SECOND)),
    case(dashboard.seen, "horizon: a browser logs in", "says: Something went wrong!", page="Something went wrong!"),
    case(gateway.ports, "*: exactly the declared ports are open", "3306 is open, but should be closed", leaks=3306),
    case(gateway.names, "*: names of the VIPs resolve", "NXDOMAIN",
         Prints("nslookup", ALL, "** server can't find it: NXDOMAIN")),
    case(gateway.uplink, "*: egress is connected", "router does not answer", Prints("busybox ping", ALL, "")),
    case(backups.backup, "cinder: a volume is restored from its backup", "read nothing", Prints(READS, ALL, '[""]')),
    case(backups.backup, "cinder: the test volumes and backup are removed", "/backups/id2 was not deleted",
         Answers("DELETE /v3/backups/.*", 400)),
    case(barbican.keys, "barbican: a secret is stored and read through its VIP", "0 of 3 reads returned the stored",
         Answers("GET .*/payload", 500)),
    case(barbican.keys, "barbican: cinder encrypts a volume with its key", "is not LUKS", Prints(READS, "2", "1")),
    case(barbican.keys, "barbican: the test secret and volume are removed", "/v1/secrets/id1 was not deleted",
         Answers("DELETE /v1/secrets/.*", 403)),
    case(datastores.workers, "trove: a task manager and a conductor on every node",
         "controller-1: its task manager does not consume its queue", consumers=0),
    case(datastores.datastore, "trove: a datastore is registered, offered, and removed", "trove lists only: nothing",
         Answers("GET .*/datastores", 200, {"datastores": []})),
    case(instances.instance, _BOOTS, "100% packet loss", Prints("ping -q", "3 received, 0%", "0 received, 100%")),
    case(instances.instance, _BOOTS, "named localhost", Answers("GET /name", 200, b"localhost")),
    case(instances.instance, "nova: an instance's VNC console is reachable from outside",
         "VNC requires authentication (security types 13", screen=RFB.replace(b"\n\x01\x01", b"\n\x01\x13")),
    case(instances.instance, "cinder: an instance writes to its volume", "but storage-1 has ''",
         Prints(READS, ALL, '[""]')),
    case(instances.instance, "octavia: an instance answers through a load balancer", "10.0.0.5: boot id other",
         other_after="POST /v2.0/lbaas/loadbalancers"),
    case(instances.instance, "ceilometer and gnocchi: an instance's traffic is counted", "to have the traffic of",
         Answers("GET /v1/metric/outgoing/.*", 200, [["2026-01-01T00:00:00", 300.0, 0.0]])),
    case(instances.instance, "nova: an instance is live-migrated", "from a to b: boot id other",
         other_after="GET /v2.1/os-migrations"),
    case(instances.instance, "nova and cinder: an instance with a volume", "the server failed: No valid host was found",
         Answers(r"GET /v2.1/servers/\w+", 200, _NO_HOST)),
    case(instances.instance, "nova and cinder: the test instance and volume are removed", "id7 was not deleted",
         Answers("DELETE /v2.0/routers/.*", 409)),
    case(orchestration.engines, "heat: an engine on every node", "controller-2: no engine is up",
         Answers("GET .*/services", 200, {"services": [{"host": SECOND, "status": "down"}]})),
    case(orchestration.stack, "heat: a stack is created and receives a signal", "the stack failed: Quota exceeded",
         Answers("GET .*/stacks/.*", 200, _STUCK)),
    case(orchestration.stack, "heat: a stack is deleted", "for the stack to be deleted", Answers("DELETE .*", 409)),
    case(telemetry.metric, "ceilometer and gnocchi: a new image gets a metric", "of 65536 bytes: 0 at",
         Answers("GET .*/measures.*", 200, [["2026-01-01T00:00:00", 300.0, 0.0]])),
    case(telemetry.metric, "aodh: an alarm on the metric fires", "waited 0 s for the alarm to fire",
         Answers("GET .*/state", 200, "insufficient data")),
    case(telemetry.metric, "telemetry: a metric of a new image, and an alarm", "for the image's size metric in gnocchi",
         Answers("GET .*/measures.*", 404)),
    case(telemetry.metric, "telemetry: the test image and alarm are removed", "/alarms/id2 was not deleted",
         Answers("DELETE .*/alarms/.*", 500)),
    case(secrecy.nodes, "secrets: none in the clear on the nodes", "controller-2: argv of mysql",
         Prints("sweep <<", ALL, "argv of mysql\n", (SECOND,))),
    case(secrecy.state, "secrets: none in the clear in state and logs", "up.log",
         log=lambda secrets: f"+ OS_PASSWORD={secrets.value(ADMIN)}\n"),
    case(guide.checklists, "services: configured as the OpenStack Security Guide recommends",
         "controller-2: /etc/keystone/keystone.conf: insecure_debug of [DEFAULT] is true",
         Prints("$USERS", "false", "true", (SECOND,))),
    *(
        case(smoke, f"tempest: {area}", "0 passed, 0 skipped, 1 failed; tempest.", smoke={area: "fail"})
        for area in (*AREAS, "scenario")
    ),
    case(smoke, "tempest: the run completes", "it exited with 137", smoke_code=137),
    case(smoke, "tempest: its resources are removed", "/images/id1 was not deleted",
         Answers("DELETE /v2/images/.*", 409)),
)
# fmt: on


@pytest.mark.parametrize("one", CASES, ids=lambda one: one.check)
def test_a_check_fails_on_a_wrong_answer_and_shows_it(one: Case, connect: Connect) -> None:
    full = stack("full").stack
    topology = derive(replace(full, networks=replace(full.networks, egress=True)))
    report = check(connect(Cloud(topology, **one.cloud)), one.question)
    found = [finding for finding in report.failed if one.covers(finding.check)]
    assert found, report
    assert one.evidence in found[0].evidence
    assert report.next_commands


def without_a_case(report: Report) -> set[str]:
    """A known limitation is a statement about the architecture, and cannot fail."""
    names = {finding.check for finding in report.findings if not finding.by_design}
    return {name for name in names if not any(one.covers(name) for one in CASES)}


@pytest.mark.parametrize("name", STACKS)
def test_every_check_of_a_stack_passes_on_a_healthy_cloud_and_has_a_failing_case(name: str, connect: Connect) -> None:
    cloud = Cloud(stack(name))
    connected = connect(cloud)
    for report in (check(connected), check(connected, smoke)):
        assert (report.failed, report.complete) == ((), True)
        assert without_a_case(report) == set()
    assert {user for user, _ in cloud.openstack.logins} == {"halab"}


def test_every_question_has_a_failing_case_even_if_no_stack_asks_it() -> None:
    every_check = set(chain(*subjects.built_in().values()))
    assert {one.__name__ for one in every_check - {one.question for one in CASES}} == {"design"}


def test_a_new_check_without_a_failing_case_is_noticed() -> None:
    assert without_a_case(Report("full", (Finding("galera: new", True, ""),))) == {"galera: new"}


def test_after_one_401_no_check_logs_in_again_and_one_finding_names_the_cause(connect: Connect) -> None:
    cloud = Cloud(stack("full"))
    cloud.openstack.password = "changed by the user"
    report = check(replace(connect(cloud), lag=20))
    assert (len(cloud.openstack.logins), cloud.looks) == (1, 0)
    (failed,) = report.failed
    assert "answered 401 to the login of halab: its password was changed" in failed.evidence
    assert report.summary.endswith("the other checks did not run")


@pytest.mark.parametrize("question", [dashboard.login, dashboard.seen, smoke], ids=["form", "browser", "tempest"])
def test_horizon_and_tempest_get_no_password_that_keystone_has_rejected(question: Check, connect: Connect) -> None:
    cloud = Cloud(stack("full"))
    cloud.openstack.password = "changed by the user"
    assert [finding.check for finding in check(connect(cloud), question).findings] == [LOGIN]
    assert [request.path for request in cloud.requests] == ["/v3/auth/tokens"]


def test_a_401_that_the_health_model_gets_is_not_repeated(connect: Connect) -> None:
    cloud = Cloud(stack("collapsed"), health=member("keystone", "401", Reason.LOGIN_REFUSED, Health.UNKNOWN))
    assert [finding.check for finding in check(connect(cloud), health.backends).failed] == [LOGIN]
    assert cloud.looks == 1


def test_a_token_is_validated_under_a_text_that_no_cache_has(connect: Connect) -> None:
    cloud = Cloud(stack("collapsed"))
    check(connect(cloud), apis.tokens)
    validations = [request for request in cloud.requests if request.method == "GET"]
    assert len({request.host for request in validations}) == 3
    assert {request.headers["X-Subject-Token"] for request in validations} == {"gAAAAAtoken="}


def test_the_image_is_uploaded_by_an_ordinary_member_and_through_every_backend(connect: Connect) -> None:
    cloud = Cloud(stack("collapsed"))
    connected = connect(cloud)
    assert check(replace(connected, login=replace(connected.account, member=True)), apis.image).ok
    last_login = [request for request in cloud.requests if request.path == "/v3/auth/tokens"][-1]
    assert last_login.body["auth"]["scope"] == {"project": {"id": MEMBER_PROJECT}}
    assert len({request.host for request in cloud.requests if request.method == "PUT"}) == 3


def test_a_check_that_hangs_on_an_unhealthy_cloud_is_ended_and_removes_what_it_made(connect: Connect) -> None:
    events = []

    async def hangs(_: Context) -> list[Finding]:
        """The proxy answers."""
        try:
            return await asyncio.sleep(3600, [])
        finally:
            events.append("removed")

    report = check(connect(Cloud(stack("collapsed"), health=HUNG_CACHE)), health.backends, hangs)
    assert [finding.check for finding in report.failed] == [health.HEALTHY, "The proxy answers"]
    assert report.failed[1].evidence.startswith("no answer within")
    assert events == ["removed"]


@pytest.mark.parametrize(("seen", "boots"), [(HUNG_CACHE, True), (ALARM, False)], ids=["degraded", "failed"])
def test_an_instance_is_booted_only_on_a_cloud_that_serves(seen: Any, boots: bool, connect: Connect) -> None:
    report = check(connect(Cloud(stack("full"), health=seen)), health.backends, instances.instance)
    assert (_BOOTS in [finding.check for finding in report.findings], report.complete) == (boots, boots)


def test_a_backend_that_has_just_started_gets_a_moment_to_become_healthy(connect: Connect) -> None:
    cloud = Cloud(stack("collapsed"), health=lambda report: HUNG_CACHE(report) if cloud.looks == 1 else report)
    report = check(replace(connect(cloud), lag=2), health.backends)
    assert report.ok
    assert "(at first: memcached on controller-2" in report.findings[1].evidence


def failure(connect: Connect, question: Check, *wrong: Prints, name: str = "collapsed") -> Finding:
    (found,) = check(connect(Cloud(stack(name), wrong)), question).failed
    return found


def test_the_accounts_are_copied_from_the_intact_member_even_if_the_majority_has_none(connect: Connect) -> None:
    found = failure(connect, replication.accounts, Prints(ACCOUNTS, "account\t.*\n", "", (FIRST, SECOND)))
    assert "controller-1 and controller-2, compared with controller-3: missing account keystone@%" in found.evidence
    assert re.findall(r"controller-\d", found.advice) == [THIRD, FIRST, THIRD, SECOND, THIRD]
    assert "B69027D44F6E" not in repr(found)


def test_the_member_with_another_schema_is_replaced_only_if_a_majority_agrees(connect: Connect) -> None:
    wrong = Prints(SCHEMAS, r"\A", "schema\tmine\tutf8mb4_bin\n", (SECOND,))
    assert failure(connect, replication.schemas, wrong).advice.startswith(f"./halab replace --stack collapsed {SECOND}")
    assert "no majority agrees" in failure(connect, replication.schemas, wrong, name="endpoint").advice


def test_the_newest_keys_are_copied_and_no_digest_is_shown(connect: Connect) -> None:
    found = failure(connect, keys.repositories, Prints("=fernet", ALL, nodes.keys("fernet-keys", 0, 2, 3), (THIRD,)))
    assert found.evidence == f"{FIRST} and {SECOND}, compared with {THIRD}: missing key 2, key 3, extra key 1"
    assert re.findall(r"controller-\d", found.advice) == [THIRD, FIRST, THIRD, SECOND, THIRD]


def test_the_writer_is_the_member_with_the_sessions_and_only_other_members_lose_theirs(connect: Connect) -> None:
    (found,) = check(connect(Cloud(stack("collapsed"))), database.one_writer).findings
    assert found.evidence == "controller-3 has 3 sessions of glance, keystone, placement"
    found = failure(connect, database.one_writer, Prints("PROCESSLIST", r"\A", "glance\n" * 9, (FIRST,)))
    assert found.evidence.endswith("the VIP leads to controller-3")
    assert found.advice.startswith(
        f"./halab ssh --stack collapsed {FIRST} -- \"mariadb --no-defaults -e 'KILL USER glance'\" ("
    )


def test_sessions_that_are_all_on_a_member_to_which_the_vip_no_longer_leads_are_a_second_writer(
    connect: Connect,
) -> None:
    moved = Prints("PROCESSLIST", ALL, "", (THIRD,)), Prints("PROCESSLIST", r"\A", "glance\n", (FIRST,))
    found = failure(connect, database.one_writer, *moved)
    assert found.evidence == "controller-1 has 1 session of glance; the VIP leads to controller-3"


@pytest.mark.parametrize(("question", "kind"), [(replication.schemas, "table"), (replication.accounts, "loaded")])
def test_ddl_that_is_under_way_during_every_reading_is_no_difference(
    question: Check, kind: str, connect: Connect
) -> None:
    cloud, readings = Cloud(stack("collapsed")), iter(range(100))

    async def run(node: str, script: str) -> str:
        return await cloud.run(node, script) + (f"{kind}\tnew{next(readings)}\t1\n" if node == SECOND else "")

    assert check(replace(connect(cloud), run=run), question).ok


@pytest.mark.parametrize(
    "own",
    [
        Prints("=fernet", ALL, nodes.keys("fernet-keys", 0, 2, 3)),
        Prints(SCHEMAS, r"\A", "schema\tmine\tutf8mb4_bin\ntable\tmine.t\tBASE TABLE MyISAM\n"),
        Prints(ACCOUNTS, r"\A", "account\tme@%\t94150e4f\nloaded\tme@%\tGRANT USAGE ON *.* TO `me`@`%`\n"),
        Prints("PROCESSLIST", r"\A", "me\nhalab\n"),
        Prints(
            "crm_verify", r"\A", "warning: mine is deprecated\nConfiguration invalid (with warnings)\nexit code 78\n"
        ),
    ],
    ids=["rotated keys", "a database", "an account", "sessions on every member", "a resource with a warning"],
)
def test_a_user_s_own_things_fail_no_check(own: Prints, connect: Connect) -> None:
    assert check(connect(Cloud(stack("collapsed"), [own]))).failed == ()
