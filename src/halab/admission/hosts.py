"""Whether a stack's lab hosts, and the paths between them, can carry it. Nothing is changed."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Network

from halab.admission import clocks, datagrams, sharing
from halab.backend import objects
from halab.backend.deployed import Deployed
from halab.backend.hosts import attachment, ipmi, probe, shell
from halab.components.documents import hosts
from halab.components.documents.hosts import Attachment
from halab.components.model import bmc
from halab.components.model.topology import Topology
from halab.components.variant import LabHost, Service
from halab.embedded.providers.libvirt.host import NoLibvirtError
from halab.embedded.providers.libvirt.ssh import login
from halab.errors import HalabError, RefusedError
from halab.host import budget, firewall
from halab.host.doctor import Check, Verdict, failed
from halab.provider import ProviderError
from halab.stack import hypervisors
from halab.stack.workspace import Workspace

#: The Debian package of each program that a host needs.
_PACKAGES = {
    "nft": "nftables",
    "ping": "iputils-ping",
    "fence_virtd": "fence-virtd",
    "socat": "socat",
    probe.PYTHON: "python3",
}

Facts = Mapping[str, Sequence[str]]


@dataclass(frozen=True, slots=True)
class Seen:
    """`facts`: what host.sh found on the machine; None if it could not run there."""

    machine: Attachment
    facts: Facts | None
    checks: tuple[Check, ...]


def checks(workspace: Workspace, deployed: Deployed | None = None) -> list[Check]:
    """A row for each host, for each thing that one lacks, and for the paths and clocks."""
    topology = workspace.topology
    if not topology.stack.hosts:
        return []
    owner = hypervisors.owner_of(workspace, deployed)
    seen = shell.each(lambda machine: _look(workspace, machine, owner), hosts.attachments(topology))
    found = [check for one in seen for check in one.checks]
    usable = [one.machine for one in seen if one.facts is not None and "ping" not in one.facts["missing"]]
    tunnel_rows, clock_rows = _probed(topology, seen)
    path_rows = [*_paths(topology, usable), *tunnel_rows]
    path_troubles = [row for row in path_rows if row.verdict is not Verdict.OK]
    return [*found, *(path_troubles or path_rows), *clock_rows, *_processors(topology, seen), *_bmcs(topology)]


def require(workspace: Workspace, *, overcommit: bool, deployed: Deployed | None = None) -> None:
    """Raises RefusedError with a line for each check that fails."""
    bad = [one for one in failed(checks(workspace, deployed)) if not (overcommit and one.yields_to_overcommit)]
    if bad:
        lines = (f"{workspace.stack}: {one.name}: {one.seen}; nothing was changed; {one.fix}" for one in bad)
        raise RefusedError("\n".join(lines))


def _look(workspace: Workspace, machine: Attachment, owner: objects.Owner) -> Seen:
    name, topology = f"host {machine.host}", workspace.topology
    programs = ["nft", "ping", probe.PYTHON]
    programs += ["fence_virtd"] if machine.groups else []
    programs += ["socat"] if machine.relays else []
    facts: dict[str, list[str]] = defaultdict(list)
    try:
        machine = attachment.resolved(machine)
        for line in attachment.run(machine, "inspect", PROGRAMS=" ".join(programs)).splitlines():
            key, _, value = line.partition("=")
            facts[key].append(value.strip())
    except shell.HostError as error:
        return Seen(machine, None, (Check(name, Verdict.FAIL, error.reason, _login_advice(machine, error)),))
    host = next((host for host in topology.stack.hosts if host.name == machine.host and machine.uri), None)
    found = list(judge(topology, machine, facts))
    if host and host.remote:
        found += _libvirt(workspace, host, facts, owner)
        found += _firewall(topology, host) if machine.groups else ()
    if host and hypervisors.expected_kind(workspace).needs_kvm and not facts["kvm"]:
        found.append(Check(name, Verdict.FAIL, "it has no /dev/kvm", "enable KVM, or set hypervisor.domain_type: qemu"))
    placed = [node.name for node in topology.on(host)] if host else []
    listed = ", ".join(placed if len(placed) < 7 else [*placed[:5], f"and {len(placed) - 5} more"]) or "no nodes"
    good = () if failed(found) else (Check(name, Verdict.OK, f"{machine.address}: {listed}"),)
    return Seen(machine, facts, (*good, *found))


def _login_advice(machine: Attachment, error: shell.HostError) -> str:
    if not isinstance(error, shell.UnreachableError):
        return "halab needs root there, or sudo without a password"
    ssh = shlex.join(["ssh", *login(machine.uri or machine.via)])
    if isinstance(error, shell.HostKeyError):
        return f"compare the key that `{ssh}` shows with the host's own, and accept it"
    return f"`{ssh}` must log in without a prompt"


def judge(topology: Topology, machine: Attachment, facts: Facts) -> Iterator[Check]:
    """The failures that a machine's facts show."""
    name = f"host {machine.host}"
    if missing := facts["missing"]:
        install = f"apt-get install {' '.join(_PACKAGES[program] for program in missing)}"
        yield Check(name, Verdict.FAIL, f"it lacks {', '.join(missing)}", f"run there: {install}")
    if machine.address not in facts["address"]:
        seen = f"it does not have the address {machine.address}, only {', '.join(facts['address'])}"
        yield Check(name, Verdict.FAIL, seen, "give each host an address of its own, without NAT between them")
    for port in () if facts["attached"] else (machine.port, machine.fence_port):
        if str(port) in facts["port"]:
            yield Check(name, Verdict.FAIL, f"UDP {port} is in use", "change networks.cloud, which determines the port")
    for route, device in (line.split() for line in facts["route"]):
        for network in topology.networks:
            if device != network.bridge and IPv4Network(route).overlaps(network.cidr):
                seen = f"its route to {route} ({device}) overlaps {network.cidr}"
                yield _no_room(machine.host, seen, f"choose another networks.{network.key}")


