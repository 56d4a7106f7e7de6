"""Asks the nodes before and after a scenario. A restore would erase their logs."""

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
_TIMEOUT, _EMULATED_TIMEOUT = 30.0, 180.0
#: Seconds for which one request waits for an event. A node that loses power meanwhile is asked again soon after.
_FOLLOW = 3.0
#: The lines that are kept of one node: the first so many.
_MOST_EVENTS, _MOST_ERRORS = 20_000, 200
#: Stands for the first answer of a node that was added during the scenario.
_NEW_NODE = Answer("", 0.0)


class Collector:
    """Create it before the scenario's clock starts. A node that does not answer is noted, and raises nothing.

    `mask` removes the secrets from a text.
    """

    def __init__(self, cloud: Cloud, mask: Callable[[str], str]) -> None:
        self._cloud, self._mask = cloud, mask
        self._timeout = cloud.connection.kind.paced(_TIMEOUT, emulated=_EMULATED_TIMEOUT)
        self._unread: dict[str, str] = {}
        self._began = time.time()
        self._before = self._ask_all(lambda node: self._ask(node, "begin"))
        self._forwarding = True

    def collect(self, origin: float, ended: float) -> Logs:
        """`origin`: this host's time at the start of the scenario's clock. `ended`: that clock's time now."""
        topology = self._cloud.topology
        self._forwarding = False
        events: list[NodeEvent] = []
        retries = Counter[str]()
        for node, answer in self._ask_all(self._end).items():
            before = self._before.get(node, _NEW_NODE)
            before = replace(before, offset=before.offset + origin)
            after = replace(answer, offset=answer.offset + origin)
            events += reading.events(topology, node, before, after, self._mask)
            retries += reading.retries(before, after)
        during = sorted((event for event in events if 0 <= event.at <= ended), key=lambda event: event.at)
        return Logs(tuple(during), self._unread, in_force(topology), dict(sorted(retries.items())))

    def read(
        self, origin: float, kind: str, since: float, node: Node, seen: Counter[str]
    ) -> tuple[Counter[str], list[NodeEvent]]:
        """Wait briefly for lines that may be events of that kind, since the scenario's `since`.

        It skips as many lines of each boot as were `seen`. Returns the numbers of the further ones, and their events.
        Raises HalabError if the node does not answer.
        """
        before = self._before.get(node.name, _NEW_NODE)
        before = replace(before, offset=before.offset + origin)
        variables = {"SINCE": f"{before.offset + since:.6f}", "EVENTS": patterns.of_kind(kind)}
        variables["SEEN"] = " ".join(f"{boot}={count}" for boot, count in seen.items())
        text = script(f"{_SCRIPT.read_text()}\nfollow\n", WAIT=f"{_FOLLOW:g}", **variables)
        answer = Answer(node.run(text, timeout=_FOLLOW + self._timeout / 10).stdout, before.offset)
        events = reading.events(self._cloud.topology, node.name, before, answer, self._mask)
        return reading.lines_by_boot(answer), list(events)

    def close(self) -> None:
        """Ends what runs on the nodes, if `collect` has not."""
        if self._forwarding:
            self._ask_all(lambda node: Answer(self._run(node, "abandon"), 0.0))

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
        """Its offset is that from this host's clock."""
        output = self._run(node, function, **variables)
        asked = time.time()
        node_time = self._run(node, "clock")
        try:
            return Answer(output, reading.offset(float(node_time), asked, time.time()))
        except ValueError:
            raise HalabError(f"{node} did not tell its time") from None

    def _run(self, node: Node, function: str, **variables: str) -> str:
        text = script(f"{_SCRIPT.read_text()}\n{function}\n", **variables)
        return node.run(text, timeout=self._timeout).stdout
