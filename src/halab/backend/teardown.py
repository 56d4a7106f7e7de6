"""What `down` gives a backend for removing a cloud, and what it gets back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from halab.backend.objects import Object, Owner


@dataclass(frozen=True, slots=True)
class Teardown:
    """What `down` lends to a backend for removing a cloud. The backend calls these functions in its own order."""

    owner: Owner
    #: Lab hosts that will not return.
    abandoned_hosts: Collection[str]
    #: The URIs of further libvirts on which to look for objects with the cloud's names afterwards.
    other_libvirts: Sequence[str]
    #: Whether halab has a record of the cloud. Without one, the removal leaves no notes of its own.
    is_recorded: bool
    lock_state: Callable[[], AbstractContextManager[object]]
    #: Drops an interrupted save or restore, and the snapshots' disk layers in the given pool folder, if one is given.
    drop_snapshots: Callable[[Path | None], None]
    #: If the state has resources: calls the given preparation, then has the engine delete them. Only warns on failure.
    destroy: Callable[[Callable[[], None]], None]
    #: Deletes the cloud's keys, state and record, without which no later `down` could find the cloud.
    forget: Callable[[], None]


@dataclass(frozen=True, slots=True)
class Remains:
    """What a removal has left."""

    #: A line for each part of the cloud that could not be removed.
    left: tuple[str, ...] = ()
    #: Objects that have the cloud's names on a libvirt of this host, whoever owns them.
    objects: tuple[Object, ...] = ()
    #: A line for each object on a lab host that has one of the cloud's names, but is someone else's.
    foreign: tuple[str, ...] = ()
    #: The lab hosts that could not be reached.
    absent_hosts: tuple[str, ...] = ()
    #: Whether keys and state were kept, so that the next `down` can finish the removal.
    is_postponed: bool = False
