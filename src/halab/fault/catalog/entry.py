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
    """`plan` chooses the victims and changes nothing. `lacking` says why a topology cannot have the fault, or "".

    `lasts`: seconds until the fault is undone. With None it lasts until a cluster has fenced the victims, or where no
    cluster does that, until the clients have found their way around them.
    `needs_vms`: why containers cannot have the fault. `in_containers`: what they cannot show of it.
    `may_fence`: if not, a fencing fails the run. `cold_start`: a cloud without Pacemaker needs `recover` afterwards.
    `without_fencing`: seconds for which the victim's fence devices are stopped.
    `until_steady`: after `lasts`, the fault stays for as long as a probe fails, up to that many seconds in all.
    `victims`: the nodes among which the user may choose. `goal_source`: where the goal for its outages comes from.
    `lifecycles`: whether ports, volumes and servers are created meanwhile, which on a small host delays an evacuation.
    `logins`: whether the probes `token`, `login` and `project` run, which on a small host starve a recovery of Ceph.
    """

    name: str
    does: str
    expects: str
    plan: Callable[[Targets, random.Random], Fault]
    goals: Callable[[Topology], Goals]
    lasts: float | None = 0.0
    lacking: Callable[[Topology], str] = lambda topology: ""
    needs_vms: str = ""
    in_containers: str = ""
    may_fence: bool = True
    cold_start: bool = False
    without_fencing: float = 0.0
    until_steady: float = 0.0
    victims: Callable[[Topology], Sequence[str]] = lambda topology: ()
    goal_source: str = "halab's own"
    lifecycles: bool = True
    logins: bool = True

    def limitation(self, kind: NodeKind) -> str:
        """What a run on this kind of node cannot show, or "". A run with a limitation enters no comparison."""
        return "" if kind.has_own_kernel else self.in_containers

    def why_not(self, topology: Topology, kind: NodeKind) -> str:
        """Why such a cloud cannot have the fault, or ""."""
        unfit = self.needs_vms and not kind.has_own_kernel
        return self.lacking(topology) or (f"needs VMs (hypervisor.domain_type): {self.needs_vms}" if unfit else "")
