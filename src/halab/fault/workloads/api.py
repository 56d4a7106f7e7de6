"""Requests to the OpenStack APIs through their VIPs, each on a new TLS connection."""

from __future__ import annotations

import json
import ssl
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import urllib3

from halab.api.cloud import Cloud
from halab.components.services import openstack
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.fault.runner import FailedError, Pace, StoppedError, Workload, reason
from halab.stack.connection import account
from halab.stack.connection.account import Login
from halab.stack.connection.keystone import RENEWAL, TOKEN_HEADER, TOKENS

#: Seconds for a TCP connection, which a node's kernel accepts however slow its programs are.
CONNECT = 2.0
#: Seconds for the login that gets the shared token.
_LOGIN = 120.0
#: Seconds between two attempts to renew it.
_RETRY = 10.0
_PROJECT_ID = "%(project_id)s"


class Endpoint:
    """An API at an address; its certificate is checked against the stack's CA and `name`."""

    def __init__(self, address: str, port: int, name: str, ca: Path) -> None:
        self._address, self._port, self._name = address, port, name
        self._context = ssl.create_default_context(cafile=ca)

    @classmethod
    def of(cls, cloud: Cloud, api: openstack.Api) -> Endpoint:
        vip, name = cloud.topology.vip(api.service), cloud.topology.endpoint_host(api.service)
        return cls(str(vip.ip), api.port, name, cloud.connection.keys.ca)

    def request(
        self, path: str, timeout: float, *, body: Any = None, token: str = "", method: str = ""
    ) -> urllib3.BaseHTTPResponse:
        """By default a GET, or with a body a POST. Raises FailedError if no connection was made: nothing was sent."""
        method = method or ("GET" if body is None else "POST")
        with urllib3.HTTPSConnectionPool(
            self._address, self._port, ssl_context=self._context, server_hostname=self._name, retries=False
        ) as pool:
            # A little less than the request's timeout, so that the runner learns why the request failed.
            timeouts = urllib3.Timeout(connect=min(CONNECT, timeout) * 0.9, read=timeout)
            headers = {"X-Auth-Token": token} if token else {}
            try:
                return pool.request(method, path, json=body, headers=headers, timeout=timeouts)
            except urllib3.exceptions.ConnectTimeoutError as error:
                raise FailedError(f"no connection: {reason(error.__cause__ or error)}") from None
            except urllib3.exceptions.ReadTimeoutError:
                raise TimeoutError from None


def accepted(response: urllib3.BaseHTTPResponse) -> urllib3.BaseHTTPResponse:
    if response.status >= 300:
        raise FailedError(f"status {response.status}")
    return response


class Keystone:
    """Logs in with halab's account. After one refused password it sends no more, or keystone would lock the account."""

    def __init__(self, endpoint: Endpoint, login: Login) -> None:
        self.endpoint, self.account = endpoint, login
        self._token, self._refused, self._renewing = "", False, threading.Lock()
        self._due = self._tried = float("-inf")
        self._accepted_login = b""

    @classmethod
    def of(cls, cloud: Cloud) -> Keystone:
        return cls(Endpoint.of(cloud, openstack.KEYSTONE), account.login(cloud.connection.workspace))

    def log_in(self, timeout: float) -> str:
        if not self._refused:
            response = self.endpoint.request(TOKENS, timeout, body=self.account.request())
            if response.status != 401:
                self._accepted_login = accepted(response).data
                return response.headers[TOKEN_HEADER]
            self._refused = True
        raise StoppedError(f"keystone refused the password of {self.account.user} (401), so no more logins are tried")

    def token(self) -> str:
        """A token that is renewed before it expires. The old one stays in use while a renewal fails."""
        with self._renewing:
            now = time.monotonic()
            if renew := now >= max(self._due, self._tried + _RETRY):
                self._tried = now
        if renew:
            self._token, self._due = self.log_in(_LOGIN), now + RENEWAL
        if not self._token:
            raise FailedError("no login has succeeded yet")
        return self._token

    def in_project(self, path: str) -> str:
        """The path with the id of the account's project in place of `%(project_id)s`. Call it after `token`."""
        if _PROJECT_ID not in path:
            return path
        return path.replace(_PROJECT_ID, json.loads(self._accepted_login)["token"]["project"]["id"])

    def checked(self, response: urllib3.BaseHTTPResponse) -> None:
        """Raises FailedError unless a request with the token succeeded; a rejected token is renewed."""
        if response.status in (401, 404):
            self._due = float("-inf")
        accepted(response)


