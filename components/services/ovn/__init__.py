"""OVN: its databases as one Raft cluster, northd, and a chassis on every node that instances or their traffic meet."""

from __future__ import annotations

import json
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

#: What the recipes of those share who speak with OVN's databases.
SHARED = Path(__file__).parent / "files" / "ovn_pem.sh"
_REJOIN = SHARED.with_name("rejoin_gateways.sh")
#: On the nodes with the databases: the program that joins the logical switches of a network under its id.
SWITCH_IDS = "/usr/local/lib/halab/switch_ids.py"
RECIPE = Recipe(Path(__file__).with_name("ovn.sh"), (SHARED,))
CHASSIS = Recipe(Path(__file__).with_name("chassis.sh"), (SHARED,))
#: Certificate and key of everyone who speaks with the databases, and the certificate alone, which they trust. Not in
#: /etc/ovn: Debian's ovn-ctl gives that folder to root, and neutron reads them too.
PEM, CA = "/etc/halab/ovn.pem", "/etc/halab/ovn-ca.pem"
NORTHBOUND_PORT, SOUTHBOUND_PORT = 6641, 6642
#: Where the members of each database's cluster speak with each other.
RAFT_PORTS = {"OVN_Northbound": 6643, "OVN_Southbound": 6644}
_FOLDER = "/var/lib/ovn"
_CONFIG = "/etc/halab/ovn-databases.json"
#: Milliseconds after which a database probes a silent client.
_PROBE = 60_000
#: By it instances read their metadata, through what OVN makes for that.
METADATA_AGENT = "neutron-ovn-metadata-agent"
#: The name that neutron knows the floating IPs' network by, and the bridge to it.
PHYSICAL_NETWORK, BRIDGE = "outer", "br-ex"
#: Where containers have the ends of their tunnels: set aside for tests (RFC 2544), so no stack's network.
_TUNNELS = IPv4Network("198.18.0.0/16")
_TLS = f"--private-key={PEM} --certificate={PEM} --ca-cert={CA}"


def remotes(topology: Topology, port: int) -> str:
    """All members of a database, as its clients are told of them."""
    return ",".join(f"ssl:{node.ip}:{port}" for node in topology.running(Service.OVN))


def _probe(topology: Topology) -> str:
    """Milliseconds after which a client probes a silent database."""
    return str(1000 * fencing.silence(topology).ovn)


def client(topology: Topology, pem: str = PEM) -> dict[str, str]:
    """The options of the section ovn by which a service speaks with both databases."""
    return {
        "ovn_nb_connection": remotes(topology, NORTHBOUND_PORT),
        "ovn_sb_connection": remotes(topology, SOUTHBOUND_PORT),
        **{
            f"ovn_{side}_{option}": path
            for side in ("nb", "sb")
            for option, path in (("private_key", pem), ("certificate", pem), ("ca_cert", CA))
        },
        "ovsdb_connection_timeout": "600",
        "ovsdb_probe_interval": _probe(topology),
    }


def databases(node: Node) -> str:
    """ovsdb-server's configuration file (ovsdb-server(1)): both databases, here and for the other nodes."""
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


