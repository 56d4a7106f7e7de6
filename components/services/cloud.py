"""Every new cloud gets a tiny image, flavors, the external network and a demo project. These steps create them."""

from __future__ import annotations

import json
from ipaddress import IPv4Network
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, on
from halab.components.services import evacuator, keystone, openstack, ovn, provider
from halab.components.services.openstack import CINDER, KEYSTONE, NEUTRON, NOVA
from halab.components.variant import Service

#: The shell function `bootstrap`, for every recipe that creates something through OpenStack's APIs.
BOOTSTRAP = Path(__file__).parent / "files" / "cloud_bootstrap.sh"
#: The program that this function runs on the node.
PROGRAM = File("/usr/local/lib/halab/cloud_bootstrap.py", BOOTSTRAP.with_suffix(".py").read_text())
RECIPE = Recipe(Path(__file__).with_suffix(".sh"), (BOOTSTRAP,))
#: The name of the tiny guest's image, and of its flavor.
GUEST = "tiny"
#: The name of the external network, from which floating IPs come.
OUTER = "outer"
#: The size of the tiny guest's flavor. Its RAM is in MiB, and its disk in GiB.
SIZE = {"ram": 128, "vcpus": 1, "disk": 1}
_FLAVORS = {
    GUEST: SIZE,
    "small": {"ram": 256, "vcpus": 1, "disk": 2},
    "medium": {"ram": 512, "vcpus": 1, "disk": 4},
    "large": {"ram": 1024, "vcpus": 2, "disk": 8},
}
#: The tiny guest's kernel command line. Instances are often emulated, and then boot a quarter sooner without the
#: kernel's hardening and self-tests.
_COMMAND_LINE = (
    "console=ttyS0 quiet mitigations=off nokaslr noreplace-smp init_on_alloc=0 rodata=off lsm=capability "
    "cryptomgr.notests"
)
#: The account in the tiny guest that gets the keypair's public key, and may use sudo.
GUEST_USER = "tiny"
#: The name of the demo project and of its only member. The project has a network and a router from the start.
DEMO = "demo"
#: The name of the secret that holds that member's password.
DEMO_PASSWORD = "DEMO_USER"


def _users(topology: Topology) -> dict[str, str]:
    """Map the keystone user of each service that has no API of its own to the secret that holds its password."""
    return {evacuator.USER: evacuator.PASSWORD} if topology.running(Service.EVACUATOR) else {}


def _subnet_pool(topology: Topology) -> IPv4Network:
    """An address range for the projects' subnets that overlaps none of the stack's own networks."""
    for number in range(1, 256):
        candidate = IPv4Network(f"10.{number}.0.0/16")
        if not any(candidate.overlaps(network.cidr) for network in topology.networks):
            return candidate
    return IPv4Network("100.64.0.0/16")


def _networking(topology: Topology) -> dict[str, object]:
    """The users, roles and networks that the step `cloud.networks` creates. Networks are given as neutron's bodies."""
    network = provider.network(topology)
    # Only admins may send nova events about other projects' instances. And only they see those projects' subnets,
    # without which nova drops an instance's addresses at its next refresh.
    roles = {api.user: ["admin"] for api in (NOVA, NEUTRON, CINDER) if topology.running(api.service)}
    # Only services may delete a port's binding.
    roles |= {name: ["admin", "service"] for name in _users(topology)}
    return {
        "users": list(_users(topology)),
        "roles": roles,
        "network": {
            "name": OUTER,
            "router:external": True,
            "provider:network_type": "flat",
            "provider:physical_network": ovn.PHYSICAL_NETWORK,
        },
        "subnet": {
            "name": OUTER,
            "ip_version": 4,
            "cidr": str(network),
            "gateway_ip": str(provider.router(topology)),
            "enable_dhcp": False,
        },
        "pool": {
            "name": "default",
            "prefixes": [str(_subnet_pool(topology))],
            "default_prefixlen": 24,
            "shared": True,
            "is_default": True,
        },
        "demo": {"name": DEMO, "network": "private", "router": "router"},
    }


def _step(
    topology: Topology, action: str, *, wanted: dict[str, object], after: set[str], passwords: tuple[str, ...] = ()
) -> Step:
    """The step `cloud.ACTION`, which creates what `wanted` describes. `passwords` names the new users' secrets."""
    path = f"/etc/halab/cloud-{action}.json"
    login = {
        "keystone": openstack.endpoint(topology, KEYSTONE),
        "login": {"user": keystone.HALAB.name, "project": keystone.PROJECT},
    }
    secrets = (keystone.HALAB.secret, *passwords)
    return Step(
        name=f"cloud.{action}",
        node=topology.running(Service.NOVA)[0].name,
        recipe=RECIPE,
        action=action,
        env={"CA_FILE": openstack.CA_FILE, "WANTED": path, "PASSWORDS": " ".join(secrets)},
        files=(PROGRAM, File(path, json.dumps(login | wanted, indent=2))),
        secrets=frozenset({CA_PEM, *secrets}),
        after=frozenset(after),
        timeout=1800,
    )


def account_step(recipe: Recipe, node: str, api: openstack.Api, wanted: File) -> Step:
    """The step that creates a service's user in keystone, if the image has none. `wanted` is for cloud_bootstrap.py."""
    passwords = (keystone.HALAB.secret, api.user_secret)
    return Step(
        name=on(recipe, "account", node),
        node=node,
        recipe=recipe,
        action="account",
        env={"CA_FILE": openstack.CA_FILE, "WANTED": wanted.path, "PASSWORDS": " ".join(passwords)},
        files=(PROGRAM, wanted),
        secrets=frozenset({CA_PEM, *passwords}),
        after=frozenset({on(recipe, "configure", node), "keystone.ready"}),
        timeout=900,
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that create the image, the networks and the flavors, each as soon as its API answers.

    After the last one, `cloud.ready`, users can create instances.
    """
    guest = {
        "name": GUEST,
        "folder": "/usr/share/halab/guest",
        "command_line": _COMMAND_LINE,
        "hardware": {"hw_video_model": "none", "hw_rng_model": "virtio", "hw_vif_model": "virtio"},
    }
    flavors = [{"name": name, **size} for name, size in _FLAVORS.items()]
    passwords = (*_users(topology).values(), DEMO_PASSWORD)
    image = _step(topology, "image", wanted={"guest": guest}, after={"glance.ready"})
    networks = _step(topology, "networks", wanted=_networking(topology), after={"neutron.ready"}, passwords=passwords)
    ready = _step(topology, "ready", wanted={"flavors": flavors}, after={"nova.ready", image.name, networks.name})
    return (image, networks, ready)
