"""Whether a stack may come up on this host beside what is there: names, networks, memory, disk."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

import yaml

from halab.admission import moves, routes, tags
from halab.admission.known import Known, known
from halab.admission.machines import Running, running
from halab.components.topology import Topology
from halab.components.variant import CONFIG_KEY
from halab.embedded.engine.lock import Lock, held_above
from halab.embedded.hypervisor.paths import INSIDE_POOL
from halab.errors import RefusedError
from halab.host import budget, capacity
from halab.host.budget import Use
from halab.host.capacity import occupied
from halab.image import cache
from halab.provider import ProviderError
from halab.stack import claims, egress, host_link, nodes, objects, pinned
from halab.stack.claims import EMBEDDED, Claim, Taken
from halab.stack.deployed import Deployed
from halab.stack.destroyed import is_destroyed
from halab.stack.objects import Owner
from halab.stack.workspace import Workspace, now, write_text


@dataclass(frozen=True, slots=True)
class Obstacles:
    """A line each. `clashes` with names and networks in use; `shortages` of memory and disk.

    `strangers`: those of the clashes that stand in the place of an object of the stack, also of one that is up.
    """

    clashes: tuple[str, ...] = ()
    shortages: tuple[str, ...] = ()
    strangers: frozenset[str] = frozenset()


def look(workspace: Workspace, at: str, emulated: bool, deployed: Deployed | None = None) -> Obstacles:
    """What stands against the stack's coming up at `at` ("embedded" or a libvirt URI), from this host's own network.

    `deployed`: the state of a plain `pulumi up`. Nothing is changed.
    Raises ProviderError where the libvirt at the URI does not answer.
    """
    processes = running()
    stacks = known(workspace.project, processes, workspace.state)
    others = [one for one in stacks if (one.state, one.name) != (workspace.state, workspace.stack)]
    mine = next((one for one in stacks if one not in others), None)
    shortages: list[str] = []
    if (at == EMBEDDED or claims.on_this_host(at)) and not (mine and _was_let_in(workspace.topology, mine)):
        elsewhere = [one for one in processes if mine is None or one not in mine.machines]
        shortages = [*_memory(workspace, others, elsewhere, emulated), *_disk(workspace, at, others)]
    bearing = [] if at == EMBEDDED else objects.named(workspace.topology, at, Owner.of(workspace, deployed))
    if any(one.stranger == objects.NAMESAKE for one in bearing):
        taken = (
            f"a cloud of this name exists on {at}, and {workspace.state} has neither its keys nor its state: if it is "
            "another user's, take another name (./halab new NAME); if it is yours, set HALAB_STATE as it was"
        )
        return Obstacles((taken,), tuple(shortages), frozenset({taken}))
    if at == EMBEDDED:
        overlaps = tuple(_link_clashes(workspace))
        return Obstacles(overlaps, tuple(shortages), frozenset(overlaps))
    strangers = {_strange(one, at): one.kind for one in bearing if one.stranger}
    clashes = (*strangers, *_clashes(workspace, at, others, bearing, _made(workspace, deployed)))
    # what is in the stack's pool takes no place of a volume of its own
    in_place = frozenset(line for line, kind in strangers.items() if kind != "volume")
    return Obstacles(clashes, tuple(shortages), in_place)


def _made(workspace: Workspace, deployed: Deployed | None) -> bool:
    return workspace.made if deployed is None else bool(deployed.uri)


def emulates(workspace: Workspace) -> bool:
    """Whether its VMs will be emulated, as far as is known: no probe guest is booted for it."""
    return nodes.expected(workspace) == nodes.EMULATED


def refuse(
    workspace: Workspace,
    at: str,
    emulated: bool,
    *,
    overcommit: bool,
    deployed: Deployed | None = None,
    override: str = "add --overcommit",
) -> list[str]:
    """Raises RefusedError for what stands against it; what is let pass is returned, a line each.

    Let pass are shortages and the host's routes with `overcommit`, and of a stack whose networks are there already all
    clashes but with strangers. `deployed`: the state of a plain `pulumi up`.
    """
    moves.require(workspace)
    egress.require(workspace, at)
    try:
        found = look(workspace, at, emulated, deployed)
    except ProviderError as error:
        raise RefusedError(f"{workspace.stack}: {error}; nothing was created") from error
    made = _made(workspace, deployed)
    hard = [line for line in found.clashes if not made or line in found.strangers]
    hard = [line for line in hard if not (overcommit and routes.ROUTE in line)]
    fatal = [f"{line}; nothing was created{_instead(workspace, at, line, override)}" for line in hard]
    if not overcommit:
        room = f"make room (./halab list, ./halab prune) or {override}"
        fatal += [f"{line}; nothing was created; {room}" for line in found.shortages]
    if fatal:
        raise RefusedError("\n".join(f"{workspace.stack}: {line}" for line in fatal))
    return [*found.clashes, *found.shortages]


@contextmanager
def admitted(
    workspace: Workspace,
    at: str,
    engine: str,
    emulated: bool,
    *,
    overcommit: bool,
    first: Callable[[], None] = lambda: None,
) -> Iterator[None]:
    """Within it the stack counts as one that comes up: its record says so, and no other up of it starts.

    Two stacks that come up at once look one after the other, the second with what the first will take in view.
    `first`: what is done once it is let in, before anything is noted.
    Raises RefusedError as `refuse` does, LockedError when another up of the stack runs.
    """
    with ExitStack() as until_the_end:
        with _one_at_a_time(workspace.up_lock.parent):
            refuse(workspace, at, emulated, overcommit=overcommit)
            anew = is_destroyed(workspace)
            until_the_end.enter_context(locked(workspace))
            first()
            before = workspace.description.read_text() if workspace.description.exists() else ""
            _note(workspace, at, engine, anew=anew)
            tags.write(workspace)
        try:
            yield
        except RefusedError:
            # Nothing was changed: what is up is still what it was.
            if before:
                write_text(workspace.description, before)
            raise


@contextmanager
def by_hand(
    workspace: Workspace, described: object, at: str, check: Callable[[], object], backend: Path | None = None
) -> Iterator[None]:
    """The same for a plain `pulumi up`. `described`: what stands under `halab:stack`, wherever Pulumi has it from.

    `check` raises for what stands against the update, before anything is noted. `backend`: Pulumi's file backend.
    """
    with ExitStack() as until_the_end:
        with _one_at_a_time(workspace.up_lock.parent):
            check()
            anew = is_destroyed(workspace)
            until_the_end.enter_context(locked(workspace))
            workspace.note_backend(backend)
            _note(workspace, at, "cli", anew=anew)
            workspace.mark_touched()
            workspace.describe(yaml.safe_dump({"config": {CONFIG_KEY: described}}, sort_keys=False))
        if workspace.checkpoint.exists():  # else Pulumi has the state elsewhere, and the tags too
            tags.write(workspace)
        workspace.note(built="", verified="")
        yield


@contextmanager
def locked(workspace: Workspace) -> Iterator[None]:
    """No other command changes the stack. Raises LockedError while one does, or a fault that this one is no part of."""
    with Lock(workspace.up_lock):
        if not held_above(workspace.fault_lock):
            with Lock(workspace.fault_lock):
                pass
        yield


@contextmanager
def under_fault(workspace: Workspace) -> Iterator[None]:
    """Nothing changes the stack but this process and its children. Raises LockedError while anything else does."""
    with nullcontext() if held_above(workspace.fault_lock) else Lock(workspace.fault_lock):
        with Lock(workspace.up_lock):
            pass
        workspace.mark_touched()
        yield


def _note(workspace: Workspace, at: str, engine: str, *, anew: bool) -> None:
    """`anew`: what is noted is of a cloud that is gone."""
    if anew:
        workspace.record_file.unlink(missing_ok=True)
    record = workspace.record()
    first = record is None or not record.since
    begun = {"owner": capacity.user(), "since": now()} if first else {}
    workspace.note(hypervisor=at, engine=engine, **begun)
    if first and not workspace.made:
        workspace.mark_untouched()
    if workspace.text or workspace.file.exists():
        workspace.describe()


@contextmanager
def _one_at_a_time(folder: Path) -> Iterator[None]:
    folder.mkdir(parents=True, exist_ok=True)
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)


def _strange(one: objects.Object, at: str) -> str:
    return f"{one.kind} {one.name}: exists on {at} and is not this stack's ({one.stranger}): rename or remove it"


def _clashes(
    workspace: Workspace, at: str, others: Sequence[Known], bearing: Sequence[objects.Object], made: bool
) -> Iterator[str]:
    mine = Claim.of(workspace.topology, at)
    theirs = [claim for one in others if (claim := one.claim)]
    own_ones = [one for one in bearing if not one.stranger]
    if own_ones and not made:
        more = f" and {len(own_ones) - 1} more" if own_ones[1:] else ""
        yield f"{own_ones[0]}{more}: exists on {at} as this stack's, {_where_its_state_is(workspace)}"
    there = {one.name for one in own_ones if one.kind == "network"}
    own = {network.bridge for network in workspace.topology.networks if network.name in there}
    stacks = {taken.bridge for claim in theirs for taken in claims.taken_by(claim)}
    yield from claims.clashes(mine, theirs, _not(own | stacks, in_use(at)))
    for network in workspace.topology.networks if claims.on_this_host(at) else ():
        if network.bridge not in own | stacks and Path("/sys/class/net", network.bridge).exists():
            yield (
                f"networks.{network.key}: this host already has a bridge {network.bridge}, which belongs to no "
                "libvirt network"
            )


def _link_clashes(workspace: Workspace) -> Iterator[str]:
    """The host link adds a route to this host, which must not hide another."""
    if not workspace.topology.stack.networks.host_link:
        return
    cidr = workspace.topology.cloud.cidr
    for route in _not({host_link.device(workspace)}, routes.routes()):
        if route.cidr.overlaps(cidr):
            yield (
                f"networks.host_link: true: the cloud's network {cidr} overlaps this host's route {route.cidr} "
                f"({route.bridge or 'no device'}); choose another networks.cloud"
            )
            return


def _where_its_state_is(workspace: Workspace) -> str:
    record, down = workspace.record(), f"./halab down --stack {workspace.stack} removes it"
    if record is not None and record.engine == "cli":
        return f"whose state is in another Pulumi backend: pulumi up with that backend changes it; {down}"
    return f"whose state is lost: {down}"


def in_use(at: str) -> list[Taken]:
    """What libvirt's networks at a URI and, if it is on this host, the host's routes occupy."""
    networks = objects.networks(at)
    here = _not({one.bridge for one in networks}, routes.routes()) if claims.on_this_host(at) else []
    return [*networks, *here]


def _not(bridges: set[str], taken: Iterable[Taken]) -> list[Taken]:
    return [one for one in taken if not one.bridge or one.bridge not in bridges]


def _instead(workspace: Workspace, at: str, clash: str, override: str) -> str:
    """Where networks would not clash, for the stack file."""
    if at == EMBEDDED or not clash.startswith("networks."):
        return ""
    networks = workspace.topology.networks
    taken = _not({network.bridge for network in networks}, in_use(at))
    free = ", ".join(f"{key}: {network}" for key, network in claims.moved(networks, taken).items())
    return (
        f"; to use free networks, add this to {workspace.file.name}: networks: {{{free}}}" if free else f"; {override}"
    )


def _was_let_in(wanted: Topology, mine: Known) -> bool:
    """Whether it runs and was let in with as much: a running stack may always be repaired."""
    if not any(one.domain for one in mine.machines) or mine.topology is None:
        return False
    return all(
        sum(map(size, wanted.nodes)) <= sum(map(size, mine.topology.nodes))
        for size in (lambda node: budget.memory_of(node, emulated=True), budget.allowance)
    )


def _memory(
    workspace: Workspace, others: Sequence[Known], processes: Sequence[Running], emulated: bool
) -> Iterator[str]:
    uses = [Use(_called(one, workspace), _takes(one, emulated)) for one in others]
    of_stacks = {machine.pid for one in others for machine in one.machines}
    foreign = [one for one in processes if one.domain and one.pid not in of_stacks]
    uses.append(Use("other VMs", sum(map(_machine, foreign))))
    need = budget.memory(workspace.topology.local, emulated)
    if (line := budget.short_of_memory(need, uses, capacity.memory())) is not None:
        yield line


def _called(one: Known, workspace: Workspace) -> str:
    return f"stack {one.name}" + ("" if one.state == workspace.state else f" of {one.state}")


def _takes(stack: Known, emulated: bool) -> int:
    """MiB: of the VMs that run; of all that it is to have while it is being built."""
    now = sum(_machine(one) for one in stack.machines if one.domain)
    return max(
        now, budget.memory(stack.topology.local, emulated) if stack.busy and stack.is_up and stack.topology else 0
    )


def _machine(machine: Running) -> int:
    if machine.container:
        return budget.memory_of_container(machine.memory, machine.rss)
    return machine.memory + machine.translations + budget.QEMU_OVERHEAD


def _disk(workspace: Workspace, at: str, others: Sequence[Known]) -> Iterator[str]:
    where = capacity.existing(pool_folder(workspace.topology, at, workspace.paths.pool))
    device = where.stat().st_dev
    uses = []
    for one in others:
        if one.record and one.is_up and one.topology:
            pool = pool_folder(one.topology, one.record.hypervisor, one.root / "pool")
            if capacity.existing(pool).stat().st_dev == device:
                uses.append(Use(_called(one, workspace), _to_write(one.topology, pool)))
    need = _to_write(workspace.topology, pool_folder(workspace.topology, at, workspace.paths.pool))
    sources = (pinned.source(workspace, name, containers=False) for name in pinned.names(workspace.topology))
    need += sum(budget.IMAGE for source in sources if cache.damage(cache.image_directory(source)))
    if (line := budget.short_of_disk(need, uses, capacity.free(where), str(where))) is not None:
        yield line


def pool_folder(topology: Topology, at: str, embedded: Path) -> Path:
    """Where the stack's volumes are, as seen from this host; `embedded`: its own hypervisor's pool."""
    return (embedded if at == EMBEDDED else INSIDE_POOL) / topology.prefix


def _to_write(topology: Topology, pool: Path) -> int:
    """Bytes that the stack will still write there: its images and every node's allowance, less what is there."""
    images = sum(_image(name) for name in pinned.names(topology))
    return max(0, images + sum(map(budget.allowance, topology.local.nodes)) - occupied(pool))


def _image(name: str) -> int:
    folder = cache.image_directory(name)
    return occupied(folder) or budget.IMAGE
