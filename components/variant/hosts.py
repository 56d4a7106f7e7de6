"""`hypervisor.hosts`: the lab hosts of a stack, and the rule that reads them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from halab.components.variant.problems import Path, did_you_mean, is_secret
from halab.components.variant.values import Rule, Text, Whole, Wrong

SYSTEM = "qemu:///system"
#: Each has an address on the stack's bridges, below the VIPs.
MOST = 15
NAME = Text(re.compile(r"[a-z]([a-z0-9-]{0,13}[a-z0-9])?"), "a name of a-z, 0-9 and -, at most 15, like lab-1,")
OCTET = r"(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"
_UNICAST = rf"(?!(0|127|22[4-9]|2[3-5][0-9])\.){OCTET}(\.{OCTET}){{3}}"
_ADDRESS = Text(re.compile(_UNICAST), "an IPv4 address like 192.0.2.11")
_LOOPBACK = ("localhost", "127.0.0.1")
_URI = re.compile(
    r"qemu\+ssh://([A-Za-z0-9_][A-Za-z0-9_.-]*@)?(?!(localhost|127\.0\.0\.1)[:/])[A-Za-z0-9][A-Za-z0-9.-]*"
    r"(:[0-9]{1,4}|:[1-5][0-9]{4}|:6[0-4][0-9]{3})?/system(\?keyfile=/[A-Za-z0-9_./-]+)?"
)
Fault = tuple[Path, object, str]


@dataclass(frozen=True, slots=True)
class Bmc:
    """A host's IPMI controller."""

    address: str
    user: str
    password_file: str
    port: int = 623


@dataclass(frozen=True, slots=True)
class LabHost:
    """A lab host. Its tunnels end at `address`, and the stack's nodes may use `memory` MiB on it.

    A remote `hypervisor.uri` is treated as a lab host that has neither value.
    """

    name: str
    uri: str = SYSTEM
    address: str = ""
    memory: int = 0
    bmc: Bmc | None = None

    @property
    def remote(self) -> bool:
        return is_remote(self.uri)


@dataclass(frozen=True, slots=True)
class Fields:
    """The rule for a mapping: which keys it must and may have, and the rule for the value of each."""

    required: Mapping[str, Rule | Fields]
    optional: Mapping[str, Rule | Fields]

    def __str__(self) -> str:
        return f"a mapping of {', '.join((*self.required, *self.optional))}"

    def faults(self, path: Path, value: object) -> Iterator[Fault]:
        if not isinstance(value, Mapping):
            yield path, value, f"{self} is needed"
            return
        rules = {**self.required, **self.optional}
        unknown = [key for key in value if key not in rules]
        for key in unknown:
            hint = f"{did_you_mean(key, rules)}known here: {', '.join(rules)}"
            yield (*path, key), "***" if is_secret(key) else value[key], f"unknown key; {hint}"
        for key, rule in rules.items():
            if key in value:
                yield from faults_of(rule, (*path, key), value[key])
            elif key in self.required and not unknown:
                yield (*path, key), None, f"{rule} is needed"


def faults_of(rule: Rule | Fields, path: Path, value: object) -> Iterator[Fault]:
    if isinstance(rule, Fields):
        yield from rule.faults(path, value)
        return
    try:
        rule.read(value)
    except Wrong as wrong:
        yield from ((path, seen, text) for seen, text in wrong.faults)


_BMC = Fields(
    {
        "address": _ADDRESS,
        "user": Text(re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,15}"), "an IPMI user's name"),
        "password_file": Text(re.compile(r"~?/[^\x00-\x1f\x7f]{1,1000}"), "a path that begins with / or ~/"),
    },
    {"port": Whole(1, 65_535, "(UDP)")},
)
HOST = Fields(
    {"address": _ADDRESS, "memory": Whole(256, 16_777_216, "MiB")},
    {"uri": Text(_URI, "a URI like qemu+ssh://root@lab-2/system, or none for this machine,"), "bmc": _BMC},
)


def is_remote(uri: str) -> bool:
    return (urlsplit(uri).hostname or _LOOPBACK[0]) not in _LOOPBACK


@dataclass(frozen=True, slots=True)
class Hosts:
    """The rule of `hypervisor.hosts`. This machine comes first, and the other hosts in the order of their names."""

    def __str__(self) -> str:
        return "a mapping of names to hosts"

    def read(self, value: object) -> tuple[LabHost, ...]:
        if faults := list(self._faults(value)) or list(self._clashes(self.recall(value))):
            raise Wrong(*((seen, rule) for _, seen, rule in faults), below=[path for path, _, _ in faults])
        return self.recall(value)

    def recall(self, value: Any) -> tuple[LabHost, ...]:
        try:
            found = [
                LabHost(name, **{**given, "bmc": Bmc(**given["bmc"]) if "bmc" in given else None})
                for name, given in (value or {}).items()
            ]
        except AttributeError, TypeError:
            raise ValueError(value) from None
        return tuple(sorted(found, key=lambda host: (host.remote, host.name)))

    def _faults(self, value: object) -> Iterator[Fault]:
        if not isinstance(value, Mapping | None):
            yield (), value, f"{self} is needed, like {{lab-1: {{address: 192.0.2.11, memory: 65536}}}}"
        elif value and not 2 <= len(value) <= MOST:
            yield (), len(value), f"2 to {MOST} hosts are needed; hypervisor.uri names a single host"
        else:
            for name, given in (value or {}).items():
                yield from faults_of(NAME, (name,), name)
                yield from HOST.faults((name,), given)

    def _clashes(self, hosts: tuple[LabHost, ...]) -> Iterator[Fault]:
        if hosts and hosts[0].remote:
            yield (), len(hosts), "every host has a uri, but halab runs on one of them: remove that host's uri"
        seen: dict[tuple[str, object], str] = {}
        for host in hosts:
            unique: dict[str, object] = {"address": host.address, "uri": host.uri}
            unique |= {"bmc": f"{host.bmc.address}:{host.bmc.port}"} if host.bmc else {}
            for key, value in unique.items():
                if (other := seen.setdefault((key, value), host.name)) == host.name:
                    continue
                if value == SYSTEM:
                    yield (host.name, key), None, f"a URI is needed: only this machine has none, and that is {other}"
                else:
                    yield (host.name, key), value, f"host {other} has it too: each host needs its own"
