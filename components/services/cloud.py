"""What the users of a cloud begin with: a tiny image, flavors, the external network, and a demo project."""

from __future__ import annotations

import json
from ipaddress import IPv4Network
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services import evacuator, keystone, openstack, ovn, provider
from halab.components.services.openstack import CINDER, KEYSTONE, NEUTRON, NOVA
from halab.components.variant import Service

#: A function for the recipes of those that have something made through the APIs, and the program that it runs.
BOOTSTRAP = Path(__file__).parent / "files" / "cloud_bootstrap.sh"
PROGRAM = File("/usr/local/lib/halab/cloud_bootstrap.py", BOOTSTRAP.with_suffix(".py").read_text())
RECIPE = Recipe(Path(__file__).with_suffix(".sh"), (BOOTSTRAP,))
#: The name of the image and of its flavor, and of the network that floating IPs come from.
GUEST, OUTER = "tiny", "outer"
#: What the guest needs, in nova's units: MiB, virtual CPUs, GiB.
SIZE = {"ram": 128, "vcpus": 1, "disk": 1}
_FLAVORS = {
    GUEST: SIZE,
    "small": {"ram": 256, "vcpus": 1, "disk": 2},
    "medium": {"ram": 512, "vcpus": 1, "disk": 4},
    "large": {"ram": 1024, "vcpus": 2, "disk": 8},
}
#: Instances are often emulated. Without its hardening and self-tests the kernel then boots a quarter sooner.
_COMMAND_LINE = (
    "console=ttyS0 quiet mitigations=off nokaslr noreplace-smp init_on_alloc=0 rodata=off lsm=capability "
    "cryptomgr.notests"
)
#: The account in the guest that takes the keypair, and may use sudo.
GUEST_USER = "tiny"
#: The project that has a network and a router from the start, its member of the same name, and that member's password.
DEMO, DEMO_PASSWORD = "demo", "DEMO_USER"


def _users(topology: Topology) -> dict[str, str]:
    """The users of services that have no API of their own, each with the secret of its password."""
    return {evacuator.USER: evacuator.PASSWORD} if topology.running(Service.EVACUATOR) else {}


def _private(topology: Topology) -> IPv4Network:
    """Addresses for projects' networks that the stack's own networks do not have."""
    candidates = (IPv4Network(f"10.{number}.0.0/16") for number in range(1, 256))
    free = (one for one in candidates if not any(one.overlaps(own.cidr) for own in topology.networks))
    return next(free, IPv4Network("100.64.0.0/16"))


def _networking(topology: Topology) -> dict[str, object]:
    """The accounts and networks for cloud_bootstrap.py; bodies of requests as OpenStack's APIs know them."""
    network = provider.network(topology)
    # Only admins may send nova events about other projects' instances. And only they see those projects' subnets,
    # without which nova drops an instance's addresses at its next refresh.
    trusted = {api.user: ["admin"] for api in (NOVA, NEUTRON, CINDER) if topology.running(api.service)}
    # Only services may delete a port's binding.
    trusted |= {name: ["admin", "service"] for name in _users(topology)}
    return {
        "users": list(_users(topology)),
        "roles": trusted,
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
            "prefixes": [str(_private(topology))],
            "default_prefixlen": 24,
            "shared": True,
            "is_default": True,
        },
        "demo": {"name": DEMO, "network": "private", "router": "router"},
    }


def _step(topology: Topology, action: str, wanted: dict[str, object], after: set[str], *passwords: str) -> Step:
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


def steps(topology: Topology) -> tuple[Step, ...]:
    """Each part as soon as its API answers; after `cloud.ready` an instance can be asked for."""
    guest = {
        "name": GUEST,
        "folder": "/usr/share/halab/guest",
        "command_line": _COMMAND_LINE,
        "hardware": {"hw_video_model": "none", "hw_rng_model": "virtio", "hw_vif_model": "virtio"},
    }
    flavors = [{"name": name, **size} for name, size in _FLAVORS.items()]
    passwords = (*_users(topology).values(), DEMO_PASSWORD)
    image = _step(topology, "image", {"guest": guest}, {"glance.ready"})
    networks = _step(topology, "networks", _networking(topology), {"neutron.ready"}, *passwords)
    return (image, networks, _step(topology, "ready", {"flavors": flavors}, {"nova.ready", image.name, networks.name}))
