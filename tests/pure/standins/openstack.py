"""What the APIs of a healthy cloud answer to the checks. They keep what they are given."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import parse_qs

from halab.components.services import horizon
from halab.components.services.gnocchi import GNOCCHI
from halab.components.services.heat import HEAT
from halab.components.services.openstack import KEYSTONE
from halab.components.services.swift import SWIFT
from halab.components.services.trove import TROVE
from halab.components.variant import Service
from halab.stack.connection.account import Login
from halab.verify.context import Response
from tests.pure.standins.nodes import BOOT_ID, Nodes

LOGIN = Login("halab", "a password of its own", "admin")
FORM = b'<input type="hidden" name="csrfmiddlewaretoken" value="abc123">'
FLOATING = "172.20.1.130"
_IDENTITY = ("users", "groups", "roles", "services", "domains")
#: The key of a list, where that is not the last word of its path.
_KEYS = {"os-server-groups": "server_groups", "os-aggregates": "aggregates", "types": "volume_types"}
Reply = tuple[int, Any]


def response(status: int, body: Any = None, **cookies: str) -> Response:
    content = body if isinstance(body, bytes) else json.dumps(body).encode()
    return Response(status, {"x-subject-token": "gAAAAAtoken"}, content, cookies)


@dataclass(frozen=True)
class Request:
    method: str
    host: str
    port: int
    path: str
    body: Any
    headers: Mapping[str, str]


@dataclass
class OpenStack:
    """`things`: by path; `files`: their content; `logins`: each user and password that was tried."""

    nodes: Nodes
    things: dict[str, dict[str, Any]] = field(default_factory=dict)
    files: dict[str, bytes] = field(default_factory=dict)
    logins: list[tuple[str, str]] = field(default_factory=list)
    password: str = LOGIN.password
    count: int = 0

    def answer(self, request: Request) -> Response:
        path = request.path
        if request.host == FLOATING:
            server = next(thing for at, thing in self.things.items() if "/servers/" in at)
            return response(200, (server["name"] if path == "/name" else BOOT_ID).encode())
        if path.endswith(".html"):
            return response(200, b"<title>noVNC</title>")
        if path in (horizon.LOGIN, horizon.home(self.nodes.topology)):
            return self._horizon(request)
        if path == "/v3/auth/tokens":
            user = request.body["auth"]["identity"]["password"]["user"]
            return response(201 if self._accepts(user["name"], user["password"]) else 401)
        if path == "/info":
            return response(200, {"swift": {}, "slo": {}})
        if "X-Auth-Token" not in request.headers and not path.startswith("/cfn/"):
            return response(401)
        own = {
            KEYSTONE.port: lambda _: (
                200,
                {**dict.fromkeys(_IDENTITY, ()), "projects": [{"id": "p", "name": "admin"}]},
            ),
            SWIFT.port: self._swift,
            HEAT.port: self._heat,
            TROVE.port: self._trove,
            GNOCCHI.port: self._gnocchi,
        }
        return response(*own.get(request.port, self._rest)(request))

    def _accepts(self, user: str, password: str) -> bool:
        self.logins.append((user, password))
        return (user, password) == (LOGIN.user, self.password)

    def _horizon(self, request: Request) -> Response:
        if request.method == "POST":
            sent = parse_qs(request.body.decode())
            accepted = self._accepts(sent["username"][0], sent["password"][0])
            return response(302, sessionid="signed") if accepted else response(200, FORM)
        known = "sessionid=signed" in request.headers.get("Cookie", "")
        if request.path == horizon.LOGIN:
            return response(302) if known else response(200, FORM, csrftoken="abc")
        return response(200 if known else 302)

    def _gnocchi(self, request: Request) -> Reply:
        if request.method == "POST":
            return 200, [{"metrics": {f"network.{way}.bytes": way for way in ("incoming", "outgoing")}}]
        image = request.path.split("/")[4]
        return 200, [["2026-01-01T00:00:00", 300.0, float(len(self.files.get(f"/v2/images/{image}", b"traffic")))]]

    def _swift(self, request: Request) -> Reply:
        objects = self.nodes.objects
        if request.method == "PUT":
            objects[request.path] = request.body or b""
            return 201, None
        if request.path not in objects:
            return 404, None
        return (204, objects.pop(request.path)) if request.method == "DELETE" else (200, objects[request.path])

    def _heat(self, request: Request) -> Reply:
        topology, stack = self.nodes.topology, self.things.setdefault("stack", {})
        if request.path.endswith("/services"):
            return 200, {"services": [{"host": node.name, "status": "up"} for node in topology.running(Service.HEAT)]}
        if request.method != "GET":
            states = {"POST": "CREATE_IN_PROGRESS", "PUT": "CREATE_COMPLETE", "DELETE": "DELETE_COMPLETE"}
            stack.update(request.body or {}, stack_status=states[request.method])
        url = json.dumps({"alarm_url": f"https://{topology.endpoint_host(Service.HEAT)}:{HEAT.port}/cfn/signal?a=b"})
        outputs = [
            {"output_key": "url", "output_value": url},
            {"output_key": "heard", "output_value": stack.get("data")},
        ]
        return 200, {"stack": {**stack, "id": "s", "outputs": outputs}}

    def _trove(self, request: Request) -> Reply:
        if request.method == "POST":
            self.things["datastore"] = {"id": "d", "name": request.body["version"]["name"], "versions": []}
            return 202, None
        if request.method == "DELETE":
            return (202 if self.things.pop("datastore", None) else 404), None
        return 200, {"datastores": [self.things["datastore"]]}

    def _rest(self, request: Request) -> Reply:
        path = request.path.partition("?")[0]
        if request.method == "DELETE" or path.endswith("/remove_router_interface"):
            self.files.pop(path, None)
            if "/os-volume_attachments/" in path and path in self.things:
                self.things[f"/v3/volumes/{path.rpartition('/')[2]}"]["status"] = "available"
            return (404 if self.things.pop(path, None) is None else 204), None
        if request.method == "PUT":
            if isinstance(request.body, bytes):
                self.files[path.removesuffix("/file")] = request.body
            return 204, None
        return self._get(path) if request.method == "GET" else self._post(path, request)

    def _get(self, path: str) -> Reply:
        parent, _, last = path.rpartition("/")
        if path in self.things:
            return 200, {parent.rpartition("/")[2].removesuffix("s"): self.things[path]}
        if path == "/v2/images/tiny":
            return 200, {"container_format": "bare", "disk_format": "raw", "visibility": "public", "kernel_id": "k"}
        if last in ("file", "payload"):
            return 200, self.files.get(parent, b"the guest")
        known = {
            "state": "alarm",
            "encryption": {"encryption_key_id": "key"},
            "ports": {"ports": [{"id": "port", "fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.5"}]}]},
            "os-migrations": {"migrations": [{"status": "completed", "source_compute": "a", "dest_compute": "b"}]},
        }
        listed = path.removesuffix("/detail")
        kind = listed.rpartition("/")[2]
        made = [thing for at, thing in self.things.items() if at.rpartition("/")[0] == listed]
        shared = [{"id": name, "name": name, "alias": name} for name in ("tiny", "outer")]
        return 200, known.get(last, {_KEYS.get(kind, kind.replace("-", "_")): [*shared, *made]})

    def _post(self, path: str, request: Request) -> Reply:
        parent, _, last = path.rpartition("/")
        if last in ("action", "encryption"):
            return 200, {"console": {"url": "https://gateway:6080/vnc_lite.html?path=token"}}
        if last == "os-volume_attachments":
            volume = request.body["volumeAttachment"]["volumeId"]
            self.things[f"{path}/{volume}"], self.things[f"/v3/volumes/{volume}"]["status"] = {}, "in-use"
            return 200, None
        self.count += 1
        made = f"id{self.count}"
        if last == "restore":
            self.things[f"/v3/volumes/{made}"] = {"status": "available"}
            self.nodes.volumes[made] = self.nodes.volumes[self.things[parent]["volume_id"]]
            return 202, {"restore": {"volume_id": made}}
        kind = "volume_type" if last == "types" else last.removesuffix("s").replace("-", "_")
        thing = {
            **request.body.get(kind, request.body),
            **dict.fromkeys(("id", "alarm_id", "secret_ref", "vip_port_id"), made),
            **{"status": "ACTIVE" if kind == "server" else "available", "provisioning_status": "ACTIVE"},
            **{"floating_ip_address": FLOATING, "vip_address": "10.0.0.9"},
        }
        self.things[f"{path}/{made}"] = thing
        if "payload" in request.body:
            self.files[f"{path}/{made}"] = request.body["payload"].encode()
        return 201, {kind: thing} if kind in request.body else thing
