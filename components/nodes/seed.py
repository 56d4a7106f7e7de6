"""Writes the NoCloud seed that cloud-init reads at a node's first boot: user-data, meta-data and network-config. Pure.

A changed seed rebuilds its node, so it depends only on that node, its gateway and the stack's keys. The names of the
other nodes come later, with the first step.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache, reduce
from pathlib import Path
from typing import Any

import yaml

from halab.components.model.secrets import Secrets
from halab.components.model.topology import ETHERNET, Network, Node, Topology, digest
from halab.components.variant import Service

#: In this package where pip has installed it, beside it in a checkout.
_FOLDER = next(above / "cloud-init" for above in Path(__file__).resolve().parents if (above / "cloud-init").is_dir())


@dataclass(frozen=True, slots=True)
class Seed:
    """The three files of a NoCloud seed. `user_data` holds the node's SSH host key."""

    user_data: str
    meta_data: str
    network_config: str


def merge(base: Any, over: Any) -> Any:
    """Merge two YAML trees. Mappings are merged key by key, lists are joined, and otherwise `over` wins."""
    if isinstance(base, Mapping) and isinstance(over, Mapping):
        return {**base, **{key: merge(base[key], value) if key in base else value for key, value in over.items()}}
    if isinstance(base, list) and isinstance(over, list):
        return [*base, *over]
    return over


@cache
def _tree(name: str) -> Any:
    return yaml.safe_load((_FOLDER / f"{name}.yaml").read_text())


class _Dumper(yaml.CSafeDumper):
    """Writes a text of several lines as a block scalar, which is easier to read."""


_Dumper.add_representer(
    str,
    lambda dumper, text: dumper.represent_scalar("tag:yaml.org,2002:str", text, style="|" if "\n" in text else None),
)


def _dump(tree: Any) -> str:
    return str(yaml.dump(tree, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=200))


def _gateway(topology: Topology) -> Node | None:
    return next(iter(topology.running(Service.GATEWAY)), None)


def hosts(topology: Topology) -> str:
    """The text of /etc/hosts, which is the same on every node."""
    return f"127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n{names(topology)}"


def names(topology: Topology) -> str:
    """The lines of hosts(5) for all nodes and VIPs."""
    lines = [f"{node.ip} {node.name}.{topology.domain} {node.name}" for node in topology.nodes]
    lines += [f"{vip.ip} {vip.name}.{topology.domain}" for vip in topology.vips]
    return "\n".join(lines) + "\n"


def _resolver(topology: Topology, node: Node) -> str:
    """The node's resolv.conf(5). The name server is the gateway, which itself uses loopback."""
    gateway = _gateway(topology)
    if gateway is None:
        return f"search {topology.domain}\n"
    return f"search {topology.domain}\nnameserver {'127.0.0.1' if node == gateway else gateway.ip}\n"


def _interface(topology: Topology, node: Node, index: int, network: Network) -> dict[str, Any]:
    nic = node.nics[index]
    gateway = _gateway(topology)
    tree: dict[str, Any] = {
        "match": {"macaddress": nic.mac},
        "set-name": f"eth{index}",
        "addresses": [str(nic.address)],
    }
    if topology.mtu != ETHERNET:
        tree["mtu"] = topology.mtu
    if index == 0 and gateway is not None and node != gateway:
        # cloud-init's eni renderer knows no `to: default`.
        tree["routes"] = [{"to": "0.0.0.0/0", "via": str(gateway.ip)}]
    return {network.key: tree}


def _own(topology: Topology, node: Node, secrets: Secrets) -> dict[str, Any]:
    return {
        "hostname": node.name,
        "ssh_authorized_keys": [f"{secrets.ssh_public('client')} halab-{topology.stack.cloud}"],
        "ssh_keys": {
            "ed25519_private": secrets.ssh_private(node.name),
            "ed25519_public": f"{secrets.ssh_public(node.name)} {node.name}",
        },
        "write_files": [{"path": "/etc/resolv.conf", "content": _resolver(topology, node)}],
    }


def seed(topology: Topology, node: Node, secrets: Secrets) -> Seed:
    """The seed of one node.

    Its instance-id is a hash of the rest, so cloud-init takes a changed seed for a first boot.
    """
    motd = {"write_files": [{"path": "/etc/motd", "content": _tree("motd")[node.role] + "\n"}]}
    trees: Iterable[Any] = (_tree("base"), motd, _own(topology, node, secrets))
    user_data = "#cloud-config\n" + _dump(reduce(merge, trees))
    networks = {network.key: network for network in topology.networks}
    interfaces: dict[str, Any] = {}
    for index, nic in enumerate(node.nics):
        interfaces |= _interface(topology, node, index, networks[nic.network])
    network_config = _dump({"version": 2, "ethernets": interfaces})
    identity = digest(user_data, network_config).hex()[:16]
    return Seed(
        user_data, _dump({"instance-id": f"{node.name}-{identity}", "local-hostname": node.name}), network_config
    )
