"""Makes of a cloud's users, images, flavors and networks what is wanted, unless it is there.

In: argv[1] a JSON file, argv[2] the CA certificate; stdin the password of halab's account, and in further lines those
of the users that are to be made. Only the standard library: a client of OpenStack's takes an emulated guest half a
minute to load.
"""

from __future__ import annotations

import json
import ssl
import sys
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

_LIMIT = 900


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


def grant(cloud: Cloud, wanted: dict[str, list[str]]) -> None:
    """Roles in the project service, by user; a role that is not there is made."""
    url = f"{cloud.urls['identity']}/v3"

    def known(kind: str, name: str) -> str:
        found = cloud.ask("GET", f"{url}/{kind}s?name={name}")[0][f"{kind}s"]
        if not found and kind == "role":
            found = [cloud.ask("POST", f"{url}/roles", {"role": {"name": name}})[0]["role"]]
        return str(found[0]["id"])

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
    """Kernel and initrd as images of their own, and an almost empty disk that names them."""
    folder, name = Path(wanted["folder"]), wanted["name"]
    raw = {"container_format": "bare", "disk_format": "raw"}
    kernel = image(cloud, f"{name}-kernel", raw, (folder / "vmlinux").read_bytes())
    initrd = image(cloud, f"{name}-initrd", raw, (folder / "initrd").read_bytes())
    boots = {"kernel_id": kernel, "ramdisk_id": initrd, "os_command_line": wanted["command_line"], **wanted["hardware"]}
    image(cloud, name, {**raw, **boots}, bytes(1 << 20))


def flavor(cloud: Cloud, wanted: dict[str, Any]) -> None:
    """Nova cannot be asked for one by name, and refuses a second of the same."""
    try:
        cloud.ask("POST", f"{cloud.urls['compute']}/flavors", {"flavor": wanted})
        print(f"flavor {wanted['name']}: made")
    except urllib.error.HTTPError as error:
        if error.code != 409:
            raise


def network(cloud: Cloud, wanted: dict[str, Any], subnet: dict[str, Any]) -> None:
    url = f"{cloud.urls['network']}/v2.0"
    found = cloud.ask("GET", f"{url}/networks?name={wanted['name']}")[0]["networks"]
    made = found[0] if found else cloud.ask("POST", f"{url}/networks", {"network": wanted})[0]["network"]
    if not made["subnets"]:
        cloud.ask("POST", f"{url}/subnets", {"subnet": {**subnet, "network_id": made["id"]}})
        print(f"network {wanted['name']}: made")


def main() -> None:
    wanted = json.loads(Path(sys.argv[1]).read_text())
    own, *passwords = sys.stdin.read().split()
    cloud = Cloud(wanted["keystone"], wanted["login"], own, sys.argv[2])
    for name, password in zip(wanted["users"], passwords, strict=True):
        user(cloud, name, password)
    grant(cloud, wanted["roles"])
    if "guest" in wanted:
        guest(cloud, wanted["guest"])
        flavor(cloud, wanted["flavor"])
        network(cloud, wanted["network"], wanted["subnet"])


main()
