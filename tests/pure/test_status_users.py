"""An ordinary user's way through keystone, its catalog and the APIs, and of messages between RabbitMQ's members."""

from __future__ import annotations

import asyncio
import json
import ssl
import time
from dataclasses import replace
from typing import Any

import pytest

from halab import status
from halab.components.model.topology import Topology
from halab.components.services import keystone, openstack
from halab.components.services.openstack import Api
from halab.stack.connection.account import Login
from halab.status import Health, Reason, Report
from halab.status.advice import next_command
from halab.status.answers import CloudAnswer, Reply
from halab.status.polling import apis, brokers, catalog, clients
from halab.status.polling.session import Session
from tests.pure.status_answers import healthy, reply, shipped

FIRST, SECOND, THIRD = CONTROLLERS = ("controller-1", "controller-2", "controller-3")
ACCOUNT = Login("halab", "secret", "admin", member=True)


class Cloud:
    """The APIs of a cloud, in the place of the network. A token is the role of its user and the name of its issuer.

    `forbids`, `without_passwords`, `other_keys`, `hung`: nodes. `requests`: where each went, and with which token.
    """

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        self.nodes = {str(node.ip): node.name for node in topology.nodes}
        self.catalog = [
            {"type": kind, "endpoints": [self.endpoint(interface, url) for interface, url in urls.items()]}
            for kind, urls in json.loads(keystone.catalog(topology))["endpoints"].items()
        ]
        self.forbids = self.without_passwords = self.other_keys = self.hung = ""
        self.has_member, self.vip_status = True, 200
        self.requests: list[tuple[str, int, str]] = []

    @staticmethod
    def endpoint(interface: str, url: str, region: str = openstack.REGION) -> dict[str, str]:
        return {"interface": interface, "url": url.replace("%(project_id)s", "p"), "region_id": region}

    def endpoints(self, kind: str) -> Any:
        return next(service["endpoints"] for service in self.catalog if service["type"] == kind)

    def edit(self, kind: str, old: str, new: str) -> None:
        for endpoint in self.endpoints(kind):
            endpoint["url"] = endpoint["url"].replace(old, new)

    async def http(
        self, host: str, port: int, path: str, headers: Any = None, body: Any = None, tls: Any = None, name: Any = None
    ) -> clients.Response:
        node, token = self.nodes.get(host), (headers or {}).get("X-Auth-Token", "")
        self.requests.append((host, port, token))
        if node == self.hung:
            await asyncio.Event().wait()
        if body:
            return self._log_in(node, as_member="id" in body["auth"]["scope"]["project"])
        api = next((api for api in apis.authenticated() if api.port == port), None)
        if api is None or (node is None and str(self.topology.vip(api.service).ip) != host):
            raise ConnectionRefusedError(111, "refused")
        if node is None and tls is None:
            raise ValueError("closes the connection without an HTTP response")
        document = json.dumps({"services": [], "agents": [], "migrations": []}).encode()
        return clients.Response(self._status(api, node, path, token), {}, document)

    def _status(self, api: Api, node: str | None, path: str, token: str) -> int:
        role, issuer = token.removesuffix("=").split()
        if token.endswith("=") and issuer != node and self.other_keys in (issuer, node):
            return 401
        if role == "member" and (api is openstack.PLACEMENT or (api is openstack.GLANCE and node == self.forbids)):
            return 403
        if node is None and path != catalog.listing_below(api.path, api).replace("%(project_id)s", "p"):
            return 404
        return 200 if node else self.vip_status

    def _log_in(self, node: str | None, *, as_member: bool) -> clients.Response:
        if node == self.without_passwords or (as_member and not self.has_member):
            return clients.Response(401, {}, b"")
        role = "member" if as_member else "admin"
        token = {"project": {"id": "p"}, "roles": [{"name": role}, {"name": "reader"}], "catalog": self.catalog}
        return clients.Response(201, {"x-subject-token": f"{role} {node}"}, json.dumps({"token": token}).encode())

    def poll(self, account: Login = ACCOUNT, *, gently: bool = False, spacing: float = 0.0) -> apis.Apis:
        async def no_obstacle(api: Api) -> str:
            return ""

        timeout = 0.6 if self.hung else 30
        client = None if gently else catalog.Client(self.topology, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), timeout)
        polled = apis.Apis(self.topology, self.topology.nodes, Session(), lambda: account, timeout, client, spacing)
        asyncio.run(polled.poll(no_obstacle))
        return polled

    def report(self, account: Login = ACCOUNT) -> Report:
        polled, answers = self.poll(account), healthy(self.topology)
        for (service, node), outcome in polled.replies.items():
            reply(answers, node, service, outcome)
        return status.report(self.topology, answers, {}, CloudAnswer(polled.through_vip, endpoints=polled.endpoints))


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory) -> Topology:
    return shipped("full", tmp_path_factory.mktemp("full"))


