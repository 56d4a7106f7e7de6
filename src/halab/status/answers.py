"""What one poll of a cloud collected, before it is assessed."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from halab.status.model import Health, Reason, Trouble

#: Why a node that may be running gives no answer.
UNREACHABLE = (Reason.HOST_UNREACHABLE, Reason.NODE_UNREACHABLE)
_UNKNOWN = (Reason.TIMEOUT, Reason.NOT_CHECKED, Reason.LOGIN_REFUSED, *UNREACHABLE)
_SILENCES = {"running": Reason.NODE_UNREACHABLE, "paused": Reason.NODE_PAUSED, "unknown": Reason.HOST_UNREACHABLE}


@dataclass(frozen=True, slots=True)
class Reply:
    """The outcome of a request; it succeeded if there is no `reason`."""

    text: str
    reason: Reason | None = None

    @property
    def health(self) -> Health:
        if self.reason is None:
            return Health.HEALTHY
        return Health.UNKNOWN if self.reason in _UNKNOWN else Health.FAILED


@dataclass(frozen=True, slots=True)
class NodeAnswer:
    """`vm` is libvirt's state, and `seconds` the duration of gather.sh.

    `said` has that script's output by section, unless `problem` says why there is none. `replies` has the results of
    the host's requests to the node, by service.
    """

    vm: str
    said: Mapping[str, str] = field(default_factory=dict)
    problem: str = ""
    replies: Mapping[str, Reply] = field(default_factory=dict)
    seconds: float = 0.0

    @property
    def silence(self) -> Reason | None:
        """Why the script did not run, if it did not."""
        if not self.problem:
            return None
        return _SILENCES.get(self.vm, Reason.NODE_OFF)

    def pairs(self, section: str) -> dict[str, str]:
        """A section whose lines are a name and a value."""
        lines = (line.split(None, 1) for line in self.said.get(section, "").splitlines())
        return {words[0]: words[1] for words in lines if len(words) == 2}

    def timed_out(self, section: str) -> bool:
        return f"{section} timeout" in self.said

    @property
    def hung(self) -> bool:
        """Whether any section timed out."""
        return any(name.endswith(" timeout") for name in self.said)


@dataclass(frozen=True, slots=True)
class Deciders:
    """None stands for a question that was not asked, or got no answer.

    `candidates`: the ids of the providers that placement offers for the smallest server. `pools`: the capabilities of
    each pool that cinder's scheduler knows. `default_type`: the extra specs of the default volume type, or else
    why there is none.
    """

    candidates: frozenset[str] | None = None
    pools: Mapping[str, Mapping[str, Any]] | None = None
    default_type: Mapping[str, str] | str | None = None


@dataclass(frozen=True, slots=True)
class CloudAnswer:
    """`vips`: a request through its VIP, by service. `reporting`: whether a worker has reported in, by binary and host,
    as the service lists have it; `listed`: the services whose list was read. `stranded`: instances that run nowhere.
    `endpoints`: why the catalog does not lead to a service. `brokers`: why a member of RabbitMQ is cut off, by node.
    `calls`: the outcome of a call over RPC, by unit and host; the host is "" for the queue that its workers share.
    `deciders`: what those say who decide where a server or volume goes; `undecided`: why a service did not."""

    vips: Mapping[str, Reply] = field(default_factory=dict)
    reporting: Mapping[tuple[str, str], bool] = field(default_factory=dict)
    listed: frozenset[str] = frozenset()
    stranded: tuple[Trouble, ...] = ()
    endpoints: Mapping[str, Reply] = field(default_factory=dict)
    brokers: Mapping[str, Reply] = field(default_factory=dict)
    calls: Mapping[tuple[str, str], Reply] = field(default_factory=dict)
    deciders: Deciders = field(default_factory=Deciders)
    undecided: Mapping[str, Reply] = field(default_factory=dict)
