"""OVN, the network backend of neutron.

The nodes of this service run the northbound and southbound databases as Raft clusters, run northd, and are the gateway
chassis. Every compute is a chassis as well.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.secrets import OVN_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Reaction, Store
from halab.components.recipes.steps import Step, configured, contents, memberships, on
from halab.components.services import provider
from halab.components.variant import Service

#: The shell functions that install OVN's certificate, for the recipe of every client of OVN's databases.
SHARED = Path(__file__).parent / "files" / "ovn_pem.sh"
_REJOIN = SHARED.with_name("rejoin_gateways.sh")
#: The path of a program on the database nodes. It gives each logical switch the id of its network as its UUID.
SWITCH_IDS = "/usr/local/lib/halab/switch_ids.py"
RECIPE = Recipe(Path(__file__).with_name("ovn.sh"), (SHARED,))
CHASSIS = Recipe(Path(__file__).with_name("chassis.sh"), (SHARED,))
#: The certificate and key that all clients of the databases use. The file is not in /etc/ovn, because Debian's ovn-ctl
#: gives that folder to root, and neutron has to read the file too.
PEM = "/etc/halab/ovn.pem"
#: The same certificate without its key, which the databases and their clients trust.
CA = "/etc/halab/ovn-ca.pem"
NORTHBOUND_PORT = 6641
SOUTHBOUND_PORT = 6642
#: The port on which the members of each database's Raft cluster talk to each other.
RAFT_PORTS = {"OVN_Northbound": 6643, "OVN_Southbound": 6644}
_FOLDER = "/var/lib/ovn"
_CONFIG = "/etc/halab/ovn-databases.json"
#: Milliseconds after which a database probes a silent client.
_PROBE = 60_000
#: The systemd unit of the agent through which instances read their metadata.
METADATA_AGENT = "neutron-ovn-metadata-agent"
#: Neutron's name for the physical network that carries the floating IPs.
PHYSICAL_NETWORK = "outer"
#: The Open vSwitch bridge that connects a gateway chassis to that network.
BRIDGE = "br-ex"
#: Containers take their tunnel endpoints from this range. It is reserved for tests (RFC 2544), so no stack uses it.
_TUNNELS = IPv4Network("198.18.0.0/16")
_TLS = f"--private-key={PEM} --certificate={PEM} --ca-cert={CA}"


def remotes(topology: Topology, port: int) -> str:
    """The connection string that names every member of the database which listens on this port."""
    return ",".join(f"ssl:{node.ip}:{port}" for node in topology.running(Service.OVN))


def _probe(topology: Topology) -> str:
    """Milliseconds after which a client probes a silent database."""
    return str(1000 * fencing.silence(topology).ovn)


def client(topology: Topology, pem: str = PEM) -> dict[str, str]:
    """The options in a service's section `ovn` with which it connects to both databases."""
    return {
        "ovn_nb_connection": remotes(topology, NORTHBOUND_PORT),
        "ovn_sb_connection": remotes(topology, SOUTHBOUND_PORT),
        "ovn_nb_private_key": pem,
        "ovn_nb_certificate": pem,
        "ovn_nb_ca_cert": CA,
        "ovn_sb_private_key": pem,
        "ovn_sb_certificate": pem,
        "ovn_sb_ca_cert": CA,
        "ovsdb_connection_timeout": "600",
        "ovsdb_probe_interval": _probe(topology),
    }


def databases(node: Node) -> str:
    """The configuration of ovsdb-server(1). One process serves both databases, on Unix sockets and over TLS."""
    probe = {"inactivity-probe": _PROBE}
    return json.dumps(
        {
            "databases": {f"{_FOLDER}/{name}.db": {} for name in RAFT_PORTS},
            "remotes": {
                "punix:/run/ovn/ovnnb_db.sock": {},
                "punix:/run/ovn/ovnsb_db.sock": {},
                f"pssl:{NORTHBOUND_PORT}:{node.ip}": probe,
                f"pssl:{SOUTHBOUND_PORT}:{node.ip}": probe,
            },
        },
        indent=2,
    )


