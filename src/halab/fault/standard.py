"""The clients and the checks of `halab fault run`, for any scenario."""

from __future__ import annotations

import random
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.fault import additions, catalog, checkers, result, workloads
from halab.fault.history import Kind
from halab.fault.injection import Fault
from halab.fault.runner import Workload
from halab.fault.scenario import Scenario
from halab.fault.targets import Targets
from halab.fault.verdict import Checker, Concern, Report, Verdict
from halab.status import failures
from halab.verify.report import Topic

__all__ = ["clients", "named_fault", "operate", "report"]

#: Seconds between two attempts at `recover`, and for a cloud to be healthy after its failure records were cleared.
_RECOVER, _CLEARED = 10.0, 60.0
#: pytest's summary shows only a report's first line.
_WORST_FIRST = ("fail", "unknown", "pass")
MESSAGES = "rabbitmq: every message sent once is delivered once"
ONE_OWNER = "no VIP has two owners"
NO_CRASH = "no daemon crashes"
RECOVERS = "the cloud recovers"
_CONCERN_OF_TOPIC = {Topic.DATABASE: Concern.DATABASE, Topic.MESSAGING: Concern.MESSAGING}


def clients(cloud: Cloud, victims: Iterable[Node] = (), canary: workloads.Canary | None = None) -> dict[str, Workload]:
    """The probes of `halab fault run`, with those of the stack's extensions.

    The probes of messaging run on a survivor, and use a victim's RabbitMQ.
    """
    keystone, counter = workloads.Keystone.of(cloud), workloads.SqlCounter()
    members = {member.name for member in cloud.topology.voters(Service.RABBITMQ)}
    victims = tuple(victims)
    broker = next((node for node in victims if node.name in members), None)
    load: dict[str, Workload] = {
        "ping": workloads.Pings(),
        "api": workloads.ApiRequests(keystone),
        "token": workloads.Tokens(keystone),
        "login": workloads.Logins(keystone),
        "listing": workloads.Listings(keystone),
        "project": workloads.ProjectUpdates(keystone),
        "database": workloads.SqlInserts(),
        "message": workloads.Messages(broker),
        "rpc": workloads.RpcCalls(broker, avoid=victims),
        "counter": counter,
        "reads": workloads.SqlReads(counter),
    }
    if canary:
        load |= {"instance": workloads.CanaryRequests(canary), "hosts": workloads.CanaryHosts(canary)}
        load |= {"peer": workloads.PeerPings(canary)} if canary.peer else {}
        load |= {"disk": workloads.CanaryWrites(canary)} if canary.volume else {}
    for name, make in additions.of(cloud.workspace).probes.items():
        load[name] = make(keystone)
    return load


def named_fault(cloud: Cloud, name: str) -> Fault:
    """The fault that `halab fault run NAME` would inject now. It may be halab's, or an extension's."""
    entry = catalog.find(name, "name", additions.of(cloud.workspace).catalog)
    if lacking := entry.why_not(cloud.topology, cloud.connection.kind):
        raise RefusedError(f"name: {name!r}: does not apply to stack {cloud.name}: {lacking}")
    return entry.plan(Targets(cloud), random.Random())


