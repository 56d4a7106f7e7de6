"""Times a whole cloud's cold build, restore and fork."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from typing import Any, Literal

from halab.bench.figures import Figure, Result
from halab.bench.lab import Lab
from halab.components.variant import CARRIES, Service
from halab.errors import RefusedError
from halab.project import own

Baseline = Literal["serial", "computed", "core", "emulated", "none"]
Tell = Callable[[str], None]

#: Cold, neither from a golden snapshot nor kept as one; the fence proof is no part of building.
_UP = ("--fresh", "--no-golden", "--no-fence-proof", "--json")
_WHOLE = "./halab up, cold, images cached, verified; without the fence proof"
_BUILD = "only its build: the nodes and all steps"
#: What `core` leaves of a stack: the control plane.
_CORE = (CARRIES["controller"] | {Service.NFS, Service.GATEWAY}) - {Service.EVACUATOR}
_COLD = "a cold build with cached images, until keystone issues a token"


def run(lab: Lab, names: Collection[str], baseline: Baseline, repeat: int, tell: Tell) -> list[Result]:
    """`names`: which of up, restore and fork; the last two share one cold up, which is their baseline too."""
    results: list[Result] = []
    cold: list[dict[str, Any]] = []
    for turn in range(repeat if "up" in names else 1):
        tell(f"cold up, {turn + 1} of {repeat if 'up' in names else 1}")
        if turn:
            lab.run("down")
        cold.append(_built(lab))
    if set(names) & {"restore", "fork"}:
        results += _back(lab, names, cold[-1], repeat, tell)
    if "up" in names:
        results[:0] = _up(lab, cold, baseline, repeat, tell)
    return results


def _built(lab: Lab, *arguments: str, stack: str | None = None) -> dict[str, Any]:
    """The JSON output of a cold up, plus `peak`: the nodes' peak memory in MiB."""
    return lab.run("up", *_UP, *arguments, stack=stack).json() | {"peak": lab.peak()}


def core(described: Mapping[str, Any]) -> dict[str, Any]:
    """The stack reduced to its control plane, with default memory. Raises RefusedError if it has nothing else."""
    roles = {
        name: {key: value for key, value in role.items() if key != "memory"}
        | {"services": [one for one in role.get("services", ()) if one in _CORE]}
        for name, role in described["roles"].items()
    }
    if all(roles[name]["services"] == list(role.get("services", ())) for name, role in described["roles"].items()):
        raise RefusedError("--baseline core: the stack has nothing but its control plane; choose another with --stack")
    kept = {key: value for key, value in described.items() if key != "evacuation"} | {"roles": roles}
    if managed := described.get("cluster", {}).get("manages"):
        kept["cluster"] = {**described["cluster"], "manages": [one for one in managed if one in _CORE]}
    return kept


def _beside_core(lab: Lab, cold: list[dict[str, Any]], repeat: int, tell: Tell) -> list[Result]:
    """The time and memory that the services beyond the control plane cost."""
    stack, small = f"{lab.stack}-core", list[dict[str, Any]]()
    file = lab.describe(stack, core(lab.described))
    lab.run("down")
    try:
        for turn in range(repeat):
            tell(f"the control plane alone, {turn + 1} of {repeat}")
            try:
                small.append(_built(lab, stack=stack))
            finally:
                lab.run("down", stack=stack)
    finally:
        file.unlink()
    alone = "the same with only the control plane"
    most, least = (max(one["peak"] for one in found) for found in (cold, small))
    note = f"the nodes used {most} MiB at most, {most / least:.2f} times the control plane's {least} MiB"
    return [
        Result("up", _whole(_WHOLE, cold), (_whole(alone, small),), (note,)),
        Result("up: build", _build(_BUILD, cold), (_build(alone, small),)),
    ]