def _unit(description: str, command: str, needs: str = "") -> str:
    """The text of a systemd unit that runs one of OVN's daemons, after the unit `needs`.

    It bypasses ovn-ctl, which makes its own decisions about clusters and about the owners of files.
    """
    after = f"Wants={needs}\nAfter={needs}\n" if needs else ""
    return f"""[Unit]
Description={description}
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0
{after}
[Service]
RuntimeDirectory=ovn
RuntimeDirectoryPreserve=yes
ExecStart={command} -vconsole:info -vsyslog:off -vfile:off {_TLS}
Restart=always
RestartSec=2
LimitNOFILE=65535

[Install]
WantedBy=multi-user.target
"""


def _central_files(topology: Topology, node: Node) -> tuple[File, ...]:
    """The configuration and the systemd units of the databases and of northd."""
    server = f"/usr/sbin/ovsdb-server --unixctl=/run/ovn/ovn-databases.ctl --config-file={_CONFIG}"
    northd = (
        "/usr/bin/ovn-northd --unixctl=/run/ovn/ovn-northd.ctl "
        f"--ovnnb-db={remotes(topology, NORTHBOUND_PORT)} --ovnsb-db={remotes(topology, SOUTHBOUND_PORT)}"
    )
    return (
        File(_CONFIG, databases(node)),
        File(SWITCH_IDS, SHARED.with_name("switch_ids.py").read_text(), mode=0o755),
        File("/etc/systemd/system/ovn-databases.service", _unit("OVN's databases", server)),
        File("/etc/systemd/system/ovn-northd.service", _unit("OVN's northd", northd, needs="ovn-databases.service")),
    )


def _bfd(topology: Topology) -> str:
    """The BFD options of NB_Global (ovn-nb(5)), or "" to keep OVN's defaults.

    They decide how soon a chassis notices that a gateway chassis is gone.
    """
    bfd = topology.timing.bfd
    return f"bfd-min-rx={bfd.interval} bfd-min-tx={bfd.interval} bfd-mult={bfd.missed}" if bfd else ""


