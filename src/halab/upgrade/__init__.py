"""Rehearses an upgrade of OpenStack: a snapshot, probes, a fault if one is wanted, and a report by phase."""

from halab.upgrade.findings import PhaseResult, Rehearsal
from halab.upgrade.rehearsal import rehearse
from halab.upgrade.way_back import go_back

__all__ = ["PhaseResult", "Rehearsal", "go_back", "rehearse"]
