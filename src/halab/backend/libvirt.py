"""Connections to a libvirtd, by its URI."""

from __future__ import annotations

import subprocess
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from urllib.parse import urlsplit

from halab import children, debug
from halab.embedded.providers.libvirt.helper import LibvirtError
from halab.embedded.providers.libvirt.host import Host, api, find, said
from halab.embedded.providers.libvirt.ssh import dialled
from halab.errors import again
from halab.provider import ProviderError


def on_this_host(uri: str) -> bool:
    return not urlsplit(uri).hostname


@contextmanager
def opened(uri: str, action: str = "") -> Iterator[Host]:
    """A connection for the block. An error of libvirt in it becomes a ProviderError, which names the `action`."""
    try:
        with closing(Host(uri)) as host:
            yield host
    except LibvirtError as error:
        subject = action or f"libvirt at {uri}"
        raise ProviderError(f"{subject}: {said(error)}; {again(said(error))}") from error


def answers(uri: str, timeout: float = 10.0) -> bool:
    """Whether a libvirtd answers at the URI within `timeout` seconds."""
    virsh = children.which("virsh")
    if virsh is None:
        return False
    try:
        # Not `version`, for which a new libvirtd first probes QEMU.
        reply = children.ask([virsh, "--quiet", "-c", dialled(uri), "uri"], timeout=timeout)
    except subprocess.TimeoutExpired:
        debug.handled()
        return False
    return reply.returncode == 0


def cpu_seconds(uri: str, domains: Collection[str]) -> dict[str, float] | None:
    """The processor time of each of these domains that runs; None if libvirt does not answer."""
    with debug.ignoring(ProviderError), opened(uri) as host:
        running = host.connection().listAllDomains(api().VIR_CONNECT_LIST_DOMAINS_ACTIVE)
        return {domain.name(): domain.info()[4] / 1e9 for domain in running if domain.name() in domains}
    return None


def volume_sizes(uri: str, pool_name: str) -> dict[str, int]:
    """The bytes of each volume's file, by the volume's name. Empty if there is no such pool."""
    with opened(uri) as host:
        if find(lambda: host.connection().storagePoolLookupByName(pool_name), "VIR_ERR_NO_STORAGE_POOL") is None:
            return {}
        pool = host.pool(pool_name)
        pool.refresh(0)
        physical = api().VIR_STORAGE_VOL_GET_PHYSICAL
        return {volume.name(): volume.infoFlags(physical)[2] for volume in pool.listAllVolumes()}
