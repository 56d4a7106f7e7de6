"""Makes of a cloud's users, images, flavors and networks what is wanted, unless it is there.

In: argv[1] a JSON file, argv[2] the CA certificate; stdin the password of halab's account, and in further lines those
of the users that are to be made, the demo user last. Only the standard library: a client of OpenStack's takes an
emulated guest half a minute to load.
"""

from __future__ import annotations

import gzip
import json
import ssl
import sys
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

_LIMIT = 900
#: The description of the demo project and its user. A project or user of that name without it belongs to somebody else.
_OURS = "Created by halab"


class Cloud:
    """Requests with the admin role. `urls`: the catalog's, by type of service."""

    def __init__(self, keystone: str, login: dict[str, str], password: str, ca: str) -> None:
        self._tls = ssl.create_default_context(cafile=ca)
        self._headers: dict[str, str] = {}
        domain = {"id": "default"}
        user = {"name": login["user"], "domain": domain, "password": password}
        identity = {"methods": ["password"], "password": {"user": user}}
        scope = {"project": {"name": login["project"], "domain": domain}}
        answer, headers = self.ask(
            "POST", f"{keystone}/v3/auth/tokens", {"auth": {"identity": identity, "scope": scope}}
        )
        self._headers = {"X-Auth-Token": headers["X-Subject-Token"]}
        public = [
            (service["type"], endpoint["url"])
            for service in answer["token"]["catalog"]
            for endpoint in service["endpoints"]
            if endpoint["interface"] == "public"
        ]
        # Endpoints in the cloud's DNS domain win over those that a user has added, as for another region.
        inside = urlsplit(keystone).netloc.partition(".")[2].rpartition(":")[0]
        self.urls = dict(sorted(public, key=lambda pair: f".{inside}:" in pair[1]))

    def ask(self, method: str, url: str, body: Any = None, kind: str = "application/json") -> tuple[Any, Any]:
        """The answer's body as JSON, and its headers. Raises HTTPError for a refusal."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        headers = {**self._headers, **({} if data is None else {"Content-Type": kind})}
        request = urllib.request.Request(url, data, headers, method=method)
        with urllib.request.urlopen(request, timeout=_LIMIT, context=self._tls) as answer:
            text = answer.read()
            return json.loads(text) if text else None, answer.headers


def user(cloud: Cloud, name: str, password: str) -> None:
    """A service's own user: no lock-out by failed attempts, no expiry."""
    url = f"{cloud.urls['identity']}/v3/users"
    if not cloud.ask("GET", f"{url}?name={name}")[0]["users"]:
        options = {"ignore_lockout_failure_attempts": True, "ignore_password_expiry": True}
        made = {"name": name, "password": password, "domain_id": "default", "options": options}
        cloud.ask("POST", url, {"user": made})
        print(f"user {name}: made")


def grant(cloud: Cloud, wanted: dict[str, list[str]], unassigned: list[str]) -> None:
    """Roles in the project service, by user; a role that is not there is made."""
    url = f"{cloud.urls['identity']}/v3"

    def known(kind: str, name: str) -> str:
        found = cloud.ask("GET", f"{url}/{kind}s?name={name}")[0][f"{kind}s"]
        if not found and kind == "role":
            found = [cloud.ask("POST", f"{url}/roles", {"role": {"name": name}})[0]["role"]]
        return str(found[0]["id"])

    for role in unassigned:
        known("role", role)
    project = known("project", "service")
    for name, roles in wanted.items():
        who = known("user", name)
        for role in roles:
            cloud.ask("PUT", f"{url}/projects/{project}/users/{who}/roles/{known('role', role)}")


def image(cloud: Cloud, name: str, description: dict[str, str], content: bytes) -> str:
    """The id of the active public image of that name; one whose upload broke off is made anew."""
    url = f"{cloud.urls['image']}/v2/images"
    found = cloud.ask("GET", f"{url}?name={name}&visibility=public")[0]["images"]
    for one in found:
        if one["status"] == "active":
            return str(one["id"])
        cloud.ask("DELETE", f"{url}/{one['id']}")
    made = cloud.ask("POST", url, {"name": name, "visibility": "public", **description})[0]
    cloud.ask("PUT", f"{url}/{made['id']}/file", content, "application/octet-stream")
    print(f"image {name}: made")
    return str(made["id"])


def guest(cloud: Cloud, wanted: dict[str, Any]) -> None:
    """Kernel and initrd as images of their own, and the disk that names them."""
    folder, name = Path(wanted["folder"]), wanted["name"]
    raw = {"container_format": "bare", "disk_format": "raw"}
    kernel = image(cloud, f"{name}-kernel", raw, (folder / "vmlinux").read_bytes())
    initrd = image(cloud, f"{name}-initrd", raw, (folder / "initrd").read_bytes())
    boots = {"kernel_id": kernel, "ramdisk_id": initrd, "os_command_line": wanted["command_line"], **wanted["hardware"]}
    # In the images of older releases the guest runs from its initrd alone.
    disk = gzip.decompress((folder / "disk.gz").read_bytes()) if (folder / "disk.gz").exists() else bytes(1 << 20)
    image(cloud, name, {**raw, **boots}, disk)