class KeystoneClient(Workload):
    """Workloads that share a `keystone` share its token, and all stop at the first refused password.

    At ten requests a second each, they would saturate two cores just when the APIs return, and prolong the outage.
    """

    fast_interval, timeout, usual = 0.25, 2.0, 0.1
    needs: tuple[str, ...] = (Service.KEYSTONE, Service.GALERA, Service.MEMCACHED)
    costly = True

    def __init__(self, keystone: Keystone | None = None) -> None:
        self._shared = keystone

    def pace(self, cloud: Cloud) -> Pace:
        """An emulated keystone works for seconds on a login, also after its client has given up.

        A request waits behind that, and more frequent requests would keep keystone overloaded after the fault.
        """
        return cloud.connection.kind.paced(super().pace(cloud), emulated=Pace(5.0, 5.0, 15.0, 5.0))

    def setup(self, cloud: Cloud) -> None:
        self._keystone, self._timeout = self._shared or Keystone.of(cloud), self.pace(cloud).timeout


def share_login(client: KeystoneClient, keystone: Keystone) -> None:
    """Have a client that was made without a `keystone` use this one. Call it before the client's `setup`."""
    client._shared = keystone


class ApiRequests(KeystoneClient):
    """`GET /v3` of keystone: a static page, which shows only that the VIP, HAProxy and a keystone answer."""

    usual = 0.0
    needs = (Service.KEYSTONE,)

    def invoke(self, n: int) -> None:
        accepted(self._keystone.endpoint.request("/v3", self._timeout))


class Logins(KeystoneClient):
    """Logins by password, which need the database. Each costs a password hash, so they are at least 0.5 s apart."""

    interval, fast_interval, backoff, usual = 1.0, 0.5, 1.0, 0.4

    def pace(self, cloud: Cloud) -> Pace:
        """An emulated node hashes for seconds. More frequent logins would queue in front of the other probes."""
        return cloud.connection.kind.paced(super().pace(cloud), emulated=Pace(15.0, 10.0, 15.0, 8.0))

    def invoke(self, n: int) -> None:
        self._keystone.log_in(self._timeout)


class Tokens(KeystoneClient):
    """A new token in exchange for an old one, which keystone can answer from its cache."""

    def invoke(self, n: int) -> None:
        keystone = self._keystone
        body: Mapping[str, Any] = keystone.account.request(keystone.token())
        keystone.checked(keystone.endpoint.request(TOKENS, self._timeout, body=body))


class Listings(KeystoneClient):
    """An authenticated listing that needs the database: of glance's images, or without glance of keystone's domains."""

    needs = (*KeystoneClient.needs, Service.GLANCE)

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        self._api = openstack.GLANCE if cloud.topology.running(openstack.GLANCE.service) else openstack.KEYSTONE
        self._endpoint = Endpoint.of(cloud, self._api)

    def invoke(self, n: int) -> None:
        token = self._keystone.token()
        self._keystone.checked(self._endpoint.request(self._api.listing, self._timeout, token=token))


class ApiListings(KeystoneClient):
    """An authenticated listing of one API, once a second. `api` is one of halab.components.services.openstack."""

    interval, fast_interval, timeout, usual = 1.0, 0.5, 5.0, 0.5

    def __init__(self, api: openstack.Api, keystone: Keystone | None = None) -> None:
        super().__init__(keystone)
        self._api = api
        self.needs = (*KeystoneClient.needs, api.service)

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        self._endpoint = Endpoint.of(cloud, self._api)

    def invoke(self, n: int) -> None:
        token = self._keystone.token()
        path = self._keystone.in_project(self._api.listing)
        self._keystone.checked(self._endpoint.request(path, self._timeout, token=token))


class ServiceClient(KeystoneClient):
    """The base of a probe that uses one service's API at its VIP, with the token of halab's account.

    Set `service` to the service's name, and call `request` in `invoke`. A `setup` of your own must call this one first.
    """

    #: The service's name in stack files.
    service: str = ""
    interval, fast_interval, timeout, usual = 1.0, 0.5, 5.0, 0.5

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        topology = cloud.topology
        apis = {str(one): one.api for one in topology.stack.proxied if one.api and topology.running(one)}
        if self.service not in apis:
            raise RefusedError(f"service: {self.service!r}: {cloud.name} has the APIs {', '.join(apis)}")
        self._endpoint = Endpoint.of(cloud, apis[self.service])
        self.needs = (*self.needs, self.service)

    def request(self, method: str, path: str, body: Any = None, *, timeout: float | None = None) -> Any:
        """Send `body` as JSON, and return the answer's JSON, or None if it is empty.

        `path` follows the port, and may contain `%(project_id)s`. After a status below 500 that is no success, the
        request counts as failed. After one of 500 or more it may have had its effect, so its outcome is unknown. Give a
        longer `timeout` to slow requests outside of `invoke`.
        """
        token = self._keystone.token()
        path = self._keystone.in_project(path)
        response = self._endpoint.request(path, timeout or self._timeout, body=body, token=token, method=method)
        if response.status >= 500:
            raise RuntimeError(f"status {response.status}")
        self._keystone.checked(response)
        return response.json() if response.data else None
