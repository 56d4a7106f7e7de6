"""Runs the smoke tests of tempest, OpenStack's integration test suite, from this host.

They run from Debian's package in a temporary tree that is isolated from the host's files.
"""

from __future__ import annotations

import asyncio
import json
import re
import secrets as random
import tempfile
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

from halab import children
from halab.components.services import cloud, openstack
from halab.components.topology import Topology
from halab.components.variant import Service
from halab.image import SOURCES, namespaces
from halab.stack.account import Login
from halab.verify.client import User, get_token
from halab.verify.context import Check, Context
from halab.verify.report import Finding

_SCRIPTS = Path(__file__).parent
#: Where the tree has the stack's CA certificate (run.sh).
_CA = "/run/ca.pem"
#: Timeouts for a request and for creating a resource. An instance on an emulated compute takes minutes.
_ANSWER, _BUILD = 180, 1800
#: What a service's tests are called.
_AREAS = {
    "identity": Service.KEYSTONE,
    "image": Service.GLANCE,
    "compute": Service.NOVA,
    "network": Service.NEUTRON,
    "volume": Service.CINDER,
    "object_storage": Service.SWIFT_PROXY,
}
#: Tempest's names for the services. Horizon has its own check.
_AVAILABLE = {
    "cinder": Service.CINDER,
    "glance": Service.GLANCE,
    "neutron": Service.NEUTRON,
    "nova": Service.NOVA,
    "swift": Service.SWIFT_PROXY,
}
_AREA = re.compile(r"tempest\.api\.(\w+)|tempest\.(scenario)")


#: Tests that cannot pass.
_EXCEPT = (
    # It logs in to an instance, and halab's guest image (images/guest/) allows no login.
    "test_network_basic_ops",
    # It gives a credential to another project, which keystone refuses since CVE-2026-90460.
    "test_credentials_create_get_update_delete",
)
#: A test that needs an image, which only a cloud with instances has.
_OF_IMAGE = "test_volume_create_get_update_delete_from_image"


@dataclass(frozen=True, slots=True)
class Guest:
    """The ids of the image, flavor and floating IP network for the tests' instances.

    `own` names one network for all tests, because creating one for each class takes an emulated neutron minutes.
    """

    image: str
    flavor: str
    network: str
    own: str


@dataclass(frozen=True, slots=True)
class Result:
    """One test. `status` is success, skip or fail; `why` is the last line of its output."""

    test: str
    status: str
    seconds: float
    why: str

    @property
    def area(self) -> str:
        """What it tests, by a name of _AREAS, or "scenario"."""
        found = _AREA.search(self.test)
        return next(filter(None, found.groups()), "") if found else "others"


def config(topology: Topology, account: Login, guest: Guest | None, extensions: Iterable[str]) -> str:
    """tempest.conf for the stack's services. It contains the account's password.

    `extensions` lists the aliases of neutron's extensions; OVN has fewer than tempest expects.
    """
    there = {name: str(bool(topology.running(service))).lower() for name, service in _AVAILABLE.items()}
    made = {"build_timeout": str(_BUILD)}
    return openstack.ini(
        {
            "DEFAULT": {"debug": "true", "log_file": "/run/tempest.log"},
            "auth": {
                "admin_username": account.user,
                "admin_project_name": account.project,
                "admin_password": account.password,
                "create_isolated_networks": "false",
            },
            "compute": {
                **made,
                **({"image_ref": guest.image, "image_ref_alt": guest.image} if guest else {}),
                **({"flavor_ref": guest.flavor, "flavor_ref_alt": guest.flavor} if guest else {}),
                **({"fixed_network_name": guest.own} if guest else {}),
                "min_compute_nodes": str(len(topology.running(Service.COMPUTE))),
            },
            # Nothing on the computes makes them.
            "compute-feature-enabled": {"config_drive": "false"},
            "identity": {
                "uri_v3": f"{openstack.endpoint(topology, openstack.KEYSTONE)}/v3",
                "ca_certificates_file": _CA,
            },
            "image": made,
            "network": {**made, **({"public_network_id": guest.network} if guest else {})},
            "network-feature-enabled": {"api_extensions": ",".join(extensions)},
            "object-storage": made,
            "oslo_concurrency": {"lock_path": "/tmp"},
            "service-clients": {"http_timeout": str(_ANSWER)},
            "service_available": {**there, "horizon": "false"},
            "validation": {"run_validation": "false"},
            "volume": made,
            "volume-feature-enabled": {"backup": str(bool(topology.running(Service.BACKUP))).lower()},
        }
    )


