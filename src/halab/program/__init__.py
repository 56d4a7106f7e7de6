"""What the program needs from this host: images, keys and a hypervisor.

Copies of released `__main__.py` files import `take`, `hypervisor`, `images`, `keys`, `REFUSALS` and `REPORTED`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from halab.components import invocation, sdk
from halab.components.cloud import REPORTED as REPORTED
from halab.components.cloud import Host
from halab.components.images import Image, Tree
from halab.components.lab import Stored
from halab.components.topology import Topology
from halab.components.variant import StackError
from halab.embedded.hypervisor.paths import HypervisorError, state_folder
from halab.errors import HalabError, RefusedError
from halab.project import ROOT
from halab.stack import nodes, pinned
from halab.stack.deployed import Deployed
from halab.stack.hypervisors import DOMAIN_TYPE, URI
from halab.stack.keys import Keys
from halab.stack.nodes import CONTAINERS
from halab.stack.own import packages, typed
from halab.stack.workspace import Workspace

#: The errors that end the program without a traceback.
REFUSALS = (StackError, HalabError)


def prepare(topology: Topology, description: object, preview: bool, *, component: bool = True) -> Host:
    """`description` is the topology's source, as under `halab:stack`. Raises one of REFUSALS.

    `component` is false for a program from before `halab.pulumi.Cloud`, which cannot wait for a verification.
    """
    topology, description = typed.restored(topology, description, _workspace(topology).file)
    workspace = _workspace(topology).with_contents(Path.cwd())
    stored = Stored(workspace.state, workspace.description, description)
    if os.environ.get(URI):  # ./halab has checked the stack and started its hypervisor
        if invocation.prefix(workspace.stack):
            raise RefusedError(f"{workspace.stack}: halab up builds only the cloud named like its stack; use pulumi up")
        uri, domain_type = _hypervisor(topology, preview)
        found, timed = _images(workspace, domain_type, preview), workspace.timed(domain_type).topology
        return Host(uri, domain_type, found, keys(topology, preview), stored, timed)
    from halab.program import plain

    with _as_refusal(topology):
        update = plain.Update.plan(workspace, preview, add_plugins=component)
        update.announce()
        if preview:
            update.preview()
        else:
            update = update.with_images()
        built = (lambda: None) if preview else update.begin(description, verify=component)
    timed = update.workspace.topology
    return Host(update.choice.uri, update.domain_type, update.images, keys(topology, preview), stored, timed, built)


@contextmanager
def default_cloud(name: str, changes: object, source: str, preview: bool) -> Iterator[object]:
    """The description for a stack that has none. An update saves it after the block, which admits the cloud."""
    from halab.program import unconfigured

    description = unconfigured.describe(name, changes, source)
    yield description
    if not preview:
        unconfigured.save(name, description)


def take(topology: Topology, described: object, preview: bool) -> Host:
    """`prepare` as the program of halab 0.2.0 expects it."""
    sdk.speed_up()
    host = prepare(topology, described, preview, component=False)
    _retime(topology, host.topology)
    return host


def _retime(topology: Topology, timed: Topology) -> None:
    """Released programs plan from their own topology, so it must get the cloud's timers and vCPUs in place."""
    attributes = dict(vars(timed))
    vars(topology).clear()
    vars(topology).update(attributes)


@contextmanager
def _as_refusal(topology: Topology) -> Iterator[None]:
    try:
        yield
    except HypervisorError as error:
        raise RefusedError(f"{topology.stack.name}: {error}") from None
    except OSError as error:
        raise RefusedError(f"{topology.stack.name}: {error.filename}: {error.strerror}") from None


def hypervisor(topology: Topology, preview: bool) -> tuple[str, str]:
    """The libvirt URI and the domain type that ./halab chose, else those for VMs. Raises RefusedError."""
    uri, domain_type = _hypervisor(topology, preview)
    _retime(topology, _workspace(topology).with_contents(Path.cwd()).timed(domain_type).topology)
    return uri, domain_type


def _hypervisor(topology: Topology, preview: bool) -> tuple[str, str]:
    with _as_refusal(topology):
        domain_type = os.environ.get(DOMAIN_TYPE) or topology.stack.hypervisor.domain_type
        if not (uri := os.environ.get(URI)):
            from halab.program import placement

            if domain_type == CONTAINERS:
                raise placement.no_containers(topology.stack.name, "this copy of __main__.py creates only VMs")
            uri = placement.for_vms(_workspace(topology), preview).uri
        if domain_type == "auto":
            domain_type = nodes.choose(_workspace(topology), containers=False, boot=not preview).domain_type
        return uri, domain_type


def _workspace(topology: Topology) -> Workspace:
    return Workspace(ROOT, topology, state_folder())


def images(topology: Topology, preview: bool) -> Mapping[str, Image | Tree]:
    """The nodes' images. Raises RefusedError if an image is not built, except in a preview."""
    return _images(_workspace(topology), os.environ.get(DOMAIN_TYPE, ""), preview)


def _images(workspace: Workspace, domain_type: str, preview: bool) -> Mapping[str, Image | Tree]:
    with _as_refusal(workspace.topology):
        found = pinned.select(workspace, Deployed.of(workspace), containers=domain_type == CONTAINERS, preview=preview)
        if not preview:
            packages.download(workspace.topology, found, invocation.info)
            pinned.record(workspace, found)
        return found


def keys(topology: Topology, preview: bool) -> Keys:
    """The cloud's keys, created by the first up. A preview before that gets throwaway keys. Raises HalabError."""
    stack = topology.stack.name
    with _as_refusal(topology):
        if preview:
            return Keys.load(stack) or Keys.ephemeral(stack)
        found = Keys.create(stack)
        found.write_files(topology)
        if found.secrets.cloud_id and (workspace := _workspace(topology)).record_file.exists():
            workspace.note(cloud_id=found.secrets.cloud_id)
        return found
