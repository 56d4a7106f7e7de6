"""What the program needs from this host: images, keys and a hypervisor.

Copies of released `__main__.py` files import `take`, `hypervisor`, `images`, `keys`, `REFUSALS` and `REPORTED`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from halab import debug
from halab.backend import selection
from halab.backend.hypervisor.paths import HypervisorError, state_folder
from halab.backend.images import ImageFormat
from halab.backend.kinds import NodeKind
from halab.components.cloud import REPORTED as REPORTED
from halab.components.cloud import Host
from halab.components.lab import Stored
from halab.components.model.images import Image, Tree
from halab.components.model.topology import Topology
from halab.components.runtime import invocation
from halab.components.turns import Turns
from halab.components.variant import StackError
from halab.engines import DOMAIN_TYPE_VARIABLE, TURNS_VARIABLE, URI_VARIABLE
from halab.engines.interface import NEWS
from halab.errors import HalabError, RefusedError
from halab.overlay import packages, typed
from halab.program import caller
from halab.project import ROOT
from halab.stack import hypervisors, pinned
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

#: The errors that end the program without a traceback.
REFUSALS = (StackError, HalabError)


def prepare(topology: Topology, description: object, preview: bool, *, component: bool = True) -> Host:
    """`description` is the topology's source, as under `halab:stack`. Raises one of REFUSALS.

    `component` is false for a program from before `halab.pulumi.Cloud`, which cannot wait for a verification.
    """
    debug.join_parent()
    topology, description = typed.restored(topology, description, _workspace(topology).file)
    is_plain_update = not preview and not os.environ.get(URI_VARIABLE) and caller.updates()
    workspace = _workspace(topology).with_contents(Path.cwd(), invocation.info if is_plain_update else None)
    stored = Stored(workspace.state, workspace.description, description)
    if os.environ.get(URI_VARIABLE):  # ./halab has checked the stack and started its hypervisor
        if invocation.prefix(workspace.stack):
            raise RefusedError(f"{workspace.stack}: halab up builds only the cloud named like its stack; use pulumi up")
        uri, kind = _hypervisor(topology, preview)
        workspace = workspace.timed(kind)
        selected = _images(workspace, kind.images, preview)
        turns = _turns(workspace, os.environ.get(TURNS_VARIABLE, "").split(), component=component)
        return Host(uri, kind.value, selected, keys(topology, preview), stored, workspace.topology, turns=turns)
    from halab.program import plain

    with _as_refusal(topology):
        update = plain.Update.plan(workspace, preview, add_plugins=component)
        update.announce()
        if preview:
            update.preview()
            begun = plain.Begun()
        else:
            update = update.with_images()
            begun = update.begin(description, verify=component)
    backend = update.backend
    turns = _turns(update.workspace, begun.turns, component=component)
    cloud_keys = keys(topology, preview)
    return Host(
        backend.uri, backend.kind.value, update.images, cloud_keys, stored, backend.topology, begun.built, turns
    )


def _turns(workspace: Workspace, nodes: Sequence[str], *, component: bool) -> Turns | None:
    """Raises RefusedError for a program that would rebuild all of the nodes at once."""
    if not nodes:
        return None
    if not component:
        command = f"./halab replace {' '.join(nodes)} --stack {workspace.stack}"
        raise RefusedError(
            f"{workspace.stack}: this copy of __main__.py cannot rebuild computes in turn; run {command}"
        )
    from halab.departure import departure

    say = invocation.from_any_thread(lambda line: invocation.info(NEWS + line))
    return Turns(tuple(nodes), lambda node: departure.hand_over(workspace, nodes, node, say))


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
    _turns(_workspace(topology), os.environ.get(TURNS_VARIABLE, "").split(), component=False)
    uri, kind = _hypervisor(topology, preview)
    _retime(topology, _workspace(topology).with_contents(Path.cwd()).timed(kind).topology)
    return uri, kind.value


def _hypervisor(topology: Topology, preview: bool) -> tuple[str, NodeKind]:
    workspace = _workspace(topology)
    with _as_refusal(topology):
        kind = _forced_kind() or NodeKind.named_by(topology.stack)
        uri = os.environ.get(URI_VARIABLE)
        if not uri:
            from halab.program import placement

            if kind and not kind.has_pulumi_provider:
                raise placement.no_containers(topology.stack.name, "this copy of __main__.py creates only VMs")
            uri = placement.for_vms(workspace, preview).uri
        if kind is None:
            situation = hypervisors.Situation(workspace)
            kind, _ = selection.choose_kind(situation, own_providers=False, boot_probe=not preview)
        return uri, kind


def _forced_kind() -> NodeKind | None:
    """The kind of node that ./halab or the user has put into the environment."""
    domain_type = os.environ.get(DOMAIN_TYPE_VARIABLE) or "auto"
    return None if domain_type == "auto" else NodeKind(domain_type)


def _workspace(topology: Topology) -> Workspace:
    return Workspace(ROOT, topology, state_folder())


def images(topology: Topology, preview: bool) -> Mapping[str, Image | Tree]:
    """The nodes' images. Raises RefusedError if an image is not built, except in a preview."""
    workspace = _workspace(topology)
    forced = _forced_kind()
    return _images(workspace, forced.images if forced else hypervisors.expected_kind(workspace).disks, preview)


def _images(workspace: Workspace, image_format: ImageFormat, preview: bool) -> Mapping[str, Image | Tree]:
    with _as_refusal(workspace.topology):
        found = pinned.select(workspace.topology, workspace.paths, workspace.resources(), image_format, preview=preview)
        if not preview:
            packages.download(workspace.topology, found, invocation.info)
            pinned.record(workspace.paths, found)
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