def hosts(topology: Topology) -> str:
    """A hosts(5) file with the endpoints' names, which otherwise only the nodes can resolve."""
    return "".join(f"{vip.ip} {vip.name}.{topology.domain}\n" for vip in topology.vips)


def findings(topology: Topology, results: Iterable[Result], log: Path, *, some: bool = False) -> list[Finding]:
    """A finding for each area that ran, and for each service of the stack unless only `some` tests were selected."""
    there = [name for name, service in _AREAS.items() if topology.running(service)]
    by_area: dict[str, list[Result]] = {} if some else {name: [] for name in there}
    for result in results:
        if result.area in there or result.status != "skip":
            by_area.setdefault(result.area, []).append(result)
    return [_finding(area, found, log) for area, found in by_area.items()]


def _finding(area: str, results: list[Result], log: Path) -> Finding:
    count = {status: sum(one.status == status for one in results) for status in ("success", "skip")}
    failed = [one for one in results if one.status not in count]
    told = f"{count['success']} passed, {count['skip']} skipped"
    for one in failed:
        told += f"; {one.test}: {one.why or one.status}"
    ok = bool(count["success"]) and not failed
    return Finding(f"tempest: {area}", ok, told if ok else f"{told}; log {log}")


async def _guest(user: User) -> Guest | None:
    """In a stack with instances: the standard image and flavor (components/services/cloud.py), and a new network."""
    if not user.context.topology.running(Service.COMPUTE):
        return None
    network = await user.create(openstack.NEUTRON, "network", name=f"tempest-{random.token_hex(4)}", shared=True)
    await user.create(openstack.NEUTRON, "subnet", network_id=network["id"], ip_version=4, cidr="10.0.0.0/24")
    return Guest(
        image=await user.id_of(openstack.GLANCE, "image", cloud.GUEST),
        flavor=await user.id_of(openstack.NOVA, "flavor", cloud.GUEST),
        network=await user.id_of(openstack.NEUTRON, "network", cloud.OUTER),
        own=network["name"],
    )


async def _extensions(user: User) -> list[str]:
    if not user.context.topology.running(Service.NEUTRON):
        return []
    return [one["alias"] for one in await user.list_all(openstack.NEUTRON, "/extensions")]


async def _run(
    user: User, tree: Path, log: Path, tests: str, on_result: Callable[[Result], None]
) -> tuple[list[Result], int]:
    """The tests' results, and the exit code."""
    context, guest = user.context, await _guest(user)
    text = config(context.topology, context.account, guest, await _extensions(user))
    results: list[Result] = []
    with tempfile.TemporaryDirectory(prefix="halab-tempest-") as root, log.open("a") as said:
        environment = {
            "IMAGES": str(SOURCES),
            "TREE": str(tree),
            "ROOT": root,
            "LOG": str(log),
            "CA": str(context.ca),
            "HOSTS": hosts(context.topology),
            "REPORT": str(_SCRIPTS / "report.py"),
            "TESTS": tests,
            "EXCEPT": "|".join(_EXCEPT if guest else (*_EXCEPT, _OF_IMAGE)),
        }
        process = await asyncio.create_subprocess_exec(
            *namespaces(),
            "sh",
            str(_SCRIPTS / "run.sh"),
            env=children.environment(**environment),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=said,
        )
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            process.stdin.write(text.encode())
            process.stdin.close()
            async for line in process.stdout:
                results.append(Result(**json.loads(line)))
                on_result(results[-1])
            code = await process.wait()
        except BaseException:
            process.kill()
            await process.wait()
            raise
    return results, code


def smoke(tree: Path, log: Path, tests: str, on_result: Callable[[Result], None]) -> Check:
    """The check that runs the smoke tests which match the regular expression `tests`.

    `tree` is the archive built from images/tempest.list.
    """

    async def ask(context: Context) -> list[Finding]:
        """Tempest's smoke tests."""
        # Each of tempest's classes logs in, so keystone has to accept the password first.
        user = User(context, await get_token(context, None))
        try:
            results, code = await _run(user, tree, log, tests, on_result)
        finally:
            left = await user.cleanup()
        found = findings(context.topology, results, log, some=tests != ".")
        if left:
            found.append(Finding("tempest: the test network is removed", False, "; ".join(left)))
        if code and all(finding.ok for finding in found):
            return [*found, Finding("tempest: the run completes", False, f"it exited with {code}; log {log}")]
        return found

    return ask
