"""What the program takes from this host: images, keys, and the hypervisor where ./halab did not choose one.

Copies of released `__main__.py` files import `take`, `hypervisor`, `images`, `keys`, `REFUSALS` and `REPORTED`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from halab.components.images import Image, Tree
from halab.components.topology import Topology
from halab.components.variant import StackError
from halab.embedded.hypervisor.paths import HypervisorError, state_folder
from halab.errors import HalabError, RefusedError
from halab.project import ROOT
from halab.stack import account, pinned
from halab.stack.deployed import Deployed
from halab.stack.hypervisors import DOMAIN_TYPE, URI
from halab.stack.keys import Keys
from halab.stack.nodes import CONTAINERS
from halab.stack.workspace import Workspace, now

#: What ends the program with a line for the user, and the exit code for which Pulumi adds none of its own.
REFUSALS, REPORTED = (StackError, HalabError), 32


@dataclass(frozen=True, slots=True)
class Host:
    """`workspace`: of a stack that `pulumi up` changes without ./halab, None otherwise."""

    uri: str
    domain_type: str
    images: Mapping[str, Image | Tree]
    keys: Keys
    workspace: Workspace | None

    def built(self) -> None:
        """Note that all which the program asked for is there."""
        if self.workspace:
            self.workspace.note(built=now())
            account.note(self.workspace)


def take(topology: Topology, described: object, preview: bool) -> Host:
    """All that the program needs. `described`: what the topology follows from, wherever Pulumi has it from.

    Raises StackError, RefusedError or KeysError.
    """
    workspace = _workspace(topology)
    if os.environ.get(URI):  # ./halab has checked the stack, and started its hypervisor
        uri, domain_type = hypervisor(topology, preview)
        return Host(uri, domain_type, _images(workspace, domain_type, preview), keys(topology, preview), None)
    from halab.program import plain

    with _in_words(topology):
        update = plain.Update.plan(workspace, preview)
        if preview:
            update.check()
            update.announce()
        else:
            update.begin(described)
    own = keys(topology, preview)
    return Host(update.choice.uri, update.domain_type, update.images, own, None if preview else workspace)


@contextmanager
def _in_words(topology: Topology) -> Iterator[None]:
    """What this host refuses as a RefusedError."""
    try:
        yield
    except HypervisorError as error:
        raise RefusedError(f"{topology.stack.name}: {error}") from None
    except OSError as error:
        raise RefusedError(f"{topology.stack.name}: {error.filename}: {error.strerror}") from None


def hypervisor(topology: Topology, preview: bool) -> tuple[str, str]:
    """The libvirt URI and the domain type: those that ./halab chose, else those of VMs under the Pulumi CLI.

    Raises RefusedError where no libvirtd answers that pulumi-libvirt could use.
    """
    with _in_words(topology):
        asked = os.environ.get(DOMAIN_TYPE) or topology.stack.hypervisor.domain_type
        if not (uri := os.environ.get(URI)):
            from halab.program import placement

            if asked == CONTAINERS:
                raise placement.no_containers(topology.stack.name, "this copy of __main__.py makes VMs only")
            uri = placement.of_vms(_workspace(topology), preview).uri
        return uri, _probed(preview) if asked == "auto" else asked


def _workspace(topology: Topology) -> Workspace:
    return Workspace(ROOT, topology, state_folder())


def _probed(preview: bool) -> str:
    from halab.host.probe import virt_type

    # A probe boots a guest and keeps its answer: not for a look at a host that nothing was ever brought up on.
    if preview and not state_folder().exists():
        return "kvm" if os.access("/dev/kvm", os.R_OK | os.W_OK) else "qemu"
    return virt_type(state_folder()).domain_type


def images(topology: Topology, preview: bool) -> Mapping[str, Image | Tree]:
    """The images of the topology's VMs. A preview does without built ones; raises RefusedError otherwise."""
    return _images(_workspace(topology), os.environ.get(DOMAIN_TYPE, ""), preview)


def _images(workspace: Workspace, domain_type: str, preview: bool) -> Mapping[str, Image | Tree]:
    with _in_words(workspace.topology):
        found = pinned.select(workspace, Deployed.of(workspace), containers=domain_type == CONTAINERS, preview=preview)
        if not preview:
            pinned.record(workspace, found)
        return found


def keys(topology: Topology, preview: bool) -> Keys:
    """The stack's keys, made at the first up; a preview before that has some that nobody keeps.

    Raises KeysError, and RefusedError where this user may not have them.
    """
    stack = topology.stack.name
    with _in_words(topology):
        if preview:
            return Keys.load(stack) or Keys.ephemeral(stack)
        found = Keys.create(stack)
        found.write_files(topology)
        if found.secrets.cloud_id and (workspace := _workspace(topology)).record_file.exists():
            workspace.note(cloud_id=found.secrets.cloud_id)
        return found
