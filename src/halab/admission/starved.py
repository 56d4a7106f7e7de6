"""Whether this host is too starved for a stack's timer profile."""

from __future__ import annotations

from halab.components.model.topology import Topology
from halab.components.variant.timers import Profile
from halab.host import starvation
from halab.host.doctor import Check, Verdict


def check(topology: Topology) -> Check | None:
    """A warning, or None."""
    profile = topology.timing.profile
    if profile is Profile.PATIENT or not (seen := starvation.seen()):
        return None
    danger = f"{seen}, so the timer profile {profile} may take healthy nodes for lost"
    return Check("timers", Verdict.WARN, danger, "lighten the host's load, or set timers.profile: patient")
