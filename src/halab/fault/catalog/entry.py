"""What the catalog says of a fault: whom it hits, how long it lasts, and what is expected of the cloud.

Goals are seconds: of a probe's lost service, and under the released key "well", until the cloud is healthy again.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.fault.injection import Fault
from halab.fault.targets import Targets

type Goals = Mapping[str, float]
#: Seconds that most timed faults last.
BRIEF = 45.0


@dataclass(frozen=True, slots=True)
class Entry:
    """A fault that `halab fault run` knows by name."""

    name: str
    #: What happens to the cloud, in a line for `halab fault list`.
    does: str
    #: How the cloud should react, in another such line.
    expects: str
    #: Chooses the victims and returns the fault. It changes nothing, so the dashboard can show its choice beforehand.
    plan: Callable[[Targets, random.Random], Fault]
    #: The seconds that the fault may cost such a cloud.
    goals: Callable[[Topology], Goals]
    #: Seconds until the fault is undone. With None it lasts until a cluster has fenced the victims, or where no cluster
    #: does that, until the clients have found their way around them.
    lasts: float | None = 0.0
    #: Says why a topology cannot have the fault, or returns "".
    lacking: Callable[[Topology], str] = lambda topology: ""
    #: Why nodes in containers cannot have the fault, if they cannot.
    needs_vms: str = ""
    #: What a run in containers cannot show of the fault, if anything.
    in_containers: str = ""
    #: Whether a cluster may fence the victims. If not, any fencing fails the run.
    may_fence: bool = True
    #: Whether it stops every member of a cluster, so that a cloud without Pacemaker needs `halab recover` afterwards.
    cold_start: bool = False
    #: Seconds for which the victim's fence devices are stopped.
    without_fencing: float = 0.0
    #: After `lasts`, the fault stays in place for as long as a probe fails, up to this many seconds in all.
    until_steady: float = 0.0
    #: The nodes among which the user may choose with `--node`. Without any, the fault chooses its own victim.
    victims: Callable[[Topology], Sequence[str]] = lambda topology: ()
    #: Who has set the goals for its outages.
    goal_source: str = "halab's own"
    #: Whether ports, volumes and servers are created meanwhile, which on a small host delays an evacuation.
    lifecycles: bool = True
    #: Whether the probes `token`, `login` and `project` run, which on a small host starve a recovery of Ceph.
    logins: bool = True

    def limitation(self, kind: NodeKind) -> str:
        """What a run on this kind of node cannot show, or "". A run with a limitation enters no comparison."""
        return "" if kind.has_own_kernel else self.in_containers

    def why_not(self, topology: Topology, kind: NodeKind) -> str:
        """Why such a cloud cannot have the fault, or ""."""
        unfit = self.needs_vms and not kind.has_own_kernel
        return self.lacking(topology) or (f"needs VMs (hypervisor.domain_type): {self.needs_vms}" if unfit else "")