def _no_room(host: str, seen: str, fix: str) -> Check:
    return Check(f"room on {host}", Verdict.FAIL, seen, fix, yields_to_overcommit=True)


def _libvirt(workspace: Workspace, host: LabHost, facts: Facts, owner: objects.Owner) -> Iterator[Check]:
    """For a remote host, what the admission checks on this machine."""
    name, topology = f"host {host.name}", workspace.topology
    try:
        named = objects.named(topology, host.uri, owner)
    except ProviderError as error:
        seen = error.reason if isinstance(error, NoLibvirtError) else str(error)
        yield Check(name, Verdict.FAIL, seen, f"start libvirtd there; virsh -c {host.uri} version must work")
        return
    for item in named:
        if item.stranger and item.kind != "volume":
            yield Check(name, Verdict.FAIL, f"{item} exists there", "remove it, or give this stack another name")
    existing = {item.name for item in named if item.kind == "domain"}
    new = replace(topology, nodes=tuple(node for node in topology.on(host) if node.domain not in existing))
    kind = hypervisors.expected_kind(workspace)
    memory = kind.memory(new)
    disk = kind.writes(new) + budget.IMAGE * len({node.image for node in new.nodes})
    for need, free, unit in (
        (memory, int(facts["memory"][0]), "MiB of memory"),
        (disk >> 20, int(facts["disk"][0]) >> 20, "MiB of disk"),
    ):
        if need > free:
            seen = f"its new nodes need {need} {unit}, and {free} are free"
            yield _no_room(host.name, seen, "make room there, or overcommit")


