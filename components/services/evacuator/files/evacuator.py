"""Moves the instances of computes that the cluster has fenced. One process, which Pacemaker starts, watches and moves.

evacuator.py CONFIG [look]: with `look` it says what it sees and what it would do, and does none of it.

What it goes by is kept by others, so that it can be ended anywhere. The CIB knows who is fenced: `node_fenced` of a
remote node is since when the cluster is sure that it is off, and 0 as soon as the node is back. Nova knows what moves.
Only the standard library: a client of OpenStack's takes an emulated guest half a minute to load.
"""

from __future__ import annotations

import http.client
import json
import signal
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from enum import Enum
from pathlib import Path
from typing import Any
from xml.etree import ElementTree as ET

#: Seconds: between two looks after something was done, and while nova has work to finish; for one answer.
_SOON, _PAUSE, _ANSWER = 0.2, 10, 120
#: Seconds between two looks while an API refuses: each failed login is seconds of an emulated keystone's work.
_MOST = 80
#: Seconds until an instance is asked for again, whatever came of it, and for nova to finish one evacuation.
AGAIN, FINISH = 300, 1800
#: Seconds from its fencing on for which a node that is back waits for nova to say what is to leave it.
BACK = 900
#: The node attribute that keeps nova-compute from starting on a node (await_release.sh).
_HELD = "evacuating"
_REMOTES = '/cib/status/node_state[@remote_node="true"]|/cib/configuration/nodes/node[@type="remote"]'
#: cibadmin's exit status where nothing matches (crm_error --exit).
_NO_MATCH = 105
#: From 2.98 on servers come with their images' properties; from 2.95 on evacuated instances are left stopped.
_READS, _EVACUATES = "2.98", "2.94"
#: Of nova's migration records. What is done waits for the compute that was left to clean up after it.
_OPEN, _FAILED, _DONE = frozenset({"accepted", "pre-migrating"}), frozenset({"error", "failed"}), "done"
#: What an API or a program that is away, or says something else than it should, brings about.
_PROBLEMS = (OSError, http.client.HTTPException, subprocess.SubprocessError, ET.ParseError, KeyError, ValueError)


@dataclass(frozen=True, slots=True)
class Node:
    """A pacemaker_remote node. `fenced`: since when, in seconds; 0 if it is not, or is back. `held`: nova-compute does
    not start there."""

    name: str
    fenced: int = 0
    held: bool = False


@dataclass(frozen=True, slots=True)
class Service:
    """A nova-compute as nova has it. `up`: it takes instances."""

    id: str
    up: bool
    forced_down: bool = False


@dataclass(frozen=True, slots=True)
class Move:
    """An evacuation, asked for by whomever: nova's migration record of it; `since` in seconds. `to`: the compute that
    has begun with it, "" before one has."""

    instance: str
    source: str
    status: str
    since: float
    to: str = ""


@dataclass(frozen=True, slots=True)
class Instance:
    """`state` and `task` in nova's words; `marked`: its flavor or image has evacuable=true."""

    id: str
    host: str
    state: str = "active"
    task: str = ""
    marked: bool = False


@dataclass(frozen=True, slots=True)
class Rules:
    """`marked`: only marked instances move. Of more than `computes` lost within `window` seconds none does."""

    marked: bool
    computes: int
    window: float


@dataclass(frozen=True, slots=True)
class Seen:
    """`services` by host; `instances`: those of fenced nodes; `asked`: when this process last asked for one to move."""

    now: float
    nodes: tuple[Node, ...]
    services: Mapping[str, Service]
    moves: tuple[Move, ...] = ()
    instances: tuple[Instance, ...] = ()
    asked: Mapping[str, float] = field(default_factory=dict)


class Do(Enum):
    """What can be next, as the journal has it."""

    TELL_DOWN = "fenced; nova is told that it is down"
    HOLD = "fenced; nova-compute does not start there while anything is to leave"
    UNBIND = "was migrating, and loses its port bindings on the target"
    MOVE = "leaves"
    RELEASE = "nothing leaves any more; nova-compute may start there"
    TELL_UP = "back; nova is told that it takes instances"
    WAIT = "its instances stay"
    STRANDED = "nova has not finished the evacuation of an instance, which may run nowhere"