def flavor(cloud: Cloud, wanted: dict[str, Any]) -> None:
    """Nova cannot be asked for one by name, and refuses a second of the same."""
    try:
        cloud.ask("POST", f"{cloud.urls['compute']}/flavors", {"flavor": wanted})
        print(f"flavor {wanted['name']}: made")
    except urllib.error.HTTPError as error:
        if error.code != 409:
            raise


def ensure(cloud: Cloud, service: str, kind: str, query: str, values: dict[str, Any]) -> Any:
    """The first resource of a kind that the query finds; without one, a new resource with these values."""
    url = f"{cloud.urls[service]}/{'v3' if service == 'identity' else 'v2.0'}/{kind}s"
    if found := cloud.ask("GET", f"{url}?{query}")[0][f"{kind}s"]:
        return found[0]
    made = cloud.ask("POST", url, {kind: values})[0][kind]
    print(f"{kind} {values['name']}: made")
    return made


def external(cloud: Cloud, wanted: dict[str, Any], subnet: dict[str, Any]) -> str:
    """The id of the external network. It becomes the default unless another network is."""
    url = f"{cloud.urls['network']}/v2.0/networks"
    made = ensure(cloud, "network", "network", f"name={wanted['name']}&router:external=true", wanted)
    ensure(cloud, "network", "subnet", f"network_id={made['id']}", {**subnet, "network_id": made["id"]})
    if not any(one.get("is_default") for one in cloud.ask("GET", f"{url}?router:external=true")[0]["networks"]):
        cloud.ask("PUT", f"{url}/{made['id']}", {"network": {"is_default": True}})
    return str(made["id"])


def demo(cloud: Cloud, wanted: dict[str, str], password: str, pool: str) -> Any:
    """A project with a member, and a private network with a router. Returns the router, if the project is halab's."""
    query, named = f"name={wanted['name']}&domain_id=default", {"name": wanted["name"], "description": _OURS}
    project = ensure(cloud, "identity", "project", query, {**named, "domain_id": "default"})
    if project.get("description") != _OURS:
        return None
    member = ensure(cloud, "identity", "user", query, {**named, "domain_id": "default", "password": password})
    if member.get("description") == _OURS:
        role = ensure(cloud, "identity", "role", "name=member", {"name": "member"})
        path = f"projects/{project['id']}/users/{member['id']}/roles/{role['id']}"
        cloud.ask("PUT", f"{cloud.urls['identity']}/v3/{path}")

    def owned(kind: str, name: str, **values: Any) -> Any:
        query = f"name={name}&project_id={project['id']}"
        return ensure(cloud, "network", kind, query, {"name": name, "project_id": project["id"], **values})

    network = owned("network", wanted["network"])["id"]
    subnet = owned("subnet", wanted["network"], network_id=network, ip_version=4, subnetpool_id=pool)["id"]
    router = owned("router", wanted["router"])
    url = f"{cloud.urls['network']}/v2.0"
    if not cloud.ask("GET", f"{url}/ports?network_id={network}&device_owner=network:router_interface")[0]["ports"]:
        cloud.ask("PUT", f"{url}/routers/{router['id']}/add_router_interface", {"subnet_id": subnet})
    return router


def main() -> None:
    wanted = json.loads(Path(sys.argv[1]).read_text())
    own, *passwords = sys.stdin.read().split()
    cloud = Cloud(wanted["keystone"], wanted["login"], own, sys.argv[2])
    for name, password in zip(wanted.get("users", []), passwords, strict=False):
        user(cloud, name, password)
    if "roles" in wanted:
        grant(cloud, wanted["roles"], wanted.get("unassigned roles", []))
    if "guest" in wanted:
        guest(cloud, wanted["guest"])
    for one in wanted.get("flavors", []):
        flavor(cloud, one)
    if "network" in wanted:
        pool = ensure(cloud, "network", "subnetpool", "is_default=true&ip_version=4", wanted["pool"])
        # Neutron takes five seconds over the event of a router's interface, so that comes first.
        router = demo(cloud, wanted["demo"], passwords[-1], pool["id"])
        outer = external(cloud, wanted["network"], wanted["subnet"])
        if router and not router["external_gateway_info"]:
            gateway = {"router": {"external_gateway_info": {"network_id": outer}}}
            cloud.ask("PUT", f"{cloud.urls['network']}/v2.0/routers/{router['id']}", gateway)


main()
