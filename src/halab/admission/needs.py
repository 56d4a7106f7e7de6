"""What one stack asks of this host, a row for each thing: VMs, processors, images, time, addresses, ports."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby
from pathlib import Path

from halab import debug, engines
from halab.backend import libvirt, selection
from halab.backend.hypervisor.fence import MULTICAST
from halab.backend.images import ImageFormat
from halab.backend.kinds import NodeKind
from halab.components.cluster import fencing
from halab.components.model.topology import Topology
from halab.components.services import gateway
from halab.components.variant import Service
from halab.errors import FixableError, RefusedError
from halab.host import budget, rootless
from halab.host.doctor import Check, Verdict
from halab.image import cache
from halab.screen.text import counted, duration
from halab.stack import hypervisors
from halab.stack.timing import History
from halab.stack.workspace import Workspace


def rows(workspace: Workspace) -> list[Check]:
    """Nothing is changed."""
    kind = hypervisors.expected_kind(workspace)
    topology = workspace.sized(kind).topology
    of_images = list(images(topology, cache.cache_root(), kind.images))
    return [
        _described(workspace),
        Check("engine", Verdict.OK, str(engines.choose("auto", workspace.project, kind))),
        _kind(workspace),
        _hypervisor(workspace),
        _vms(topology),
        memory(topology, kind),
        disk(topology, kind),
        processors(topology, len(os.sched_getaffinity(0)), kind),
        *of_images,
        *_builder(of_images),
        duration_of_up(workspace, kind),
        *addresses(topology),
        ports(topology),
    ]


def _described(workspace: Workspace) -> Check:
    stack, record = workspace.topology.stack, workspace.record()
    said = f"{stack.name}, variant {stack.variant}: "
    if record and record.hypervisor:
        return Check("stack", Verdict.OK, said + f"was brought up, on {record.hypervisor}")
    return Check("stack", Verdict.OK, said + "not up")


def _kind(workspace: Workspace) -> Check:
    try:
        return Check("nodes", Verdict.OK, hypervisors.nodes_in_words(workspace))
    except RefusedError as error:
        return Check("nodes", Verdict.FAIL, str(error), "hypervisor.domain_type: auto")


def _hypervisor(workspace: Workspace) -> Check:
    try:
        choice = selection.expect(hypervisors.Situation(workspace))
    except FixableError as error:
        return Check("hypervisor", Verdict.FAIL, error.problem, error.fix)
    except RefusedError as error:
        return Check("hypervisor", Verdict.FAIL, str(error), "see above")
    seen = choice.hypervisor
    if choice.backend.is_isolated or libvirt.answers(choice.backend.uri):  # An isolated one is started on demand.
        return Check("hypervisor", Verdict.OK, seen)
    fix = (
        f"run virsh -c {choice.backend.uri} version to see why; libvirtd must be running, and users other than root "
        "must be in the group libvirt"
    )
    return Check("hypervisor", Verdict.FAIL, f"{seen}: it does not answer", fix)


def _each(topology: Topology, said: Mapping[str, str]) -> str:
    """`3 controller (…), 1 compute (…)`: what is said of each node, the same thing of a role once."""
    groups = groupby(topology.nodes, key=lambda node: (node.role, said[node.name]))
    return ", ".join(f"{len(list(group))} {role} ({text})" for (role, text), group in groups)


def _vms(topology: Topology) -> Check:
    sizes = {node.name: f"{node.memory} MiB, {counted(node.vcpus, 'vCPU')}, {node.disk} GiB" for node in topology.nodes}
    return Check("VMs", Verdict.OK, f"{len(topology.nodes)}: {_each(topology, sizes)}")


def memory(topology: Topology, kind: NodeKind) -> Check:
    """At most, with what qemu needs for each beside its memory; whether there is room is the admission's to say."""
    takes = {node.name: f"{kind.memory_of(node)} MiB" for node in topology.nodes}
    beside = kind.paced("the hypervisor's overhead", emulated="QEMU and its translation cache")
    beside = beside if kind.has_own_kernel else "full computes"
    total = kind.memory(topology)
    return Check("memory of VMs", Verdict.OK, f"up to {total} MiB with {beside}: {_each(topology, takes)}")


def disk(topology: Topology, kind: NodeKind) -> Check:
    """What a disk may grow to is an upper limit; whether there is room is the admission's to say."""
    most = sum(node.disk for node in topology.nodes)
    expected = budget.gib(kind.writes(topology))
    names = len({node.image for node in topology.nodes})
    seen = f"{counted(names, 'image')}, plus the nodes' writes: about {expected} GiB expected, {most} GiB at most"
    return Check("disk of VMs", Verdict.OK, seen)


