"""Times the cluster stage alone: corosync, Pacemaker and the CIB on fresh nodes."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from halab.bench.figures import Figure, Result
from halab.bench.lab import Lab
from halab.components.plan import plan
from halab.components.recipes.steps import StepGraph

DESCRIPTION = Path(__file__).with_name("cluster.yaml")
_STAGES = frozenset({"corosync", "pacemaker"})
_GATE = "pacemaker.ready"


def before(steps: StepGraph) -> tuple[str, ...]:
    """The steps of other stages that the cluster stage waits for."""
    return tuple(sorted(name for name in steps.ancestors(_GATE) if steps.by_name[name].stage not in _STAGES))


def run(lab: Lab, repeat: int, tell: Callable[[str], None]) -> list[Result]:
    (cluster,) = lab.topology.clusters
    prepare = [word for name in before(plan(lab.topology)) for word in ("--until", name)]
    seconds = []
    for turn in range(repeat):
        tell(f"building fresh nodes, {turn + 1} of {repeat}")
        lab.run("up", *prepare)
        staged = lab.run("up", "--until", _GATE)
        settled = lab.run("ssh", cluster.members[0].name, "--", "crm_resource", "--wait", "--timeout=900s")
        seconds.append(staged.seconds + settled.seconds)
        lab.run("down")
    figure = Figure("the cluster stage, until Pacemaker has no pending actions", tuple(seconds))
    return [Result("cluster", figure, (), (f"the cluster has {len(cluster.members)} members",))]
