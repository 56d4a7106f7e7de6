"""Golden clouds: a verified cloud that nobody has touched is kept, and an up that would build the same restores it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rich.console import Console

from halab.embedded.engine.errors import EngineError
from halab.embedded.hypervisor import HypervisorError
from halab.errors import HalabError, RefusedError
from halab.screen import text
from halab.screen.steps import Steps
from halab.snapshot import store
from halab.snapshot.manifest import DamagedError, NewerSnapshotError
from halab.snapshot.store import Place
from halab.stack import hypervisors, nodes, pinned
from halab.stack.deployed import Deployed
from halab.stack.hypervisors import Choice
from halab.stack.workspace import Workspace


def key(workspace: Workspace, kind: str, domain_type: str = "") -> str:
    """What the golden cloud of the stack is found by today. `kind`: embedded or system. Raises RefusedError."""
    from halab.snapshot import host
    from halab.snapshot.key import key as compute

    domain_type = domain_type or hypervisors.domain_type(workspace)
    images = pinned.select(workspace, Deployed.of(workspace), containers=domain_type == nodes.CONTAINERS)
    return compute(workspace.topology.stack, images, host.here(kind, domain_type))


def known_key(workspace: Workspace, kind: str) -> str:
    """The same, "" where there can be none since the images are not even built."""
    try:
        return key(workspace, kind)
    except RefusedError:
        return ""


def settle(workspace: Workspace, choice: Choice, console: Console) -> Place | None:
    """First of all, what a save or a restore that was cut short left; the golden cloud that is back by that, if one is.

    Raises LockedError while whoever does it is alive.
    """
    from halab.stack import intent

    found = intent.read(workspace)
    if found is None:
        return None
    from halab.snapshot.restore import place_of
    from halab.snapshot.settle import settle as settle_cloud
    from halab.snapshot.site import Site

    steps = Steps(console)
    settle_cloud(Site(workspace, choice), steps, steps.say)
    place = place_of(workspace, Path(found.folder))
    return place if found.op == "restore" and place.golden else None


def bring_back(workspace: Workspace, choice: Choice, domain_type: str, console: Console) -> Place | None:
    """The golden cloud that an up would build, if there is one that is whole; None: it has to be built."""
    from halab.snapshot.restore import checked, restore
    from halab.snapshot.site import Site

    try:
        site = Site(workspace, choice)
    except RefusedError:
        return None
    place = store.golden(workspace.state, key(workspace, site.kind, domain_type))
    if not place.exists():
        return None
    console.print(f"bringing back {place.name}, which is what would be built (--fresh builds it anew)")
    steps = Steps(console)
    try:
        found = checked(site, place, steps)
    except DamagedError as error:
        console.print(f"{error}; building anew", style="yellow")
        return None
    restore(site, place, found, steps, steps.say)
    return place


def keep(workspace: Workspace, choice: Choice, console: Console, *, anew: bool) -> Place | None:
    """Save the cloud, which was verified, as golden, unless there is one (that is whole, and not built `anew`).

    A cloud that may have been changed is never saved. Where it cannot be, it says why; only a cloud that does not
    run on afterwards raises.
    """
    from halab.snapshot.save import save
    from halab.snapshot.site import Site
    from halab.stack import intent

    if store.limit() == 0:
        return None
    try:
        site = Site(workspace, choice)
    except RefusedError:
        return None
    place = store.golden(workspace.state, key(workspace, site.kind))
    if not workspace.untouched:
        if anew or not place.exists():
            console.print("no golden cloud is kept: this cloud may have been used, and only a first up keeps one")
        return None
    if place.exists():
        if not anew and _is_readable(place):
            return None
        store.remove(place)
    console.print("keeping it as a golden cloud: the next up of the same brings it back (--no-golden: do not)")
    steps = Steps(console)
    try:
        save(site, place, steps, steps.say)
    except (HalabError, EngineError, HypervisorError, OSError) as error:
        if intent.read(workspace) is not None:
            raise
        console.print(f"not kept: {error}", style="yellow")
        return None
    if not workspace.untouched:
        store.remove(place)
        console.print("not kept: the cloud was entered while it was saved", style="yellow")
        return None
    took = text.duration(sum(steps.seconds.values()))
    console.print(f"  {place.name} after {took}: {text.size(store.alone(place))}; see ./halab snapshot list")
    _make_room(workspace, console)
    return place if place.exists() else None


@contextmanager
def returning(workspace: Workspace, choice: Choice, place: Place, console: Console) -> Iterator[None]:
    """The cloud, which this up saved as `place` or brought back from it, is so again after the block, whatever becomes
    of it within.
    """
    from halab.snapshot.restore import returning
    from halab.snapshot.site import Site

    steps = Steps(console)
    with returning(Site(workspace, choice), place, store.read(place), steps, steps.say):
        yield


def _is_readable(place: Place) -> bool:
    """By this halab, or by a newer one, to which it is left."""
    try:
        store.read(place)
    except NewerSnapshotError:
        return True
    except DamagedError:
        return False
    return True


def _make_room(workspace: Workspace, console: Console) -> None:
    """Goldens unused for longest go until all snapshots fit into what they may take."""
    places = store.every(workspace.state)
    going = {place for place in places if place.golden and not store.is_needed(place.folder)}
    goldens = [(place, place.used, place.inodes()) for place in going]
    named = [place.inodes() for place in places if place not in going]
    for place in store.evicted(goldens, named, store.limit()):
        freed = store.remove(place)
        console.print(
            f"  {place.name} went: all together took more than {text.size(store.limit())} ({store.LIMIT}); "
            f"{text.size(freed)} came free"
        )
