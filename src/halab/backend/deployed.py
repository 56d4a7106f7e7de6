"""The resources that a cloud's Pulumi state lists. Secrets in the state stay encrypted, and are not needed here."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from halab import children
from halab.errors import RefusedError
from halab.labels import name_of

DOMAIN = "libvirt:index/domain:Domain"
NETWORK = "libvirt:index/network:Network"
POOL = "libvirt:index/pool:Pool"
VOLUME = "libvirt:index/volume:Volume"
_PROVIDER = "pulumi:providers:libvirt"
_STEP = "command:remote:Command"
_LOCAL = "command:local:Command"

#: An entry of `resources` in a Pulumi checkpoint.
Resource = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Deployed:
    resources: Sequence[Resource] = ()

    @classmethod
    def exported(cls, cli: str, stack: str) -> Deployed:
        """Asks the Pulumi CLI, which can read the state in any of its backends. Raises RefusedError."""
        command = [cli, "stack", "export", "--stack", stack, "--non-interactive"]
        reply = children.ask(command, env=children.environment(PULUMI_SKIP_UPDATE_CHECK="true"))
        try:
            deployment = json.loads(reply.stdout)["deployment"] or {}
            return cls(deployment.get("resources") or ())
        except ValueError, KeyError, TypeError, AttributeError:
            reason = (reply.stderr.strip() or "no output").splitlines()[-1]
            raise RefusedError(
                f"{stack}: cannot tell what this update would rebuild, because `pulumi stack export` failed: {reason}"
            ) from None

    @property
    def uri(self) -> str:
        """The libvirt that the cloud is on; "" if nothing is deployed there."""
        provider = next(filter(is_first_provider, self.resources), None)
        if provider is None or not self.ids(POOL):
            return ""
        return str(properties(provider).get("uri", ""))

    def at(self, uri: str) -> Deployed:
        """Only the resources at this libvirt, for a cloud that has several."""
        providers = tuple(f"{item['urn']}::" for item in self.resources if properties(item).get("uri") == uri)
        return Deployed([item for item in self.resources if str(item.get("provider", "")).startswith(providers)])

    @property
    def domains(self) -> dict[str, Resource]:
        """The domain of each node."""
        return self._by_name(DOMAIN, "-domain")

    @property
    def domain_type(self) -> str:
        """The nodes' domain type: kvm, lxc or qemu; "" without nodes."""
        return next((str(properties(domain).get("type", "")) for domain in self.domains.values()), "")

    @property
    def disks(self) -> dict[str, Resource]:
        """The volume that each node writes to."""
        return self._by_name(VOLUME, "-root")

    @property
    def epochs(self) -> dict[str, str]:
        """For each node, the digest of the definition that it was built from (components/nodes/definition.py)."""
        return {node: str(disk.get("replacementTrigger", "")) for node, disk in self.disks.items()}

    @property
    def steps(self) -> frozenset[str]:
        """The names of the steps that have run on the nodes."""
        return frozenset(self._by_name(_STEP))

    @property
    def upgrade_steps(self) -> dict[str, str]:
        """The script of each step of an upgrade that has ended, by the step's name."""
        commands = {name: properties(resource) for name, resource in self._by_name(_LOCAL).items()}
        return {name: str(command.get("stdin")) for name, command in commands.items() if name.startswith("upgrade-")}

    @property
    def volumes(self) -> frozenset[str]:
        """The names that all volumes have in libvirt."""
        return frozenset(str(properties(volume).get("name")) for volume in self._by_name(VOLUME).values())

    def ids(self, resource_type: str) -> frozenset[str]:
        return frozenset(str(item["id"]) for item in self._by_name(resource_type).values() if item.get("id"))

    def _by_name(self, resource_type: str, suffix: str = "") -> dict[str, Resource]:
        """The resources of a type whose names end in the suffix, by their names without it."""
        resources = {}
        for resource in self.resources:
            name = name_of(resource.get("urn", "")) if resource.get("type") == resource_type else None
            if name is not None and name.endswith(suffix):
                resources[name.removesuffix(suffix)] = resource
        return resources


def properties(resource: Resource) -> dict[str, Any]:
    """A resource's inputs, completed by its outputs, because a refresh drops some inputs."""
    return {**(resource.get("outputs") or {}), **(resource.get("inputs") or {})}


def is_first_provider(resource: Resource) -> bool:
    """Whether this is the cloud's first libvirt provider. Those of further lab hosts are named HOST.libvirt."""
    return resource.get("type") == _PROVIDER and not str(resource.get("urn")).endswith(".libvirt")
