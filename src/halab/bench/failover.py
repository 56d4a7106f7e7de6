"""Times what the users of instances wait for after a node is lost.

No probes run meanwhile. On a small host they take the cores that nova and cinder need, and `fault run` then measures
the host.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import cycle, islice

from halab.api.cloud import Cloud
from halab.bench.figures import Figure, Result
from halab.bench.lab import Lab
from halab.components.variant import Service
from halab.errors import HalabError, RefusedError
from halab.fault import catalog, checkers, experiment, faults, result, workloads
from halab.fault.runner import Workload, reason, stopwatch
from halab.fault.scenario import Scenario
from halab.fault.targets import Targets
from halab.fault.workloads.resources import lifecycles
from halab.stack.workspace import Workspace

_NEEDS = {"requests": Service.COMPUTE, "evacuation": Service.EVACUATOR}
NAMES = tuple(_NEEDS)
#: Seconds for a cloud to recover, and how often a request may fail before the benchmark does.
_RECOVERY, _ATTEMPTS = 1800.0, 5


def require(workspace: Workspace, asked: Sequence[str]) -> None:
    """Raises RefusedError if the stack lacks a service that one of the benchmarks needs."""
    for name in asked:
        if name in _NEEDS and not workspace.topology.running(_NEEDS[name]):
            raise RefusedError(f"WHAT: {name!r}: needs a stack with {_NEEDS[name]}, like the example instances")


def run(lab: Lab, part: Sequence[str], repeat: int, tell: Callable[[str], None]) -> list[Result]:
    tell("building the cloud")
    lab.run("up", "--no-fence-proof", "--no-golden")
    benchmarks = {"requests": requests, "evacuation": evacuation}
    with Cloud(Workspace.load(lab.project, lab.stack, lab.state)) as cloud:
        return [found for name in part for found in benchmarks[name](cloud, repeat, tell)]


def requests(cloud: Cloud, repeat: int, tell: Callable[[str], None]) -> list[Result]:
    """Each run sends the requests undisturbed, and again right after the next node in turn has lost power."""
    load = lifecycles(cloud.topology)
    calm, disturbed, notes = [], [], list[str]()
    with ExitStack() as cleanup:
        for workload in load.values():
            workload.setup(cloud)
            cleanup.callback(workload.teardown)
        tell("warming up")
        side_by_side(load, tell)
        for victim in islice(cycle(catalog.control_plane(cloud.topology)), repeat):
            calm.append(side_by_side(load, tell))
            with Scenario(cloud) as scenario:
                with scenario.inject(faults.PowerOff(cloud.node(victim), stay_off=True)):
                    disturbed.append(side_by_side(load, notes.append))
                scenario.wait_recovered(_RECOVERY)
            _require_recovery(scenario)
            times = (f"{name} {disturbed[-1][name]:.1f} s (undisturbed {calm[-1][name]:.1f})" for name in load)
            tell(f"{victim} lost: {', '.join(times)}")
    return [
        Result(
            f"requests: {name}",
            Figure(f"a {name} is created and deleted after a node's loss", tuple(took[name] for took in disturbed)),
            (Figure("the same undisturbed", tuple(took[name] for took in calm)),),
            tuple(note for note in notes if note.startswith(f"a {name} ")),
        )
        for name in load
    ]


def side_by_side(load: Mapping[str, Workload], tell: Callable[[str], None]) -> dict[str, float]:
    """Seconds until one request of each workload has succeeded, with its failed attempts. Raises HalabError."""
    clock = stopwatch()

    def send(name: str) -> float:
        for attempt in range(_ATTEMPTS):
            try:
                load[name].invoke(attempt)
            except Exception as error:
                tell(failure := f"a {name} request failed after {clock():.1f} s: {reason(error)}")
            else:
                return clock()
        raise HalabError(f"bench: gave up after {_ATTEMPTS} attempts; {failure}")

    with ThreadPoolExecutor(len(load)) as pool:
        return dict(zip(load, pool.map(send, load), strict=True))


def evacuation(cloud: Cloud, repeat: int, tell: Callable[[str], None]) -> list[Result]:
    entry, outages = catalog.find("compute-off"), list[float]()
    tell("booting an instance")
    with workloads.canary(cloud) as canary:
        for _ in range(repeat):
            fault = entry.plan(Targets(cloud), random.Random())
            with Scenario(cloud, {"instance": workloads.CanaryRequests(canary)}) as scenario:
                experiment.play(scenario, entry, fault, _RECOVERY)
            _require_recovery(scenario)
            outages.append(result.timeline(scenario.history)["probes"]["instance"]["outage"])
            tell(f"{fault}: the instance answered again after {outages[-1]:.1f} s")
    return [Result("evacuation", Figure("an instance's outage after its compute lost power", tuple(outages)), ())]


def _require_recovery(scenario: Scenario) -> None:
    if not (report := scenario.check(checkers.recovered)).ok:
        raise HalabError(f"bench: {report.verdicts[0]}; history: {scenario.path}")
