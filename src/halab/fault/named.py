"""How an extension describes a fault of its own."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field

from halab.api.cloud import Cloud
from halab.fault.catalog.entry import BRIEF
from halab.fault.injection import Fault


@dataclass(frozen=True, slots=True)
class NamedFault:
    """An item of `FAULTS` in an extension's faults.py: a fault that `halab fault run` knows by its name."""

    #: Lowercase letters, digits and hyphens. No other fault of the stack may have it.
    name: str
    #: What happens to the cloud, in a line for `halab fault list`.
    does: str
    #: Chooses the victims on a healthy cloud, and returns the fault. It must change nothing, and must choose alike each
    #: time: the dashboard calls it to show what would happen.
    make: Callable[[Cloud], Fault]
    _: KW_ONLY
    #: Seconds until the fault is undone. Use 0 for one that is over at once, such as a kill.
    lasts: float = BRIEF
    #: The most seconds of service that each named probe may lose. `healthy` limits the seconds until the cloud is.
    goals: Mapping[str, float] = field(default_factory=dict)
