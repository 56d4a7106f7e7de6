"""Changes to an OpenStack resource, each of which is read back."""

from __future__ import annotations

import secrets
from typing import Any

from halab.api.cloud import Cloud
from halab.components.services import memcached
from halab.fault.runner import FailedError, Pace
from halab.fault.workloads.api import Keystone, KeystoneClient

#: Each project rests for longer than a cache may keep it, so that a later read shows a copy that outlived its time.
_PROJECTS, _EMULATED_PROJECTS = 8, 5
#: Seconds for a request before or after the scenario.
_PATIENCE = 120.0


class ProjectUpdates(KeystoneClient):
    """Each request reads one of its own projects, writes its number into the description, and reads the project again.

    A value is `[project, number before, number after]`; a new project has 0. The final read has the number of
    `projects`, and the seconds for which halab lets keystone cache one. See `checkers.no_stale_resources`.
    """

    interval, fast_interval, backoff, concurrency = 2.0, 1.0, 1.0, 4
    #: For all three of its calls.
    timeout, usual = 6.0, 0.4

    def __init__(self, keystone: Keystone | None = None) -> None:
        super().__init__(keystone)
        self._paths: list[str] = []

    def pace(self, cloud: Cloud) -> Pace:
        return cloud.connection.kind.paced(super().pace(cloud), emulated=Pace(15.0, 15.0, 45.0, 15.0))

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        kind = cloud.connection.kind
        self._cached_for = kind.paced(memcached.LIFETIME, emulated=memcached.EMULATED.lifetime)
        prefix = f"halab-fault-{secrets.token_hex(4)}"
        for number in range(kind.paced(_PROJECTS, emulated=_EMULATED_PROJECTS)):
            project = {"name": f"{prefix}-{number}", "description": "0", "domain_id": "default"}
            created = self._ask("POST", "/v3/projects", _PATIENCE, project)
            self._paths.append(f"/v3/projects/{created['id']}")

    def invoke(self, n: int) -> tuple[int, int, int]:
        project = n % len(self._paths)
        path = self._paths[project]
        before = self._ask("GET", path, self._timeout)
        try:
            self._ask("PATCH", path, self._timeout, {"description": str(n)})
            after = self._ask("GET", path, self._timeout)
        except FailedError as error:
            # The change may have been made, so the outcome is unknown.
            raise RuntimeError(str(error)) from None
        return project, int(before["description"]), int(after["description"])

    def final_read(self) -> dict[str, int]:
        return {"projects": len(self._paths), "cached_for": self._cached_for}

    def teardown(self) -> None:
        for path in self._paths:
            self._keystone.endpoint.request(path, _PATIENCE, token=self._keystone.token(), method="DELETE")

    def _ask(self, method: str, path: str, timeout: float, project: dict[str, str] | None = None) -> Any:
        keystone = self._keystone
        body = {"project": project} if project else None
        response = keystone.endpoint.request(path, timeout, body=body, token=keystone.token(), method=method)
        keystone.checked(response)
        return response.json()["project"]