def _firewall(topology: Topology, host: LabHost) -> Iterator[Check]:
    """A remote host's rules are tried on this machine."""

    def output(words: Sequence[str]) -> str:
        return shell.as_root(host.uri, f"{shlex.join(words)} </dev/null || :")

    found = firewall.check(sharing.traffic(topology, host), output)
    if found.verdict is not Verdict.OK:
        fix = f"run there: {found.fix}" if found.verdict is Verdict.FAIL else found.fix
        yield replace(found, name=f"firewall of {host.name}", fix=fix)


def _paths(topology: Topology, machines: Sequence[Attachment]) -> Iterator[Check]:
    size, names = hosts.path_mtu(topology), {machine.host for machine in machines}

    def measure(machine: Attachment) -> dict[tuple[str, str], int]:
        peers = {name: address for name, address in machine.peers.items() if name in names}
        return {(machine.host, name): n for name, n in attachment.largest_packets(machine, peers, size).items()}

    sizes = {pair: n for found in shell.each(measure, machines) for pair, n in found.items()}
    pairs = {(a, b): min(n, sizes[b, a]) for (a, b), n in sizes.items() if a < b}
    for (a, b), largest in pairs.items():
        name = f"path {a} to {b}"
        if not largest:
            yield Check(name, Verdict.FAIL, "a ping gets no answer", "check their addresses, and let ICMP echo pass")
        elif largest < size:
            seen = f"its MTU is {largest} bytes, and the tunnels need {size}"
            yield Check(name, Verdict.FAIL, seen, f"raise its MTU, or set hypervisor.mtu: {largest}")
    if pairs and min(pairs.values()) == size:
        seen = f"{size} bytes pass between {', '.join(sorted(names))}; the nodes' MTU is {topology.mtu}"
        yield Check("paths", Verdict.OK, f"{seen}; the tunnels use UDP {hosts.tunnel_port(topology)}")


def _probed(topology: Topology, seen: Sequence[Seen]) -> tuple[list[Check], list[Check]]:
    """The rows about the tunnels' port, and those about the clocks. `judge` fails a host that cannot take part."""
    facts = {
        host.machine.host: host.facts
        for host in seen
        if host.facts and probe.PYTHON not in host.facts["missing"] and host.machine.address in host.facts["address"]
    }
    try:
        with probe.started(host.machine for host in seen if host.machine.host in facts) as probes:
            offsets = {running.machine.host: clocks.measure(running.clock) for running in probes}
            return list(datagrams.checks(probes, facts)), clocks.checks(topology, offsets)
    except HalabError as error:
        fix = "make sure that root can run python3 there, then run ./halab doctor again"
        return [Check("tunnels and clocks", Verdict.FAIL, str(error), fix)], []


def _processors(topology: Topology, seen: Sequence[Seen]) -> Iterator[Check]:
    with_computes = {topology.placement[node.name] for node in topology.running(Service.COMPUTE)}
    facts = (one.facts for one in seen if one.facts and one.machine.host in with_computes)
    if len(models := {model for found in facts for model in found["processor"]}) > 1:
        fix = "a live migration between such computes may fail; a cold migration works"
        yield Check("hosts' processors", Verdict.WARN, f"they differ: {'; '.join(sorted(models))}", fix)


def _bmcs(topology: Topology) -> list[Check]:
    def ask(host: LabHost) -> Check:
        assert host.bmc is not None
        name = f"BMC of {host.name}"
        try:
            bmc.password(host.bmc)
        except ValueError as error:
            key = f"hypervisor.hosts.{host.name}.bmc.password_file"
            return Check(name, Verdict.FAIL, f"{key}: {host.bmc.password_file!r}: {error}", "correct the file")
        try:
            return Check(name, Verdict.OK, f"{host.bmc.address}: the power is {ipmi.power(host.bmc, 'status')}")
        except HalabError as error:
            fix = "check its address, user and password, and enable IPMI over LAN"
            return Check(name, Verdict.FAIL, f"{host.bmc.address}: {error}", fix)

    return shell.each(ask, (host for host in topology.stack.hosts if host.bmc))