@dataclass(frozen=True, slots=True)
class Step:
    """`about`: the id of the service or instance, or why to wait."""

    do: Do
    host: str
    about: str = ""


def decide(seen: Seen, rules: Rules) -> tuple[Step, ...]:
    """What is next for each compute.

    An instance is asked to move only where one version of the CIB has, or had (`Memory.sure`), its node both fenced and
    held. nova-compute starts only where one has it neither fenced nor held: so none runs there, nor can any before the
    release.
    """
    steps: list[Step] = []
    for node in seen.nodes:
        if service := seen.services.get(node.name):
            steps += _next(node, service, seen, rules)
        elif node.held:
            # Nova has yet to hear of it, which it does from the nova-compute that is kept from starting there.
            steps.append(Step(Do.RELEASE, node.name))
    return tuple(steps)


def _next(node: Node, service: Service, seen: Seen, rules: Rules) -> Iterator[Step]:
    moves = [move for move in seen.moves if move.source == node.name]
    moving = any(_under_way(move, seen) for move in moves)
    staying = [one for one in seen.instances if one.host == node.name and _to_leave(one, moves, rules)]
    why = _objection(node, seen, rules) if node.fenced and staying else ""
    if node.fenced:
        if not service.forced_down:
            yield Step(Do.TELL_DOWN, node.name, service.id)
        if why:
            yield Step(Do.WAIT, node.name, why)
        elif staying and not node.held:
            yield Step(Do.HOLD, node.name)
        else:
            for one in staying:
                # A request from before this fencing moved the instance here.
                if (asked := seen.asked.get(one.id, 0)) < node.fenced or seen.now - asked > AGAIN:
                    if one.task == "migrating":
                        yield Step(Do.UNBIND, node.name, one.id)
                    yield Step(Do.MOVE, node.name, one.id)
    if node.held and not moving and (why or not (node.fenced and staying)):
        yield Step(Do.RELEASE, node.name)
    if service.forced_down and not node.fenced and not node.held and all(move.status != _DONE for move in moves):
        yield Step(Do.TELL_UP, node.name, service.id)


def _under_way(move: Move, seen: Seen) -> bool:
    """Whether it may still come to its end: not if the compute that had begun with it was fenced since."""
    ended = any(node.name == move.to and node.fenced > move.since for node in seen.nodes)
    return move.status in _OPEN and seen.now - move.since < FINISH and not ended


def stranded(seen: Seen) -> tuple[Step, ...]:
    """The instances whose last evacuation failed, or was abandoned by nova, within two FINISH; each with the reason."""
    last = {move.instance: move for move in sorted(seen.moves, key=lambda move: move.since)}
    way_out = "if it does: openstack server set --state error, then openstack server reboot --hard"
    return tuple(
        Step(Do.STRANDED, move.source, f"{move.instance}, {move.status} towards {move.to or 'no compute'}; {way_out}")
        for move in last.values()
        if move.status in _OPEN | _FAILED and not _under_way(move, seen) and seen.now - move.since < 2 * FINISH
    )


def _to_leave(instance: Instance, moves: list[Move], rules: Rules) -> bool:
    """Whether an instance of a fenced compute has yet to be moved. Nova moves no others than these, and an instance
    that was in error before its compute was lost is left to its owner."""
    mine = {move.status for move in moves if move.instance == instance.id}
    movable = instance.state in ("active", "stopped") or (instance.state == "error" and mine & _FAILED)
    wanted = instance.marked or not rules.marked
    return bool(movable and wanted and not mine & _OPEN and not instance.task.startswith("rebuild"))


def _objection(node: Node, seen: Seen, rules: Rules) -> str:
    """Why no instance is to leave the node now, "" if all may."""
    since = seen.now - rules.window
    lost = {node.name, *(one.name for one in seen.nodes if one.fenced > since)}
    lost |= {move.source for move in seen.moves if move.since > since}
    if len(lost) > rules.computes:
        names = ", ".join(sorted(lost))
        return f"{len(lost)} computes lost within {rules.window:.0f} s, more than {rules.computes}: {names}"
    fenced = {one.name for one in seen.nodes if one.fenced}
    return "" if any(one.up for host, one in seen.services.items() if host not in fenced) else "no other compute is up"


