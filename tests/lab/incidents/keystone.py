"""A changed password, own catalog entries, rotated keys and a hung memcached."""

from __future__ import annotations

import http.client
import itertools
import json
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from typing import Any

import pytest

from halab import Cloud
from halab.components.services import keystone, memcached
from halab.components.services.openstack import GLANCE, KEYSTONE
from halab.components.variant import Service
from halab.labels import name_of
from halab.stack.connection import account
from halab.up import resets
from tests.lab.cli import cli
from tests.lab.cloud import sh

UP = ("up", "--overcommit", "--no-golden", "--no-fence-proof", "--no-verify")
FOLDERS = "fernet-keys credential-keys"


def nodes(cloud: Cloud) -> list[str]:
    return [node.name for node in cloud.topology.running(Service.KEYSTONE)]


def digests(cloud: Cloud, node: str) -> str:
    return sh(cloud, node, f"cd /etc/keystone && find {FOLDERS} -type f | sort | xargs -r sha256sum")


def rotate_keys(cloud: Cloud) -> str:
    """Rotates the keys as keystone's manual says, and copies them to all nodes. Returns what `assert_keys` takes."""
    first, *others = nodes(cloud)
    before, owner = digests(cloud, first), "--keystone-user keystone --keystone-group keystone"
    rotations = " && ".join(f"keystone-manage {name}_rotate {owner} >&2" for name in ("fernet", "credential"))
    archive = sh(cloud, first, f"{rotations} && tar -C /etc/keystone -c {FOLDERS} | base64")
    rotated = digests(cloud, first)
    kept = " ".join(f"! -path {line.split()[1]}" for line in rotated.splitlines())
    unpack = f"cd /etc/keystone && base64 -d | tar -x && find {FOLDERS} -type f {kept} -delete"
    for node in others:
        cloud.node(node).run(f"echo '{archive}' | {{ {unpack}; }}")
    assert rotated != before
    return rotated


def assert_keys(cloud: Cloud, rotated: str) -> None:
    assert {node: digests(cloud, node) for node in nodes(cloud)} == dict.fromkeys(nodes(cloud), rotated)


def outdate_steps(cloud: Cloud) -> None:
    """Makes the state say that another release ran keystone's steps, so that the next up runs them again."""
    file = cli(cloud).workspace.checkpoint
    state = json.loads(file.read_text())
    for resource in state["checkpoint"]["latest"]["resources"]:
        if name_of(resource["urn"]).startswith("keystone."):
            for side in ("inputs", "outputs"):
                resource[side]["stdin"] += "# another release\n"
    file.write_text(json.dumps(state))


@dataclass
class Client:
    """Requests to the backends, past the proxy."""

    cloud: Cloud
    token: str = ""

    def ask(
        self, method: str, path: str, body: Any = None, *, at: int = 0, port: int = KEYSTONE.port, **tokens: str
    ) -> tuple[int, Any]:
        """The status, and the new token or else the body. `tokens`: `auth`, if not the client's own, and `subject`."""
        headers = {f"X-{name.title()}-Token": token for name, token in {"auth": self.token, **tokens}.items() if token}
        backends = self.cloud.topology.running(Service.KEYSTONE)
        address = str(backends[at % len(backends)].ip)
        with self.cloud.network(), closing(http.client.HTTPConnection(address, port, timeout=60)) as connection:
            text = json.dumps(body) if body else None
            connection.request(method, path, text, {**headers, "Content-Type": "application/json"})
            response = connection.getresponse()
            answer = response.read()
        parsed = json.loads(answer) if answer.startswith(b"{") else answer
        return response.status, response.getheader("X-Subject-Token") or parsed

    def log_in(self, name: str, password: str, at: int = 0) -> tuple[int, Any]:
        domain = {"domain": {"id": "default"}}
        identity = {"methods": ["password"], "password": {"user": {"name": name, "password": password, **domain}}}
        body = {"auth": {"identity": identity, "scope": {"project": {"name": "admin", **domain}}}}
        return self.ask("POST", "/v3/auth/tokens", body, at=at, auth="")

    def new_token(self, at: int = 0) -> str:
        own = account.login(self.cloud.connection.workspace)
        status, token = self.log_in(own.user, own.password, at)
        assert status == 201, token
        return str(token)

    def listed(self, kind: str, query: str = "") -> Any:
        return self.ask("GET", f"/v3/{kind}s?{query}")[1][f"{kind}s"]

    def patch(self, kind: str, identity: str, **values: object) -> None:
        assert self.ask("PATCH", f"/v3/{kind}s/{identity}", {kind: values})[0] == 200

    def create(self, undo: ExitStack, kind: str, **values: object) -> Any:
        status, made = self.ask("POST", f"/v3/{kind}s", {kind: values})
        assert status == 201, made
        undo.callback(self.ask, "DELETE", f"/v3/{kind}s/{made[kind]['id']}")
        return made[kind]


@contextmanager
def connected(cloud: Cloud) -> Iterator[tuple[Client, ExitStack]]:
    with ExitStack() as undo:
        client = Client(cloud)
        client.token = client.new_token()
        yield client, undo


