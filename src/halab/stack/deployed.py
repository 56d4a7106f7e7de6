"""What a stack's Pulumi state says is deployed. Secrets in the state stay encrypted and are not needed."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from halab import children
from halab.errors import RefusedError
from halab.labels import name_of
from halab.stack.record import is_first_provider, resources_in
from halab.stack.workspace import Workspace

DOMAIN, NETWORK, POOL, VOLUME = (
    f"libvirt:index/{kind}" for kind in ("domain:Domain", "network:Network", "pool:Pool", "volume:Volume")
)


@dataclass(frozen=True, slots=True)
class Deployed:
    """`resources` are in the format of a checkpoint."""

    resources: Sequence[Mapping[str, Any]] = ()

    @classmethod
    def of(cls, workspace: Workspace) -> Deployed:
        """From halab's own backend. A missing or damaged state has no resources."""
        return cls(resources_in(workspace.checkpoint) or ())

    @classmethod
    def exported(cls, cli: str, stack: str) -> Deployed:
        """From the backend that the Pulumi CLI uses, whichever that is. Raises RefusedError."""
        command = [cli, "stack", "export", "--stack", stack, "--non-interactive"]
        done = children.ask(command, env=children.environment(PULUMI_SKIP_UPDATE_CHECK="true"))
        try:
            return cls((json.loads(done.stdout)["deployment"] or {}).get("resources") or ())
        except (ValueError, KeyError, TypeError, AttributeError):
            said = (done.stderr.strip() or "no output").splitlines()[-1]
            raise RefusedError(
                f"{stack}: cannot tell what this update would rebuild, because `pulumi stack export` failed: {said}"
            ) from None

    def _named(self, type_: str, suffix: str = "") -> dict[str, Mapping[str, Any]]:
        found = ((name_of(item.get("urn", "")), item) for item in self.resources if item.get("type") == type_)
        return {name.removesuffix(suffix): item for name, item in found if name.endswith(suffix)}

    @property
    def uri(self) -> str:
        """The libvirt that the cloud is on; empty if nothing is deployed there."""
        providers = filter(is_first_provider, self.resources) if self.ids(POOL) else ()
        return next((str(properties(provider).get("uri", "")) for provider in providers), "")

    def at(self, uri: str) -> Deployed:
        """The resources at one libvirt of several."""
        providers = tuple(f"{item['urn']}::" for item in self.resources if properties(item).get("uri") == uri)
        return Deployed([item for item in self.resources if str(item.get("provider", "")).startswith(providers)])

    @property
    def domains(self) -> dict[str, Mapping[str, Any]]:
        """By node."""
        return self._named(DOMAIN, "-domain")

    @property
    def domain_type(self) -> str:
        """What the nodes are: kvm, lxc or qemu. Empty without nodes."""
        return next((str(properties(domain).get("type", "")) for domain in self.domains.values()), "")

    @property
    def disks(self) -> dict[str, Mapping[str, Any]]:
        """The volume that each node writes to."""
        return self._named(VOLUME, "-root")

    @property
    def epochs(self) -> dict[str, str]:
        """For each node, the epoch of the definition that it was built from (components/definition.py)."""
        return {node: str(disk.get("replacementTrigger", "")) for node, disk in self.disks.items()}

    @property
    def steps(self) -> frozenset[str]:
        return frozenset(self._named("command:remote:Command"))

    @property
    def volumes(self) -> frozenset[str]:
        """Their names in libvirt."""
        return frozenset(str(properties(volume).get("name")) for volume in self._named(VOLUME).values())

    def ids(self, type_: str) -> frozenset[str]:
        return frozenset(str(item["id"]) for item in self._named(type_).values() if item.get("id"))


def properties(resource: Mapping[str, Any]) -> dict[str, Any]:
    """A resource's inputs, and its outputs where a refresh has dropped an input."""
    return {**(resource.get("outputs") or {}), **(resource.get("inputs") or {})}