@pytest.fixture
def cloud(topology: Topology, monkeypatch: pytest.MonkeyPatch) -> Cloud:
    made = Cloud(topology)
    monkeypatch.setattr(clients, "http", made.http)
    return made


@pytest.mark.parametrize("account", [ACCOUNT, replace(ACCOUNT, member=False)], ids=["this release", "an older release"])
def test_a_cloud_whose_catalog_leads_to_every_api_is_healthy(cloud: Cloud, account: Login) -> None:
    cloud.has_member = account.member
    assert cloud.report(account).troubles == ()


def test_h1_endpoints_with_the_wrong_scheme_fail_the_cloud_and_are_named(cloud: Cloud) -> None:
    cloud.edit("image", "https:", "http:")
    report = cloud.report()
    assert (report.health, report.reason) == (Health.FAILED, Reason.ENDPOINT_WRONG)
    assert report.troubles[0].startswith(
        "glance: the catalog's public and internal image endpoint http://glance.full.halab:9292 fails: closes the"
    )
    assert next_command(cloud.topology, report).startswith("./halab up --repair")


@pytest.mark.parametrize("api", apis.authenticated(), ids=lambda api: api.service)
@pytest.mark.parametrize("part", ["scheme", "host", "port", "path", "missing"])
def test_h1_any_wrong_part_of_any_endpoint_fails_its_service(cloud: Cloud, api: Api, part: str) -> None:
    port = f":{api.port}"
    edits = {"scheme": ("https", "ftp"), "host": ("//", "//old-"), "port": (port, ":1"), "path": (port, f"{port}/x")}
    if part == "missing":
        del cloud.endpoints(api.catalog_type)[0]
    else:
        cloud.edit(api.catalog_type, *edits[part])
    report = cloud.report()
    assert [(cause.subject, cause.reason) for cause in report.causes] == [(api.service, Reason.ENDPOINT_WRONG)]


@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [("identity", ":5000", ":5000/v3"), ("image", ":9292", ":9292/v2/"), ("network", ":9696", ":9696/v2.0")],
)
def test_an_edited_endpoint_that_clients_can_use_is_healthy(cloud: Cloud, kind: str, old: str, new: str) -> None:
    cloud.edit(kind, old, new)
    assert cloud.report().healthy


def test_no_token_goes_outside_the_cloud_and_no_password_of_a_url_is_shown(cloud: Cloud) -> None:
    cloud.endpoints("image")[0]["url"] = "https://me:hunter2@192.0.2.1:9292/\x1b[2J"
    (trouble,) = cloud.report().troubles
    assert trouble.endswith("https://192.0.2.1:9292/ fails: its host is none of this cloud's names or addresses")
    assert "192.0.2.1" not in {host for host, _, _ in cloud.requests}


def test_an_added_endpoint_counts_only_in_the_stack_s_region(cloud: Cloud) -> None:
    cloud.endpoints("image").append(cloud.endpoint("public", "https://mine.example", "RegionTwo"))
    assert cloud.report().healthy
    cloud.endpoints("image").append(cloud.endpoint("public", "https://mine.example"))
    assert "openstack endpoint list" in next_command(cloud.topology, cloud.report())


def test_h1_a_proxy_that_refuses_what_its_backends_answer_fails_its_vip(cloud: Cloud) -> None:
    cloud.vip_status = 404
    report = cloud.report()
    assert report.health is Health.FAILED
    assert "VIP glance: glance through HAProxy on controller-2: answers HTTP 404" in report.troubles


