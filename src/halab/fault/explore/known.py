"""The failures that an architecture is known to have (docs/reference/architectures.md). Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from halab.fault.explore.schedule import Harm, Role, Step
from halab.fault.explore.trial import Trial
from halab.fault.verdict import Concern
from halab.status.limits import Limit


@dataclass(frozen=True, slots=True)
class _Signature:
    """How a known limitation shows in a trial."""

    #: What the check that fails is about.
    concern: Concern
    #: One of the schedule's steps does one of these harms.
    harms: tuple[Harm, ...]
    #: The victims of that step, or None if any will do.
    role: Role | None = None

    def caused_by(self, step: Step) -> bool:
        return step.harm in self.harms and self.role in (None, step.role)


#: By the name under which `status` lists the limitation.
_SIGNATURES = {
    "VRRP partition": _Signature(Concern.VIP_OWNERS, (Harm.PARTITION, Harm.ONE_WAY, Harm.PEER_CUT, Harm.LOSSY)),
    "galera's third vote": _Signature(Concern.CRASHES, (Harm.KILL, Harm.RESET), Role.ALL),
}


def limitation(trial: Trial, limits: Iterable[Limit]) -> Limit | None:
    """The one of the stack's `limits` that accounts for all that failed in the trial, apart from its lost service."""
    concerns = {trial.concern(check) for check in trial.failed} - {Concern.LOST_SERVICE}
    for limit in limits:
        signature = _SIGNATURES.get(limit.name)
        if signature is None or concerns != {signature.concern}:
            continue
        if any(map(signature.caused_by, trial.attempt.schedule)):
            return limit
    return None