class Memory:
    """What a process knows of fencings, which the CIB forgets with the node's return: that may be sooner than nova,
    asked while half a cloud is away, answers."""

    def __init__(self) -> None:
        self._known: dict[str, int] = {}
        self._sure: dict[str, int] = {}

    def new(self, nodes: tuple[Node, ...]) -> tuple[Step, ...]:
        """To be done before nova is asked: who was fenced since the last look is held."""
        fenced = [node for node in nodes if node.fenced and self._known.get(node.name) != node.fenced]
        self._known |= {node.name: node.fenced for node in fenced}
        # A new hold must not pass for the old hold: nova-compute may start before it is written.
        self._sure = {node.name: self._sure[node.name] for node in nodes if node.held and node.name in self._sure}
        return tuple(Step(Do.HOLD, node.name) for node in fenced if not node.held)

    def sure(self, nodes: tuple[Node, ...], now: float) -> tuple[Node, ...]:
        """The nodes; who is back, but was fenced and held in one version of the CIB and is held since, counts as fenced
        still: no nova-compute has started there."""
        for node in nodes:
            if node.fenced and node.held:
                self._sure[node.name] = node.fenced
            elif not node.held:
                self._sure.pop(node.name, None)
        since = {name: fenced for name, fenced in self._sure.items() if now - fenced < BACK}
        return tuple(replace(node, fenced=node.fenced or since.get(node.name, 0)) for node in nodes)