def _unit(what: str, command: str, needs: str = "") -> str:
    """A daemon of OVN's as it is, without ovn-ctl, which decides about clusters and owners of files by itself."""
    after = f"Wants={needs}\nAfter={needs}\n" if needs else ""
    return f"""[Unit]
Description={what}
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
    server = f"/usr/sbin/ovsdb-server --unixctl=/run/ovn/ovn-databases.ctl --config-file={_CONFIG}"
    northd = (
        "/usr/bin/ovn-northd --unixctl=/run/ovn/ovn-northd.ctl "
        f"--ovnnb-db={remotes(topology, NORTHBOUND_PORT)} --ovnsb-db={remotes(topology, SOUTHBOUND_PORT)}"
    )
    return (
        File(_CONFIG, databases(node)),
        File(SWITCH_IDS, SHARED.with_name("switch_ids.py").read_text(), mode=0o755),
        File("/etc/systemd/system/ovn-databases.service", _unit("OVN's databases", server)),
        File("/etc/systemd/system/ovn-northd.service", _unit("OVN's northd", northd, "ovn-databases.service")),
    )


def _bfd(topology: Topology) -> str:
    """The options of NB_Global by which chassis notice that a gateway is gone (ovn-nb(5)); "" for the defaults."""
    bfd = topology.timing.bfd
    return f"bfd-min-rx={bfd.interval} bfd-min-tx={bfd.interval} bfd-mult={bfd.missed}" if bfd else ""


def central(topology: Topology) -> tuple[Step, ...]:
    """`ovn.configure@N`, `ovn.start@N`, the gate; `ovn.member@N` answers for the member before N, which a rebuild
    makes another one."""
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
    joined = {node.name: {**env, "MEMBERS": str(node.ip)} for node in nodes}
    return (*steps, ready, *memberships(RECIPE, "member", joined, ready.name))


def all_chassis(topology: Topology) -> tuple[Node, ...]:
    """The gateway chassis, and then the computes."""
    if not topology.running(Service.OVN):
        return ()
    return tuple(dict.fromkeys((*topology.running(Service.OVN), *topology.running(Service.COMPUTE))))


def tunnel_end(node: Node) -> IPv4Address:
    """Where a container's tunnels end. Those of a VM end at its own address."""
    return _TUNNELS[int(node.ip) % _TUNNELS.num_addresses]


def settings(topology: Topology, node: Node) -> dict[str, str]:
    """The external-ids of Open vSwitch that ovn-controller reads (ovn-controller(8))."""
    external_ids = {
        # By it neutron knows which chassis is nova's host.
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


def _rejoining() -> tuple[File, ...]:
    """For a gateway chassis. OVN would give it its routers back, which costs their clients as much as its loss."""
    program = f"/usr/local/lib/halab/{_REJOIN.name}"
    before = {"ovs-vswitchd": "silence", "ovn-controller": f"yield {_TLS}"}
    drop_ins = (
        File(f"/etc/systemd/system/{unit}.service.d/halab.conf", f"[Service]\nExecStartPre=-{program} {arguments}\n")
        for unit, arguments in before.items()
    )
    return (File(program, _REJOIN.read_text(), mode=0o755), *drop_ins)


def chassis(topology: Topology) -> tuple[Step, ...]:
    """`chassis.configure@N` on gateway chassis and computes, and the gate: the southbound database knows them all."""
    nodes = all_chassis(topology)
    controller = "/usr/bin/ovn-controller unix:/run/openvswitch/db.sock --unixctl=/run/ovn/ovn-controller.ctl"
    unit = _unit("OVN's controller of this chassis", controller, "openvswitch-switch.service")
    configure = tuple(
        configured(
            CHASSIS,
            node.name,
            env={
                "PEM": PEM,
                "CA": CA,
                "SETTINGS": " ".join(f"external-ids:{key}={value}" for key, value in settings(topology, node).items()),
                "BRIDGE": BRIDGE if Service.OVN in node.services else "",
                "PORT": provider.INTERFACE,
                "TUNNEL": f"{tunnel_end(node)}/{_TUNNELS.prefixlen}",
            },
            files=(
                # The chassis' name: one that is rebuilt is the same one again.
                File("/etc/openvswitch/system-id.conf", f"{node.name}\n"),
                File("/etc/systemd/system/ovn-controller.service", unit),
                *(_rejoining() if Service.OVN in node.services else ()),
            ),
            secrets=frozenset({OVN_PEM}),
            after=(on(provider.RECIPE, "configure", node.name),) if Service.OVN in node.services else (),
        )
        for node in nodes
    )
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

NORTHBOUND = Store(Service.OVN, "OVN's northbound database", "northbound", is_shared=True)
ELECTION = Reaction(Service.OVN, "gateways")