def central(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start the databases and northd, and wait until the Raft clusters are complete.

    Afterwards each node has a step `ovn.member`, which watches over the previous node's membership. A rebuilt node
    joins as a new member, so that step removes the old member and waits for the new one.
    """
    nodes = topology.running(Service.OVN)
    env = {
        "PEM": PEM,
        "CA": CA,
        "FOLDER": _FOLDER,
        "ELECTION": str(1000 * topology.timing.ovn_election),
        "PORT": str(NORTHBOUND_PORT),
        "RAFT": " ".join(f"{name}/{port}" for name, port in RAFT_PORTS.items()),
        "MEMBERS": " ".join(str(node.ip) for node in nodes),
    }
    steps: list[Step] = []
    for node in nodes:
        files = _central_files(topology, node)
        configure = configured(RECIPE, node.name, env=env, files=files, secrets=frozenset({OVN_PEM}))
        start = Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env={**env, **contents(files), "ADDRESS": str(node.ip), "FIRST": "yes" if node is nodes[0] else ""},
            after=frozenset({configure.name}),
        )
        steps += [configure, start]
    ready = Step(
        name="ovn.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={**env, "BFD": _bfd(topology)},
        after=frozenset(on(RECIPE, "start", node.name) for node in nodes),
    )
    member_variables = {node.name: {**env, "MEMBERS": str(node.ip)} for node in nodes}
    return (*steps, ready, *memberships(RECIPE, action="member", members=member_variables, after=ready.name))


def all_chassis(topology: Topology) -> tuple[Node, ...]:
    """Every node that runs ovn-controller. The gateway chassis come first, and then the computes."""
    if not topology.running(Service.OVN):
        return ()
    return tuple(dict.fromkeys((*topology.running(Service.OVN), *topology.running(Service.COMPUTE))))


def tunnel_end(node: Node) -> IPv4Address:
    """The address of the node's tunnel endpoint if it is a container. A VM uses its own address instead."""
    return _TUNNELS[int(node.ip) % _TUNNELS.num_addresses]


def settings(topology: Topology, node: Node) -> dict[str, str]:
    """The external-ids of Open vSwitch that ovn-controller reads (ovn-controller(8))."""
    external_ids = {
        # Neutron matches a chassis to nova's host by this name.
        "hostname": node.name,
        "ovn-remote": remotes(topology, SOUTHBOUND_PORT),
        "ovn-remote-probe-interval": _probe(topology),
        "ovn-encap-type": "geneve",
        "ovn-encap-ip": str(node.ip),
    }
    if Service.OVN in node.services:
        external_ids["ovn-bridge-mappings"] = f"{PHYSICAL_NETWORK}:{BRIDGE}"
        external_ids["ovn-cms-options"] = "enable-chassis-as-gw"
    return external_ids


def _rejoin_files() -> Iterator[File]:
    """The script and the drop-ins that keep routers where they are when a lost gateway chassis returns.

    OVN would otherwise move the routers back, which interrupts their traffic as much as the loss did.
    """
    program = f"/usr/local/lib/halab/{_REJOIN.name}"
    yield File(program, _REJOIN.read_text(), mode=0o755)
    arguments_by_unit = {"ovs-vswitchd": "silence", "ovn-controller": f"yield {_TLS}"}
    for unit, arguments in arguments_by_unit.items():
        drop_in = f"[Service]\nExecStartPre=-{program} {arguments}\n"
        yield File(f"/etc/systemd/system/{unit}.service.d/halab.conf", drop_in)


def _configure_chassis(topology: Topology, node: Node) -> Step:
    """The step that configures Open vSwitch on one node and starts ovn-controller there."""
    is_gateway_chassis = Service.OVN in node.services
    controller = "/usr/bin/ovn-controller unix:/run/openvswitch/db.sock --unixctl=/run/ovn/ovn-controller.ctl"
    unit = _unit("OVN's controller of this chassis", controller, needs="openvswitch-switch.service")
    files = [
        # The chassis is named after its node, so that a rebuilt node is the same chassis again.
        File("/etc/openvswitch/system-id.conf", f"{node.name}\n"),
        File("/etc/systemd/system/ovn-controller.service", unit),
    ]
    after = []
    if is_gateway_chassis:
        files += _rejoin_files()
        after.append(on(provider.RECIPE, "configure", node.name))
    env = {
        "PEM": PEM,
        "CA": CA,
        "SETTINGS": " ".join(f"external-ids:{key}={value}" for key, value in settings(topology, node).items()),
        "BRIDGE": BRIDGE if is_gateway_chassis else "",
        "PORT": provider.INTERFACE,
        "TUNNEL": f"{tunnel_end(node)}/{_TUNNELS.prefixlen}",
    }
    return configured(CHASSIS, node.name, env=env, files=tuple(files), secrets=frozenset({OVN_PEM}), after=after)


def chassis(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure every chassis, and wait until the southbound database lists them all."""
    nodes = all_chassis(topology)
    configure = [_configure_chassis(topology, node) for node in nodes]
    ready = Step(
        name="chassis.ready",
        node=topology.running(Service.OVN)[0].name,
        recipe=CHASSIS,
        action="ready",
        env={"NAMES": " ".join(node.name for node in nodes)},
        after=frozenset({"ovn.ready", *(step.name for step in configure)}),
        timeout=900,
    )
    return (*configure, ready)


def steps(topology: Topology) -> tuple[Step, ...]:
    return (*provider.steps(topology), *central(topology), *chassis(topology))


PART = ServicePart(Service.OVN, steps)

NORTHBOUND = Store(Service.OVN, name="OVN's northbound database", program="northbound", is_shared=True)
ELECTION = Reaction(Service.OVN, program="gateways")
