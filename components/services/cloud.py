"""What the users of a cloud begin with: a tiny image, a flavor for it, and the network of the floating IPs."""

from __future__ import annotations

import json
from pathlib import Path

from halab.components.recipe import File, Recipe
from halab.components.secrets import CA_PEM
from halab.components.services import evacuator, keystone, openstack, ovn, provider
from halab.components.services.openstack import CINDER, KEYSTONE, NEUTRON
from halab.components.steps import Step
from halab.components.topology import Topology
from halab.components.variant import Service

#: A function for the recipes of those that have something made through the APIs, and the program that it runs.
BOOTSTRAP = Path(__file__).parent / "files" / "cloud_bootstrap.sh"
PROGRAM = File("/usr/local/lib/halab/cloud_bootstrap.py", BOOTSTRAP.with_suffix(".py").read_text())
RECIPE = Recipe(Path(__file__).with_suffix(".sh"), (BOOTSTRAP,))
#: The name of the image and of its flavor, and of the network that floating IPs come from.
GUEST, OUTER = "tiny", "outer"
#: What the guest needs, in nova's units: MiB, virtual CPUs, GiB.
SIZE = {"ram": 128, "vcpus": 1, "disk": 1}
_WANTED = "/etc/halab/cloud.json"


def _users(topology: Topology) -> dict[str, str]:
    """The users of services that have no API of their own, each with the secret of its password."""
    return {evacuator.USER: evacuator.PASSWORD} if topology.running(Service.EVACUATOR) else {}


def wanted(topology: Topology) -> str:
    """What cloud_bootstrap.py reads, as JSON; bodies of requests as OpenStack's APIs know them."""
    network = provider.network(topology)
    # Nova takes events about other projects' instances from nobody else: they have the role before they first log in.
    trusted = [*(api.user for api in (NEUTRON, CINDER) if topology.running(api.service)), *_users(topology)]
    return json.dumps(
        {
            "keystone": openstack.endpoint(topology, KEYSTONE),
            "login": {"user": keystone.HALAB.name, "project": keystone.PROJECT},
            "users": list(_users(topology)),
            "roles": {name: ["admin"] for name in trusted},
            "guest": {
                "name": GUEST,
                "folder": "/usr/share/halab/guest",
                "command_line": "console=ttyS0 quiet",
                "hardware": {"hw_video_model": "none", "hw_rng_model": "virtio", "hw_vif_model": "virtio"},
            },
            "flavor": {"name": GUEST, **SIZE},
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
        },
        indent=2,
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`cloud.ready`, after which an instance can be asked for."""
    passwords = (keystone.HALAB.secret, *_users(topology).values())
    ready = Step(
        name="cloud.ready",
        node=topology.running(Service.NOVA)[0].name,
        recipe=RECIPE,
        action="ready",
        env={"CA_FILE": openstack.CA_FILE, "WANTED": _WANTED, "PASSWORDS": " ".join(passwords)},
        files=(PROGRAM, File(_WANTED, wanted(topology))),
        secrets=frozenset({CA_PEM, *passwords}),
        after=frozenset({"glance.ready", "neutron.ready", "nova.ready"}),
        timeout=1800,
    )
    return (ready,)
