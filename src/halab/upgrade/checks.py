"""What a rehearsal observes on the cloud after its upgrade."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from halab.api.cloud import Cloud
from halab.components.variant import Service
from halab.components.variant.releases import CORE
from halab.fault.runner import reason
from halab.fault.verdict import Verdict
from halab.fault.workloads.api import Keystone, accepted

_TIMEOUT = 60.0
#: Seconds after which a token may have expired by itself.
_LIFETIME = 3500.0
Releases = Mapping[str, Mapping[str, Sequence[str]]]


@dataclass(frozen=True, slots=True)
class OlderToken:
    token: str
    issued: float

    @classmethod
    def take(cls, cloud: Cloud) -> OlderToken:
        with cloud.network():
            return cls(Keystone.of(cloud).log_in(_TIMEOUT), time.monotonic())

    def verdicts(self, cloud: Cloud) -> Iterator[Verdict]:
        """HAProxy sends the requests to the members in turn."""
        if time.monotonic() - self.issued > _LIFETIME:
            return
        name = "keystone: a token from before the upgrade is valid"
        endpoint = Keystone.of(cloud).endpoint
        try:
            with cloud.network():
                for _ in 2 * cloud.topology.running(Service.KEYSTONE):
                    accepted(endpoint.request("/v3/auth/projects", _TIMEOUT, token=self.token))
        except Exception as error:
            yield Verdict(False, reason(error), name)
        else:
            yield Verdict(True, "", name)


def running_releases(cloud: Cloud) -> Releases:
    lines = cloud.status().services
    return {str(line.service): line.releases for line in lines if line.service.partition("-")[0] in CORE}


def only(release: str, releases: Releases) -> Verdict:
    name = f"every core process runs {release}"
    others = [
        f"{service} runs {other} on {', '.join(nodes)}"
        for service, running in releases.items()
        for other, nodes in running.items()
        if other != release
    ]
    if others:
        return Verdict(False, "; ".join(others), name)
    if unseen := [service for service, running in releases.items() if not running]:
        return Verdict(None, f"no process of {', '.join(unseen)} was seen", name)
    return Verdict(True, ", ".join(releases), name)