def foreseen(cloud: Cloud) -> list[str]:
    found = cloud.connection.wait(resets.of_catalog(cloud.topology, cloud.connection.remote))
    return [*found.edits, *found.unknown]


class TestKeystone:
    @pytest.mark.thorough
    def test_the_catalog_has_only_the_stack_s_services_and_wrong_passwords_do_not_lock_halab_out(
        self, cloud: Cloud
    ) -> None:
        with connected(cloud) as (client, _):
            assert sorted(one["type"] for one in client.listed("service")) == ["identity", "image", "placement"]
            assert [(one["enabled"], one["url"][:6]) for one in client.listed("endpoint")] == [(True, "https:")] * 9
            assert {client.log_in("halab", "wrong", at)[0] for at in range(11)} == {401}
            client.new_token()

    @pytest.mark.long("incidents", alone=True)
    def test_up_keeps_a_changed_password_own_catalog_entries_and_rotated_keys(self, cloud: Cloud) -> None:
        first, changed = cloud.connection.keys.secrets.value(keystone.ADMIN), uuid.uuid4().hex
        rotated, emptied = rotate_keys(cloud), nodes(cloud)[-1]
        with connected(cloud) as (client, undo):
            assert client.log_in("admin", first)[0] == 201
            (admin,) = client.listed("user", "name=admin")
            undo.callback(client.patch, "user", admin["id"], password=first)
            client.patch("user", admin["id"], password=changed)

            (image,) = client.listed("service", "type=image")
            (edited,) = client.listed("endpoint", f"service_id={image['id']}&interface=internal")
            own = [client.create(undo, "service", name="nova", type="compute"), image]
            region = client.create(undo, "region", id="RegionTwo")["id"]
            for service in own:
                values = {"service_id": service["id"], "region_id": region, "url": "https://mine.example"}
                client.create(undo, "endpoint", interface="public", **values)
            before = client.listed("service"), client.listed("endpoint")
            undo.callback(client.patch, "endpoint", edited["id"], url=edited["url"])
            client.patch("endpoint", edited["id"], url="https://edited.example")
            reset = f"reset the internal image endpoint: url from https://edited.example to {edited['url']}"
            assert foreseen(cloud) == [f"keystone's catalog: {reset}"]

            outdate_steps(cloud)
            sh(cloud, emptied, f"cd /etc/keystone && mkdir /run/keys && mv {FOLDERS} /run/keys")
            undo.callback(sh, cloud, emptied, "cp -an /run/keys/* /etc/keystone/; rm -r /run/keys")
            cli(cloud).run(*UP)

            assert_keys(cloud, rotated)
            assert (client.listed("service"), client.listed("endpoint")) == before
            assert [client.log_in("admin", password, -1)[0] for password in (changed, first)] == [201, 401]

    @pytest.mark.long("incidents", alone=True)
    @pytest.mark.parametrize("hang", [memcached.LIFETIME + 1, 2 * memcached.DEAD_RETRY + 5])
    def test_logins_go_on_while_a_memcached_hangs_and_nothing_deleted_returns_with_it(
        self, cloud: Cloud, hang: int
    ) -> None:
        victim = nodes(cloud)[1]
        with connected(cloud) as (client, undo):
            tokens = [client.new_token(at) for at in range(4)]
            projects = [client.create(undo, "project", name=uuid.uuid4().hex)["id"] for _ in range(9)]

            def statuses(at: int) -> set[int]:
                return {
                    *(client.ask("GET", "/v3/auth/tokens", at=at, subject=token)[0] for token in tokens),
                    *(client.ask("GET", f"/v3/projects/{project}", at=at)[0] for project in projects),
                    *(client.ask("GET", "/v2/images", at=at, port=GLANCE.port, auth=token)[0] for token in tokens),
                }

            assert [statuses(at) for at in range(3)] == [{200}] * 3
            undo.callback(sh, cloud, victim, "systemctl kill --signal CONT memcached || true")
            sh(cloud, victim, "systemctl kill --signal STOP memcached")
            began, waits = time.monotonic(), []

            def log_in(at: int) -> None:
                asked = time.monotonic()
                client.new_token(at)
                waits.append(time.monotonic() - asked)

            for at in range(3):
                log_in(at)
            for token in tokens:
                assert client.ask("DELETE", "/v3/auth/tokens", subject=token)[0] == 204
            for project in projects:
                assert client.ask("DELETE", f"/v3/projects/{project}")[0] == 204
            turns = itertools.count()
            while time.monotonic() < began + hang:
                log_in(next(turns))
            sh(cloud, victim, "systemctl kill --signal CONT memcached || true")
            print(f"[lab] {len(waits)} logins beside a hung memcached, the slowest {max(waits):.1f} s")
            assert max(waits) < 5

            # Until the clients have returned to the member.
            end = time.monotonic() + memcached.DEAD_RETRY
            while time.monotonic() < end:
                assert statuses(next(turns)) == {401, 404}
        cloud.wait_healthy(120)