def processors(topology: Topology, cores: int, kind: NodeKind) -> Check:
    total = sum(node.vcpus for node in topology.nodes)
    seen = f"{counted(total, 'virtual CPU')} on {counted(cores, 'core')}{kind.paced('', emulated=', emulated')}"
    wide = sorted({node.role for node in topology.nodes if node.vcpus > cores})
    if wide:
        fix = f"set roles.{wide[0]}.vcpus to {cores} or fewer: more vCPUs than cores only wait for each other"
        return Check("processors", Verdict.WARN, seen, fix)
    return Check("processors", Verdict.OK, seen)


def images(topology: Topology, root: Path, image_format: ImageFormat) -> Iterator[Check]:
    """Each image with its place in the cache, or what building it takes."""
    took = cache.seconds(root)
    for name in sorted({node.image for node in topology.nodes}):
        layer = image_format.layer(name)
        if built := cache.built(layer, root):
            yield Check(f"image {name}", Verdict.OK, f"built, in {built}")
            continue
        known = [took.get(part.name) for part in cache.to_build([layer], root)]
        time = sum(one for one in known if one is not None)
        about = (
            f"about {duration(time)}, like the last build"
            if None not in known
            else "its build time on this host is unknown"
        )
        damage = image_format.damage(name, root)
        state = f"damaged: {damage}" if damage else "not built"
        fix = f"up builds it ({about}); to build it now: ./halab image build {name}"
        yield Check(f"image {name}", Verdict.WARN, state, fix)


def _builder(images: Iterable[Check]) -> Iterator[Check]:
    """What keeps this user from building images: a failure where one is still to be built."""
    if lacking := rootless.lacking():
        verdict = Verdict.WARN if all(one.verdict is Verdict.OK for one in images) else Verdict.FAIL
        yield Check("image build", verdict, lacking[0], f"ask the admin for: {lacking[1]}")


def duration_of_up(workspace: Workspace, kind: NodeKind) -> Check:
    """By what earlier ups took on this host, of this stack, or else of any."""
    names = [step.name for step in workspace.plan.steps]
    how = kind.words
    own = History.read(workspace.history).remaining(names, {})
    if own is not None:
        whole = own + _around(workspace.build)
        return Check("an up takes", Verdict.OK, f"about {duration(whole)} ({how}), like its last up on this host")
    others = together(map(History.read, sorted(workspace.history.parent.glob("*.json"))))
    found = others.remaining(names, {})
    if found is not None:
        whole = found + max(map(_around, workspace.history.parent.glob("*.build.json")), default=0.0)
        return Check(
            "an up takes", Verdict.OK, f"about {duration(whole)} ({how}), estimated from other stacks on this host"
        )
    usual = kind.paced("", emulated="; emulated VMs are about ten times slower than KVM")
    return Check("an up takes", Verdict.OK, f"unknown until the first up on this host ({how}){usual}")


def _around(build: Path) -> float:
    """Seconds of a stack's last whole up before and after its steps, but for images, which are built once."""
    try:
        parts = json.loads(build.read_text())["parts"]
        return sum(float(seconds) for name, seconds in parts.items() if name not in ("images", "build"))
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        debug.handled()
        return 0.0


def together(histories: Iterable[History]) -> History:
    """The steps that any of them knows."""
    found = [one for one in histories if one.seconds]
    seconds = {label: took for one in found for label, took in one.seconds.items()}
    return History(seconds, min((one.together for one in found), default=1.0))


def addresses(topology: Topology) -> Iterator[Check]:
    for network in topology.networks:
        seen = f"{network.cidr}, bridge {network.bridge}, this host is {network.host.ip}"
        yield Check(f"network {network.key}", Verdict.OK, seen)
    yield Check("addresses", Verdict.OK, ", ".join(f"{vip.name} {vip.ip}" for vip in topology.vips) or "none")


def ports(topology: Topology) -> Check:
    seen = []
    for node in topology.running(Service.GATEWAY):
        outside = next((nic.ip for nic in node.nics if nic.network == topology.outer.key), node.ip)
        seen.append(f"TCP {', '.join(map(str, gateway.ports(topology))) or 'none'} on {outside} ({node.name})")
    if topology.clusters:
        numbers = ", ".join(str(fencing.port(topology, host)) for host in topology.stack.hosts or (None,))
        seen.append(f"UDP {numbers} to {MULTICAST} on bridge {topology.cloud.bridge} (fencing)")
    return Check("ports", Verdict.OK, "; ".join(seen) or "none")
