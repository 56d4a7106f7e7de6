"""Fetches from the nodes what they logged during a scenario. A later restore of the cloud would erase those logs."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.errors import HalabError
from halab.fault.explain import patterns, reading
from halab.fault.explain.reading import Answer
from halab.fault.explain.timers import in_force
from halab.fault.history import Logs, NodeEvent
from halab.verify.context import script

_SCRIPT = Path(__file__).with_name("logs.sh")
#: Seconds for a node to answer.
_TIMEOUT = 30.0
_EMULATED_TIMEOUT = 180.0
#: Seconds for which one request waits for an event. A node that loses power meanwhile is asked again soon after.
_FOLLOW = 3.0
#: At most this many lines of a node are read, from the beginning: lines that a pattern knows, and other errors.
_MOST_EVENTS = 20_000
_MOST_ERRORS = 200
#: Stands for the first answer of a node that was added during the scenario.
_NEW_NODE = Answer("", 0.0)


class Collector:
    """Reads every node's logs from its creation until `collect`. Create it before the scenario's clock starts.

    A node that does not answer raises no error: `Logs.unread` says why its log is missing.
    """

    def __init__(self, cloud: Cloud, mask: Callable[[str], str]) -> None:
        """`mask` removes the secrets from a text."""
        self._cloud = cloud
        self._mask = mask
        self._timeout = cloud.connection.kind.paced(_TIMEOUT, emulated=_EMULATED_TIMEOUT)
        self._unread: dict[str, str] = {}
        self._began = time.time()
        self._before = self._ask_all(lambda node: self._ask(node, "begin"))
        self._forwarding = True

    def collect(self, origin: float, ended: float) -> Logs:
        """All that was logged during the scenario.

        `origin` is this host's time when the scenario's clock started, and `ended` is that clock's time now.
        """
        topology = self._cloud.topology
        self._forwarding = False
        events: list[NodeEvent] = []
        retries = Counter[str]()
        for node, answer in self._ask_all(self._end).items():
            before = self._first_answer(node, origin)
            after = replace(answer, offset=answer.offset + origin)
            events += reading.events(topology, node, before, after, self._mask)
            retries += reading.retries(before, after)
        during = [event for event in events if 0 <= event.at <= ended]
        during.sort(key=lambda event: event.at)
        return Logs(tuple(during), self._unread, in_force(topology), dict(sorted(retries.items())))

    def read(
        self, origin: float, kind: str, since: float, node: Node, seen: Counter[str]
    ) -> tuple[Counter[str], list[NodeEvent]]:
        """Wait a few seconds for the node to log events of that kind, later than `since` on the scenario's clock.

        `seen` counts, for each boot of the node, the lines that earlier calls have read; those are skipped. It returns
        the same count of the new lines, and their events. Raises HalabError if the node does not answer.
        """
        before = self._first_answer(node.name, origin)
        text = _call(
            "follow",
            WAIT=f"{_FOLLOW:g}",
            SINCE=f"{before.offset + since:.6f}",
            EVENTS=patterns.of_kind(kind),
            SEEN=" ".join(f"{boot}={count}" for boot, count in seen.items()),
        )
        answer = Answer(node.run(text, timeout=_FOLLOW + self._timeout / 10).stdout, before.offset)
        events = reading.events(self._cloud.topology, node.name, before, answer, self._mask)
        return reading.lines_by_boot(answer), list(events)

    def close(self) -> None:
        """Stop the service that copies log files into each node's journal, unless `collect` has done so."""
        if self._forwarding:
            self._ask_all(lambda node: Answer(self._run(node, "abandon"), 0.0))

    def _first_answer(self, node: str, origin: float) -> Answer:
        """The node's answer from before the scenario. Its `offset` converts the node's times to the scenario's."""
        answer = self._before.get(node, _NEW_NODE)
        return replace(answer, offset=answer.offset + origin)

    def _end(self, node: Node) -> Answer:
        before = self._before.get(node.name, _NEW_NODE)
        answer = self._ask(
            node,
            "end",
            SINCE=f"{self._began + before.offset:.0f}",
            SIZES="\n".join(before.values("size")),
            EVENTS=patterns.any_of(errors=False),
            ERRORS=patterns.any_of(errors=True),
            MOST_EVENTS=str(_MOST_EVENTS),
            MOST_ERRORS=str(_MOST_ERRORS),
        )
        if not answer.values("complete"):
            raise HalabError(f"{node} did not send its whole log")
        return answer

    def _ask_all(self, ask: Callable[[Node], Answer]) -> dict[str, Answer]:
        """The answers of all nodes that run, by name. A node that fails to answer is noted, and not asked again."""
        try:
            states = self._cloud.connection.power.vms()
        except HalabError as error:
            self._unread |= {node.name: str(error).partition("\n")[0] for node in self._cloud.nodes}
            return {}

        def attempt(node: Node) -> Answer | None:
            try:
                power = states.get(node.name)
                if power is None or power.state == "absent":
                    return None  # A watched command has removed it.
                if not power.runs:
                    raise HalabError(f"{node} is {power.state}")
                return ask(node)
            except HalabError as error:
                self._unread[node.name] = str(error).partition("\n")[0]
                return None

        nodes = [node for node in self._cloud.nodes if node.name not in self._unread]
        with ThreadPoolExecutor() as pool:
            answers = zip(nodes, pool.map(attempt, nodes), strict=True)
            return {node.name: answer for node, answer in answers if answer}

    def _ask(self, node: Node, function: str, **variables: str) -> Answer:
        """Run a function of logs.sh on the node, and measure how far the node's clock is ahead of this host's."""
        output = self._run(node, function, **variables)
        asked = time.time()
        node_time = self._run(node, "clock")
        try:
            return Answer(output, reading.offset(float(node_time), asked, time.time()))
        except ValueError:
            raise HalabError(f"{node} did not tell its time") from None

    def _run(self, node: Node, function: str, **variables: str) -> str:
        return node.run(_call(function, **variables), timeout=self._timeout).stdout


def _call(function: str, **variables: str) -> str:
    """A script that calls a function of logs.sh."""
    return script(f"{_SCRIPT.read_text()}\n{function}\n", **variables)