def _up(lab: Lab, cold: list[dict[str, Any]], baseline: Baseline, repeat: int, tell: Tell) -> list[Result]:
    if baseline == "core":
        return _beside_core(lab, cold, repeat, tell)
    whole = _whole(_WHOLE, cold)
    build = _build(_BUILD, cold)
    times = cold[-1]["times"]
    details = {"times": times, "parts": cold[-1]["parts"]}
    notes = (
        f"efficiency {times['efficiency']:.2f}: critical path {times['chained']:.2f} of the build"
        + (f", cores busy {times['busy']:.2f}" if times["busy"] is not None else ""),
        f"the nodes used {max(one['peak'] for one in cold)} MiB at most",
    )
    if baseline == "computed":
        total = Figure("the sum of this run's step times", tuple(one["times"]["total"] for one in cold), measured=False)
        hint = "the sum is too high, because parallel steps slow each other down; --baseline serial measures it"
        return [Result("up", whole, ()), Result("up: build", build, (total,), (*notes, hint), details)]
    serial: list[dict[str, Any]] = []
    for turn in range(repeat):
        lab.run("down")
        tell(f"the same steps one after another, {turn + 1} of {repeat}")
        serial.append(_built(lab, "--parallel", "1"))
    one_by_one = "the same, one step after another (--parallel 1)"
    return [
        Result("up", whole, (_whole(one_by_one, serial),)),
        Result("up: build", build, (_build(one_by_one, serial),), notes, details),
    ]


def _whole(what: str, ups: list[dict[str, Any]]) -> Figure:
    return Figure(what, tuple(float(up["seconds"]) for up in ups))


def _build(what: str, ups: list[dict[str, Any]]) -> Figure:
    return Figure(what, tuple(float(up["parts"]["build"]) for up in ups))


def _back(lab: Lab, names: Collection[str], cold: dict[str, Any], repeat: int, tell: Tell) -> list[Result]:
    """Times restore and fork of the running cloud against its build. Neither side includes a verification."""
    built = sum(cold["parts"].get(part, 0.0) for part in ("host", "images", "hypervisor", "build"))
    beside = Figure(_COLD, (built + lab.token(lab.stack),))
    snapshot = f"bench-{time.time():.0f}"
    tell("saving the cloud")
    saved = lab.run("snapshot save", snapshot, "--json")
    ways = {"restore": _restore, "fork": fork}
    results = []
    try:
        for name in ways:
            if name in names:
                found: list[tuple[float, dict[str, Any]]] = []
                for turn in range(repeat):
                    tell(f"{name}, {turn + 1} of {repeat}")
                    found.append(ways[name](lab, snapshot))
                details = {"save": saved.json(), "parts": [document["parts"] for _, document in found]}
                figure = Figure(_UNTIL[name], tuple(seconds for seconds, _ in found))
                note = f"saving the snapshot took {saved.seconds:.1f} s"
                results.append(Result(name, figure, (beside,), (note,), details))
    finally:
        lab.run("snapshot rm", snapshot)
    return results


_UNTIL = {
    "restore": "./halab snapshot restore, until keystone issues a token",
    "fork": "./halab fork while the original runs, until the copy's keystone issues a token",
}


def _restore(lab: Lab, snapshot: str) -> tuple[float, dict[str, Any]]:
    back = lab.run("snapshot restore", snapshot, "--json")
    return back.seconds + lab.token(lab.stack), back.json()


def fork(lab: Lab, snapshot: str) -> tuple[float, dict[str, Any]]:
    copy = f"{lab.stack}-2"
    file = lab.project / "stacks" / f"Pulumi.{copy}.yaml"
    # A killed benchmark may have left the file.
    file.unlink(missing_ok=True)
    try:
        made = lab.execute(
            [str(own() / "halab"), "fork", lab.stack, copy, "--snapshot", snapshot, "--overcommit", "--json"]
        )
        return made.seconds + lab.token(copy), made.json()
    finally:
        if file.exists():
            lab.run("down", stack=copy)
        file.unlink(missing_ok=True)
