"""Inject faults into a cloud under load, record what its clients see, and judge that (docs/guides/faults.md)."""

from halab.fault import checkers, faults, standard, targets, workloads
from halab.fault.history import Event, History, NodeEvent, NotReachedError, Operation, Outcome, RequestOutcome, Track
from halab.fault.injection import Fault, Injection
from halab.fault.named import NamedFault
from halab.fault.runner import FailedError, StoppedError, Workload
from halab.fault.scenario import Scenario
from halab.fault.verdict import Report, Verdict

__all__ = [
    "Event",
    "FailedError",
    "Fault",
    "History",
    "Injection",
    "NamedFault",
    "NodeEvent",
    "NotReachedError",
    "Operation",
    "Outcome",
    "Report",
    "RequestOutcome",
    "Scenario",
    "StoppedError",
    "Track",
    "Verdict",
    "Workload",
    "checkers",
    "faults",
    "standard",
    "targets",
    "workloads",
]
