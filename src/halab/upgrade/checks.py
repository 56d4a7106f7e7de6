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

#: Seconds for one request to keystone.
_TIMEOUT = 60.0
#: Seconds after which a token may have expired by itself.
_LIFETIME = 3500.0
#: For each service, the releases that its processes run, each with the names of its nodes.
Releases = Mapping[str, Mapping[str, Sequence[str]]]


@dataclass(frozen=True, slots=True)
class OlderToken:
    """A token from before the upgrade, which the new keystone has to accept."""

    token: str
    #: On the monotonic clock.
    issued: float

    @classmethod
    def take(cls, cloud: Cloud) -> OlderToken:
        with cloud.network():
            token = Keystone.of(cloud).log_in(_TIMEOUT)
        return cls(token, time.monotonic())

    def verdicts(self, cloud: Cloud) -> Iterator[Verdict]:
        """Whether every keystone still accepts the token. There is no verdict if it may have expired by itself."""
        if time.monotonic() - self.issued > _LIFETIME:
            return
        name = "keystone: a token from before the upgrade is valid"
        endpoint = Keystone.of(cloud).endpoint
        # HAProxy sends the requests to the members in turn, so each of them gets two.
        requests = 2 * len(cloud.topology.running(Service.KEYSTONE))
        try:
            with cloud.network():
                for _ in range(requests):
                    accepted(endpoint.request("/v3/auth/projects", _TIMEOUT, token=self.token))
        except Exception as error:
            yield Verdict(False, reason(error), name)
        else:
            yield Verdict(True, "", name)


def running_releases(cloud: Cloud) -> Releases:
    """The releases that the services of the core projects run now."""
    releases = {}
    for line in cloud.status().services:
        project = line.service.partition("-")[0]
        if project in CORE:
            releases[str(line.service)] = line.releases
    return releases


def only(release: str, releases: Releases) -> Verdict:
    """Whether all these services run this release and no other. It is unknown if one of them shows no process."""
    name = f"every core process runs {release}"
    others = []
    for service, running in releases.items():
        for other, nodes in running.items():
            if other != release:
                others.append(f"{service} runs {other} on {', '.join(nodes)}")
    if others:
        return Verdict(False, "; ".join(others), name)
    if unseen := [service for service, running in releases.items() if not running]:
        return Verdict(None, f"no process of {', '.join(unseen)} was seen", name)
    return Verdict(True, ", ".join(releases), name)