class Nova:
    """Nova's API, asked by the evacuator's own user."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._config, self._token = config, ""
        self._tls = ssl.create_default_context(cafile=config["ca"])

    def ask(self, method: str, path: str, body: Any = None, version: str = _READS, api: str = "nova") -> Any:
        """The answer's body as JSON, None without one. Raises OSError; HTTPError, which is one, for a refusal."""
        url = self._config[api] + path
        headers = {"X-OpenStack-Nova-API-Version": version}
        try:
            return self._send(method, url, body, {**headers, "X-Auth-Token": self._token})[0]
        except urllib.error.HTTPError as error:
            if error.code != 401:
                raise
        self._token = self._log_in()
        return self._send(method, url, body, {**headers, "X-Auth-Token": self._token})[0]

    def every(self, kind: str, path: str) -> Iterator[Any]:
        """A list, to its last page. Raises as `ask` does."""
        query: str | None = path.partition("?")[2]
        while query is not None:
            page = self.ask("GET", f"{path.partition('?')[0]}?{query}")
            yield from page[kind]
            links = page.get(f"{kind}_links", ())
            query = next((link["href"].partition("?")[2] for link in links if link["rel"] == "next"), None)

    def unbind(self, instance: str) -> None:
        """Delete the port bindings that a broken live migration has left on its target. Raises as `ask` does.

        With them, neutron fails every evacuation to that compute.
        """
        for port in self.ask("GET", f"/ports?device_id={instance}", api="neutron")["ports"]:
            path = f"/ports/{port['id']}/bindings"
            for binding in self.ask("GET", path, api="neutron")["bindings"]:
                if binding["status"] == "INACTIVE":
                    self.ask("DELETE", f"{path}/{binding['host']}", api="neutron")

    def _log_in(self) -> str:
        domain = {"id": "default"}
        user = {"name": self._config["user"], "domain": domain, "password": self._config["password"]}
        identity = {"methods": ["password"], "password": {"user": user}}
        scope = {"project": {"name": "service", "domain": domain}}
        body = {"auth": {"identity": identity, "scope": scope}}
        return str(self._send("POST", f"{self._config['keystone']}/v3/auth/tokens", body, {})[1]["X-Subject-Token"])

    def _send(self, method: str, url: str, body: Any, headers: Mapping[str, str]) -> tuple[Any, Any]:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(url, data, {**headers, "Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=_ANSWER, context=self._tls) as answer:
            text = answer.read()
            return json.loads(text) if text else None, answer.headers


def cluster() -> tuple[Node, ...]:
    """The pacemaker_remote nodes as the CIB has them. Raises SubprocessError where it does not answer."""
    command = ["cibadmin", "--query", "--xpath", _REMOTES]
    done = subprocess.run(command, capture_output=True, text=True, timeout=_ANSWER)
    if done.returncode == _NO_MATCH:
        return ()
    done.check_returncode()
    root = ET.fromstring(done.stdout)
    held = {one.get("uname") for one in root.iter("node") if one.find(f".//nvpair[@name='{_HELD}']") is not None}
    return tuple(
        Node(name, int(one.get("node_fenced") or 0), name in held)
        for one in root.iter("node_state")
        if (name := one.get("uname"))
    )


def look(nova: Nova, nodes: tuple[Node, ...], asked: Mapping[str, float]) -> Seen:
    """Evacuations before instances: one that is done by then has changed its instance's host already."""
    services = nova.ask("GET", "/os-services?binary=nova-compute")["services"]
    moves = list(nova.every("migrations", "/os-migrations?migration_type=evacuation"))
    servers = [
        (node.name, server)
        for node in nodes
        if node.fenced
        for server in nova.every("servers", f"/servers/detail?all_tenants=1&host={node.name}")
    ]
    return Seen(
        now=time.time(),
        nodes=nodes,
        services={
            one["host"]: Service(one["id"], (one["state"], one["status"]) == ("up", "enabled"), one["forced_down"])
            for one in services
        },
        moves=tuple(
            Move(
                instance=one["instance_uuid"],
                source=one["source_compute"],
                status=one["status"],
                since=_seconds(one["created_at"]),
                to=one["dest_compute"] or "",
            )
            for one in moves
        ),
        instances=tuple(
            Instance(one["id"], host, one["OS-EXT-STS:vm_state"], one["OS-EXT-STS:task_state"] or "", _marked(one))
            for host, one in servers
        ),
        asked=asked,
    )


def _seconds(moment: str) -> float:
    """Nova's times are UTC and do not say so."""
    return datetime.fromisoformat(moment).replace(tzinfo=UTC).timestamp()


def _marked(server: Mapping[str, Any]) -> bool:
    """An instance that boots from a volume has "" for its image."""
    properties = (server["flavor"].get("extra_specs", {}), (server["image"] or {}).get("properties", {}))
    return any(str(one.get("evacuable")).lower() == "true" for one in properties)


class Evacuator:
    """Looks and does what is next, again and again."""

    def __init__(self, nova: Nova, rules: Rules) -> None:
        self._nova, self._rules = nova, rules
        self._asked: dict[str, float] = {}
        self._memory = Memory()
        self._waits: set[Step] = set()
        #: Whether nova may have a compute down that is back: nova is left alone while nothing has happened.
        self._open = True
        #: While the CIB stays as it was at a look that found nothing to do, nova is asked only every _PAUSE seconds.
        self._settled: tuple[Node, ...] | None = None
        self._next_look = 0.0
        self._last_turn = time.monotonic()

    def problem(self) -> str:
        """Why it would move no instance now, or "". Another thread may ask."""
        if (silence := time.monotonic() - self._last_turn) > _MOST + _ANSWER:
            return f"has not looked at the cluster for {silence:.0f} s"
        try:
            cluster()
            self._nova.ask("GET", "/os-services?binary=nova-compute")
        except _PROBLEMS as error:
            return f"sees nothing: {problem(error)}"
        return "; ".join(
            f"leaves the instances of {step.host}: {step.about}" for step in self._waits if step.do is Do.WAIT
        )

    def turn(self) -> bool:
        """Whether anything was done. Raises one of _PROBLEMS where it sees nothing."""
        self._last_turn = time.monotonic()
        nodes = cluster()
        if new := self._memory.new(nodes):
            for step in new:
                self._carry_out(step)
            nodes = cluster()
        nodes = self._memory.sure(nodes, time.time())
        if not self._open and not any(node.fenced or node.held for node in nodes):
            return False
        if nodes == self._settled and time.monotonic() < self._next_look:
            return False
        seen = look(self._nova, nodes, self._asked)
        steps = decide(seen, self._rules)
        down = {host for host, one in seen.services.items() if one.forced_down}
        self._open = bool(steps) or any(node.name in down for node in nodes)
        waits = {step for step in steps if step.do is Do.WAIT} | set(stranded(seen))
        for step in waits - self._waits:
            say(step)
        self._waits = waits
        done: list[Step] = []
        for step in steps:
            # Nova refuses to evacuate a compute that it takes for up.
            due = step not in waits and (step.do not in (Do.UNBIND, Do.MOVE) or step.host in down)
            unbinding = replace(step, do=Do.UNBIND)
            if step.do is Do.MOVE and unbinding in steps and unbinding not in done:
                continue
            if due and not _ending() and self._carry_out(step):
                done.append(step)
                down |= {step.host} if step.do is Do.TELL_DOWN else set()
        self._settled, self._next_look = None if done else nodes, time.monotonic() + _PAUSE
        return bool(done)

    def _carry_out(self, step: Step) -> bool:
        say(step)
        try:
            if step.do is Do.HOLD:
                _attribute(step.host, "--update", "true")
            elif step.do is Do.RELEASE:
                _attribute(step.host, "--delete")
            elif step.do is Do.UNBIND:
                self._nova.unbind(step.about)
            elif step.do is Do.MOVE:
                self._asked[step.about] = time.time()
                self._nova.ask("POST", f"/servers/{step.about}/action", {"evacuate": {}}, _EVACUATES)
            else:
                self._nova.ask("PUT", f"/os-services/{step.about}", {"forced_down": step.do is Do.TELL_DOWN})
        except _PROBLEMS as error:
            print(f"{step.host}: not done: {problem(error)}", flush=True)
            return False
        return True


def _ending() -> bool:
    return signal.SIGTERM in signal.sigpending()


def _attribute(node: str, *change: str) -> None:
    command = ["crm_attribute", "--node", node, "--name", _HELD, *change]
    subprocess.run(command, check=True, capture_output=True, text=True, timeout=_ANSWER)


def say(step: Step) -> None:
    words = {do: f"instance {step.about} {do.value}" for do in (Do.UNBIND, Do.MOVE)}
    words |= dict.fromkeys((Do.WAIT, Do.STRANDED), f"{step.do.value}: {step.about}")
    print(f"{step.host}: {words.get(step.do, step.do.value)}", flush=True)


def problem(error: Exception) -> str:
    """One line, with what was answered."""
    if isinstance(error, urllib.error.HTTPError):
        return f"{error.url}: {error.code} {' '.join(error.read().decode(errors='replace').split())[:300]}"
    if isinstance(error, subprocess.CalledProcessError):
        return f"{error.cmd[0]}: exit {error.returncode}: {' '.join(error.stderr.split())[:300]}"
    return f"{type(error).__name__}: {error}"


def main() -> None:
    config = json.loads(Path(sys.argv[1]).read_text())
    nova, rules = Nova(config), Rules(config["marked"], config["computes"], config["window"])
    if sys.argv[2:] == ["look"]:
        seen = look(nova, cluster(), {})
        for step in (*decide(seen, rules), *stranded(seen)):
            say(step)
        print(f"{len(seen.nodes)} computes, {sum(node.fenced > 0 for node in seen.nodes)} fenced")
        return
    # A stop waits for the request that is out: nova may carry it out without having said so.
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    evacuator, pause, said, poll = Evacuator(nova, rules), 0.0, "", config["poll"]
    # Only as a script does this file find its neighbour, and halab imports it too.
    import answering  # type: ignore[import-not-found]

    answering.serve(evacuator.problem)
    while signal.sigtimedwait({signal.SIGTERM}, pause) is None:
        try:
            pause, seen_problem = (_SOON if evacuator.turn() else poll), ""
        except _PROBLEMS as error:
            pause, seen_problem = min(max(poll, 2 * pause), _MOST), problem(error)
            if seen_problem != said:
                print(f"sees nothing: {seen_problem}", flush=True)
        said = seen_problem


if __name__ == "__main__":
    main()