def test_h1_a_policy_that_shuts_out_ordinary_users_on_one_member_fails_that_member(cloud: Cloud) -> None:
    cloud.forbids = SECOND
    assert cloud.report().troubles == (
        "glance on controller-2: forbids GET /v2/images to a user with the roles member, reader (HTTP 403)",
    )


@pytest.mark.parametrize("node", CONTROLLERS)
def test_h1_the_keystone_that_takes_no_password_or_has_other_keys_is_the_one_that_is_blamed(
    cloud: Cloud, node: str
) -> None:
    cloud.without_passwords = node
    assert [(cause.node, cause.reason) for cause in cloud.report().causes] == [(node, Reason.REQUEST_FAILED)]
    cloud.without_passwords, cloud.other_keys = "", node
    report = cloud.report()
    assert (report.causes[0].node, report.reason) == (node, Reason.KEYS_DIFFER)
    assert report.serving("keystone") == set(CONTROLLERS) - {node}


def test_a_password_that_every_keystone_refuses_is_named_as_such(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cloud, "_log_in", lambda *_, **__: clients.Response(401, {}, b""))
    assert {cause.reason for cause in cloud.report().causes} == {Reason.LOGIN_REFUSED}


def test_a_lost_role_of_halab_s_account_is_named_and_the_apis_are_still_checked(cloud: Cloud) -> None:
    cloud.has_member = False
    report = cloud.report()
    assert {cause.reason for cause in report.causes} == {Reason.ROLE_MISSING}
    assert report.serving("glance") == set(CONTROLLERS)


def test_each_backend_gets_a_token_that_no_other_backend_has_cached(cloud: Cloud) -> None:
    cloud.poll()
    tokens = [token for host, port, token in cloud.requests if host in cloud.nodes and port == openstack.GLANCE.port]
    assert len(set(tokens)) == len(CONTROLLERS)
    assert all(token.startswith("member ") for token in tokens)


def test_each_keystone_hashes_the_password_once(cloud: Cloud) -> None:
    cloud.poll()
    assert sorted(cloud.nodes[host] for host, _, token in cloud.requests if not token) == list(CONTROLLERS)


def test_a_node_that_hangs_does_not_keep_the_others_from_being_checked(cloud: Cloud) -> None:
    cloud.hung = THIRD
    assert {(cause.node, cause.reason) for cause in cloud.report().causes} == {(THIRD, Reason.TIMEOUT)}


def test_a_gentle_poll_logs_in_once_and_follows_no_endpoint(cloud: Cloud) -> None:
    cloud.poll(gently=True)
    assert [token for _, _, token in cloud.requests].count("") == 1
    assert {host for host, _, _ in cloud.requests} <= cloud.nodes.keys()


def test_a_gentle_poll_asks_one_backend_after_another(cloud: Cloud) -> None:
    began = time.monotonic()
    polled = cloud.poll(gently=True, spacing=0.1)
    listings = [service for service, _ in polled.replies if service != "keystone"]
    assert len(listings) >= 6
    assert time.monotonic() - began >= 0.1 * len(listings)


def test_the_smaller_side_of_a_split_rabbitmq_has_failed_and_is_to_be_restarted(topology: Topology) -> None:
    assert brokers.split(dict.fromkeys(CONTROLLERS, frozenset(CONTROLLERS))) == {}
    cut_off = brokers.split({FIRST: {FIRST, THIRD}, SECOND: {SECOND}, THIRD: {FIRST, THIRD}})
    assert cut_off == {SECOND: Reply(f"split: it exchanges no messages with {FIRST} and {THIRD}", Reason.SPLIT)}
    report = status.report(topology, healthy(topology), {}, CloudAnswer(brokers=cut_off))
    assert report.serving("rabbitmq") == {FIRST, THIRD}
    assert f"ssh {SECOND} --stack full -- systemctl restart rabbitmq-server" in next_command(topology, report)


def test_a_member_whose_messages_go_only_one_way_is_split_too() -> None:
    everybody = set(CONTROLLERS)
    assert list(brokers.split({FIRST: everybody, SECOND: everybody, THIRD: {THIRD}})) == [THIRD]
