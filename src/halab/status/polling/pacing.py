"""When a cloud is polled again, and for how long."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass

from halab.components.services.openstack import START_LIMIT
from halab.host.waiting import Wait
from halab.status.answers import NodeAnswer
from halab.status.model import Reason, Report

#: One poll: what each node answered, and what it means.
Ask = Callable[[], Awaitable[tuple[Mapping[str, NodeAnswer], Report]]]
#: Starting a node's services takes no longer than this many polls of the node.
_POLLS = 150
#: Beside a timeout, these come from answers of different moments, between which a user may have changed something.
#: And neutron pings its agents when it is asked for them, so its first list may have a living one as dead.
_DOUBTFUL = (Reason.TIMEOUT, Reason.OUT_OF_STEP, Reason.TUNNEL_DOWN, Reason.NOT_REPORTING)


@dataclass(frozen=True, slots=True)
class Round:
    """A poll that began `waited` seconds after the first. `timeout` is for the whole wait; slow nodes extend it."""

    report: Report
    waited: float
    timeout: float

    @property
    def expired(self) -> bool:
        return self.waited > self.timeout


async def confirmed(ask: Ask) -> Report:
    """One poll, and a second if a request timed out or a node may only be slow: that is no fault of the cloud."""
    answers, report = await ask()
    is_doubtful = any(cause.reason in _DOUBTFUL for cause in report.causes)
    return (await ask())[1] if is_doubtful or any(map(_only_script_failed, answers.values())) else report


async def rounds(ask: Ask, timeout: float) -> AsyncIterator[Round]:
    """Polls until the caller stops."""
    wait = Wait("a change of the cloud's health")
    while True:
        began = wait.elapsed
        answers, report = await ask()
        # The wait for an answer or a message that never came says nothing about the speed of the nodes.
        in_vain = _timed_out(report) or any(cause.reason is Reason.SPLIT for cause in report.causes)
        took = max(one.seconds for one in answers.values()) if in_vain else wait.elapsed - began
        timeout = patience(timeout, took, answers.values())
        yield Round(report, began, timeout)
        await wait.again_async("; ".join(report.troubles), pause=pause(took, answers.values()))


def _timed_out(report: Report) -> bool:
    return any(cause.reason is Reason.TIMEOUT for cause in report.causes)


def _only_script_failed(answer: NodeAnswer) -> bool:
    """Whether a service of the node answered although its status script did not."""
    return answer.silence is Reason.NODE_UNREACHABLE and any(not reply.reason for reply in answer.replies.values())


def patience(limit: float, took: float, answers: Iterable[NodeAnswer]) -> float:
    """The total timeout. A poll that `took` long indicates slow nodes, whose services also start more slowly."""
    if any(answer.problem for answer in answers):
        return limit
    return max(limit, min(START_LIMIT, _POLLS * took))


def pause(took: float, answers: Iterable[NodeAnswer]) -> float:
    """Seconds until the next poll. Polling takes processor time from the services that are starting, so it rests twice
    as long as it `took`, unless that time went into waiting for a node that did not answer.
    """
    longest = 2.0 if any(answer.problem for answer in answers) else 30.0
    return min(longest, max(0.5, 2 * took))
