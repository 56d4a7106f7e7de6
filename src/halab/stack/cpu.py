"""CPU time of a stack's nodes and of halab itself."""

from __future__ import annotations

import os
from collections.abc import Collection
from contextlib import suppress
from urllib.parse import urlsplit

from halab.embedded.providers.libvirt.host import api
from halab.provider import ProviderError
from halab.stack.hypervisors import opened


def of_domains(uri: str, names: Collection[str]) -> dict[str, float] | None:
    """CPU seconds of each running domain. None if they are on another host, or if libvirt does not answer."""
    if urlsplit(uri).hostname:
        return None
    with suppress(ProviderError), opened(uri) as host:
        domains = host.connection().listAllDomains(api().VIR_CONNECT_LIST_DOMAINS_ACTIVE)
        return {domain.name(): domain.info()[4] / 1e9 for domain in domains if domain.name() in names}
    return None


def own() -> float:
    """Seconds of this process and of its children that have ended."""
    return sum(os.times()[:4])