def checks(
    load: Mapping[str, object], victims: Sequence[str] = (), *, may_fence: bool = True, may_stop: bool = False
) -> list[Checker]:
    """For the history of `clients`. With `may_stop`, the cloud may end daemons on any node, as without a majority."""
    # A watched command names no victims, and may end any daemon on any node.
    no_crashes = checkers.no_crashes(*victims, fatal_only=may_stop or not victims)
    chosen = [
        _check(RECOVERS, checkers.recovered),
        _check(ONE_OWNER, checkers.single_vip_owner, Concern.VIP_OWNERS),
        _check("galera: no member lacks an acknowledged write", checkers.no_lost_writes("database"), Concern.DATABASE),
        _check("galera: no member has lost an update", checkers.no_lost_updates("counter"), Concern.DATABASE),
        _check("galera: no read is stale", checkers.no_stale_reads("reads", "counter"), Concern.DATABASE),
        _check(MESSAGES, checkers.delivered_once("message"), Concern.MESSAGING),
        _check(NO_CRASH, no_crashes, Concern.CRASHES),
    ]
    if not may_fence:
        chosen.append(_check("no node is fenced", checkers.nobody_fenced))
    elif victims:
        chosen.append(_check("no healthy node is fenced", checkers.only_fenced(*victims)))
    if "project" in load:
        chosen.append(_check("keystone: a change is read back", checkers.no_stale_resources("project")))
    if "instance" in load:
        survived = checkers.instance_survived("instance", "hosts")
        ran_once = checkers.single_instance_host("hosts")
        chosen += [
            _check(
                "nova: the instance answers, and rebooted only if its compute was lost", survived, Concern.INSTANCES
            ),
            _check("nova: no two computes ran the instance at once", ran_once, Concern.INSTANCES),
        ]
    if "disk" in load:
        chosen.append(_check("ceph: no block that the instance synced is lost", checkers.no_lost_blocks("disk")))
    return chosen


def _check(name: str, checker: Checker, concern: Concern = Concern.OTHER) -> Checker:
    return checkers.named(name, lambda history: replace(checker(history), concern=concern))


def report(run: Scenario, *, outage: float | None = None, majority: bool = True) -> Report:
    """Judge a scenario that ran `clients`, as `halab fault run` does. Call it after the `with` block.

    `outage`: the seconds of service that a probe may lose. Say `majority=False` if the faults may have cost a cluster
    its majority, after which it stops services on healthy nodes too.
    """
    history = run.history
    chosen = checks(history.tracks, sorted(run.victims), may_stop=not majority)
    chosen += additions.of(run.cloud.workspace).checkers
    if outage is not None:
        probes = [name for name, track in history.tracks.items() if track.probe]
        for probe in probes:
            within_limit = checkers.max_lost(probe, seconds=outage)
            chosen.append(_check(f"{probe}: its clients are served", within_limit, Concern.LOST_SERVICE))
    verdicts = run.check(*chosen).verdicts
    if history.of(Kind.RECOVERED):
        verdicts += (*verified(run.cloud), serves_users(run.cloud))
    return Report(tuple(sorted(verdicts, key=lambda verdict: _WORST_FIRST.index(verdict.state))))


def operate(run: Scenario, timeout: float) -> None:
    """Run `recover` again and again, as an operator would, until the booting nodes answer or `timeout` has passed."""
    deadline = run.clock() + timeout
    while run.clock() < deadline:
        try:
            if (recovery := run.cloud.recover()).ok:
                run.note(Kind.OPERATOR, result.RECOVER)
                return
            problem = recovery.problem or "; ".join(recovery.health.troubles[:2])
        except HalabError as error:
            problem = str(error).splitlines()[0]
        run.note(Kind.UNHEALTHY, f"./halab recover failed: {problem}")
        run.sleep(_RECOVER)


def serves_users(cloud: Cloud) -> Verdict:
    """The health checks of a scenario spare its probes, and so leave out a user's logins and the catalog."""
    name = "status: a user's requests work on every member"
    try:
        cloud.wait_healthy(cloud.connection.kind.patience(_CLEARED))
    except HalabError as error:
        return Verdict(False, " ".join(str(error).split()), name)
    return Verdict(True, "", name)


def verified(cloud: Cloud) -> list[Verdict]:
    """Whether the database and the queue are whole again."""
    try:
        with Cloud(cloud.workspace) as quiet:
            findings = quiet.verify(only=("database", "messaging")).findings
    except HalabError as error:
        return [Verdict(None, str(error), "galera and rabbitmq are verified")]
    return [
        Verdict(finding.ok, finding.evidence, finding.check, _CONCERN_OF_TOPIC.get(finding.topic, Concern.OTHER))
        for finding in findings
    ]


def clear_failures(cloud: Cloud) -> None:
    """Pacemaker then probes those resources again, which the next fault must wait for."""
    if cloud.topology.clusters:
        with ignoring(HalabError):
            cloud.connection.wait(failures.clear_history(cloud.workspace))
            cloud.wait_healthy(_CLEARED)
