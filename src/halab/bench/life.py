"""Times each command of a cloud's life cycle, on this host's kind of node and on emulated VMs."""

from __future__ import annotations

from collections.abc import Callable

from halab.bench.builds import fork
from halab.bench.figures import Figure, Result
from halab.bench.lab import Lab

_UP = ("--no-fence-proof", "--json")
_WHAT = {
    "up": "./halab up --fresh, images cached, until it is verified",
    "up: build": "the same, until its last step",
    "second up": "./halab up with nothing to do",
    "preview": "./halab preview of the running cloud",
    "fork": "./halab fork while the original runs, until keystone issues a token",
    "fault": "./halab fault run vip-owner-off, from the golden snapshot until it is healthy again",
    "down": "./halab down",
    "up after down": "./halab up from the golden snapshot, until keystone issues a token",
}


def run(lab: Lab, repeat: int, tell: Callable[[str], None], *, emulated: bool) -> list[Result]:
    """`emulated`: whether the same is done with emulated VMs too, as the baseline."""
    own = [_once(lab, tell) for _ in range(repeat)]
    slow = []
    if emulated:
        hypervisor = {**lab.described.get("hypervisor", {}), "domain_type": "qemu"}
        lab.describe(lab.stack, {**lab.described, "hypervisor": hypervisor})
        slow = [_once(lab, lambda what: tell(f"emulated: {what}")) for _ in range(repeat)]
    return [
        Result(
            name,
            Figure(what, tuple(took[name] for took in own)),
            (Figure("the same with emulated VMs", tuple(took[name] for took in slow)),) if slow else (),
        )
        for name, what in _WHAT.items()
        if name in own[0]
    ]


def _once(lab: Lab, tell: Callable[[str], None]) -> dict[str, float]:
    """Seconds by the names of _WHAT; the stack is down before and after."""
    tell("building the cloud")
    built = lab.run("up", "--fresh", *_UP).json()
    parts = built["parts"]
    took = {"up: build": parts["host"] + parts["hypervisor"] + parts["build"]}
    took["up"] = took["up: build"] + parts["verification"]
    try:
        took["second up"] = lab.run("up", *_UP).seconds
        took["preview"] = lab.run("preview").seconds
        tell("forking it")
        took["fork"], _ = fork(lab, "golden")
        if not lab.topology.stack.trial:  # A single controller cannot fail over.
            tell("injecting a fault")
            took["fault"] = lab.run("fault run", "vip-owner-off").seconds
        tell("taking it down and up again")
        took["down"] = lab.run("down").seconds
        took["up after down"] = lab.run("up", *_UP).seconds + lab.token(lab.stack)
    finally:
        lab.run("down")
        if kept := built["golden"]["kept"]:
            lab.run("snapshot rm", kept)
    return took
