"""Whether a stack fits a host beside the others: memory and disk, by numbers that somebody can check. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from halab.components.model.topology import Node
from halab.components.variant import Service
from halab.components.variant.checks.room import of_services

#: Bytes that an image is taken to have before it is built, once in the cache and once in each pool.
IMAGE = 2 * 1024**3
#: MiB that the host itself needs: its kernel, halab, the daemons.
RESERVE = 2048
#: MiB that qemu needs for a VM beside the VM's memory.
QEMU_OVERHEAD = 64
#: How much of a thin disk's size a node is expected to write beyond its image. It may write all of it: an upper limit
#: that is held free for nobody.
WRITTEN = 0.2
#: MiB that a container uses without its services, and how much more than when idle those take while they work.
_CONTAINER, _WORKING = 32, 1.15
#: Bytes that a container writes if it keeps no tenants' files: logs, and the files of its database and its queues.
_CONTAINER_WRITES = 512 * 1024**2
_KEEP_FILES = frozenset(service for service in Service if service.facts.keeps_files)
_GIB = 1024**3


@dataclass(frozen=True, slots=True)
class Use:
    """What one party has: `amount` in MiB of memory or bytes of disk."""

    who: str
    amount: int


def need_of_container(node: Node) -> int:
    """MiB that its services need. Instances may take all of a compute's `memory`."""
    if Service.COMPUTE in node.services:
        return node.memory
    return min(node.memory, _CONTAINER + int(_WORKING * of_services(node.services, node.membership)))


def writes_of_container(node: Node) -> int:
    """Bytes that it is expected to write. Its image stays in the cache."""
    return allowance(node) if _KEEP_FILES.intersection(node.services) else _CONTAINER_WRITES


def memory_of_container(limit: int, used: int) -> int:
    """MiB that are kept free for a running container: twice the bytes that it has `used`, up to its `limit` in MiB.

    A VM fills all its memory with cached files in time, but the host can reclaim a container's cache.
    """
    return min(limit, 2 * used // 1024**2)


def allowance(node: Node) -> int:
    """Bytes that the disk of a node is expected to grow to, beside its image."""
    return int(node.disk * _GIB * WRITTEN)


def short_of_memory(need: int, others: Iterable[Use], host: int) -> str | None:
    """The refusal's words when `need` MiB do not go beside the others on a host of `host` MiB, else None."""
    uses = sorted((one for one in others if one.amount), key=lambda one: -one.amount)
    short = need + sum(one.amount for one in uses) + RESERVE - host
    if short <= 0:
        return None
    return (
        f"memory: {short} MiB short: the host has {host} MiB; the nodes need up to {need} MiB, the host itself "
        f"{RESERVE} MiB{_listed(uses, 'MiB')}"
    )


def short_of_disk(need: int, others: Iterable[Use], free: int, where: str) -> str | None:
    """The same for bytes of disk: `need` and what the others will still write, against what is free at `where`."""
    uses = sorted((one for one in others if one.amount), key=lambda one: -one.amount)
    short = need + sum(one.amount for one in uses) - free
    if short <= 0:
        return None
    grown = [Use(f"{one.who} (expected growth)", gib(one.amount)) for one in uses]
    return (
        f"disk: {gib(short)} GiB short at {where}: {free // _GIB} GiB are free; images and the nodes' "
        f"expected writes need {gib(need)} GiB{_listed(grown, 'GiB')}"
    )


def _listed(uses: Iterable[Use], unit: str) -> str:
    return "".join(f", {one.who} {one.amount} {unit}" for one in uses)


def gib(amount: int) -> int:
    """Bytes as whole GiB, rounded up."""
    return -(-amount // _GIB)
