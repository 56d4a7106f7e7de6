"""What the program takes from this host: images, keys, and the hypervisor where ./halab did not choose one."""

from __future__ import annotations

import atexit
import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from components.images import Image, ImageFile, Tree
from components.topology import Topology
from components.variant import StackError, load, stack_file
from halab.embedded.hypervisor.paths import HypervisorError, state_folder
from halab.errors import HalabError, RefusedError
from halab.image import cache, spec
from halab.project import ROOT
from halab.stack.hypervisors import DOMAIN_TYPE, URI
from halab.stack.keys import Keys
from halab.stack.record import refuse_newer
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


def take(topology: Topology, described: object, preview: bool) -> Host:
    """All that the program needs. Without ./halab the stack is noted as its up would, and nobody else changes it until
    this process ends. `described`: what the topology follows from, wherever Pulumi has it from.

    Raises StackError, RefusedError or KeysError.
    """
    if not os.environ.get(URI):
        _read_whole(topology.stack.name)
    uri, domain_type = hypervisor(topology, preview)
    if not os.environ.get(URI) and not preview:
        _require_host(topology, uri)
    built = trees(topology, preview) if domain_type == "lxc" else images(topology, preview)
    own = keys(topology, preview)
    if preview or os.environ.get(URI):
        return Host(uri, domain_type, built, own, None)
    from halab.admission import admission
    from halab.embedded.engine.errors import LockedError

    workspace, until_the_end = _workspace(topology), ExitStack()
    refuse_newer(workspace.state, workspace.stack)
    try:
        with _in_words(topology):
            until_the_end.enter_context(admission.by_hand(workspace, described, uri))
    except LockedError as error:
        raise RefusedError(f"{topology.stack.name}: {error}") from None
    atexit.register(until_the_end.close)
    return Host(uri, domain_type, built, own, workspace)


def _require_host(topology: Topology, uri: str) -> None:
    """Raises RefusedError for what would fail only once the VMs are there."""
    from halab.admission import sharing

    sharing.require(_workspace(topology), uri, "cli")
    if (agent := os.environ.get("SSH_AUTH_SOCK")) and not os.path.exists(agent):
        raise RefusedError(f"SSH_AUTH_SOCK: {agent!r}: no agent is there, and Pulumi's steps would ask it: unset it")


def _read_whole(stack: str) -> None:
    """Pulumi hands over the stack's description alone: what stands beside it in the file, and is read by nobody, is
    found only there. Raises StackError."""
    if stack_file(ROOT, stack).exists():
        load(ROOT, stack)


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
    """The libvirt URI and the domain type: those ./halab chose, else what it would choose for the stack.

    Raises RefusedError where no libvirtd answers that Pulumi's own CLI could use.
    """
    with _in_words(topology):
        asked = os.environ.get(DOMAIN_TYPE) or topology.stack.hypervisor.domain_type
        if asked == "lxc" and not os.environ.get(URI):
            name = topology.stack.name
            raise RefusedError(
                f"{name}: hypervisor.domain_type: lxc: Pulumi's libvirt plugin makes no containers: "
                f"./halab up --engine embedded --stack {name}"
            )
        uri = os.environ.get(URI) or _chosen(_workspace(topology), preview)
        return uri, _probed(preview) if asked == "auto" else asked


def _chosen(workspace: Workspace, preview: bool) -> str:
    """Only ./halab starts the embedded hypervisor and enters its network; a look at it from outside is possible."""
    from halab.stack import hypervisors
    from halab.stack.claims import on_this_host

    stack = workspace.stack
    try:
        found = hypervisors.choose(workspace, containers=False)
    except RefusedError:  # the embedded one, for who is not root
        found = None
    if found and not found.embedded:
        if not on_this_host(found.uri) or shutil.which("virsh") is None or hypervisors.answers(found.uri):
            return found.uri
        raise RefusedError(f"{stack}: no libvirtd answers on {found.uri}: virsh -c {found.uri} version says why")
    if found and preview and hypervisors.answers(found.uri):
        return found.uri
    if workspace.record() or workspace.topology.stack.hypervisor.uri != "auto":
        raise RefusedError(f"{stack}: only halab enters the embedded hypervisor: ./halab up --stack {stack}")
    raise RefusedError(
        f"{stack}: no libvirtd answers on {hypervisors.SYSTEM}: "
        f"start it with ./halab up --stack {stack}, or install libvirtd"
    )


def _workspace(topology: Topology) -> Workspace:
    return Workspace(ROOT, topology, state_folder())


def _probed(preview: bool) -> str:
    from halab.host.probe import virt_type

    # A probe boots a guest and keeps its answer: not for a look at a host that nothing was ever brought up on.
    if preview and not state_folder().exists():
        return "kvm" if os.access("/dev/kvm", os.R_OK | os.W_OK) else "qemu"
    return virt_type(state_folder()).domain_type


def images(topology: Topology, preview: bool) -> dict[str, Image]:
    """The built images of the topology's nodes. A preview does without them; raises RefusedError otherwise."""
    return {name: _image(name, preview) for name in sorted({node.image for node in topology.nodes})}


def trees(topology: Topology, preview: bool) -> dict[str, Tree]:
    """The same for containers."""
    return {name: _tree(name, preview) for name in sorted({node.image for node in topology.nodes})}


def _tree(name: str, preview: bool) -> Tree:
    layer = spec.root(name)
    folder = cache.built(layer)
    if folder is None and not preview:
        raise RefusedError(f"image {name}: not built for these package lists: run ./halab image build")
    return Tree((folder or cache.layer_directory(layer)) / "root")


def _image(name: str, preview: bool) -> Image:
    folder = cache.image_directory(name)
    manifest = cache.read_manifest(folder)
    if manifest is None or cache.damage(folder) is not None:
        if not preview:
            raise RefusedError(f"image {name}: not built for these package lists: run ./halab image build")
        pending = f"{spec.image_key(name)}-not-built"
        files = {file: ImageFile(folder / file, f"{pending}-{file}") for file in cache.FILES}
    else:
        files = {file: ImageFile(folder / file, manifest.files[file].sha256) for file in cache.FILES}
    return Image(files["root.qcow2"], files["vmlinux"], files["initrd"])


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
        return found
