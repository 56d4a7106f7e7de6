"""What the nodes of a healthy cloud print for the scripts of the checks."""

from __future__ import annotations

import hashlib
import json
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass, field

from halab.components.cluster.fencing import targets
from halab.components.model.topology import Topology
from halab.components.services import galera, gateway
from halab.components.variant import Service
from halab.status import model

Answer = str | Callable[[], str]
UUID = "5f1c2a7e-e1b4-11f0-8d0e-3a5b1c9d7e20"
BOOT_ID = "0b7e6c1a-52f4-4c0e-9d55-7a1f3e9b2c48"
ACCOUNTS = """account\troot@localhost\t1884a3e4
account\tkeystone@%\t79ae2086
grants\tkeystone@%\tba881ed4
loaded\troot@localhost\tGRANT ALL PRIVILEGES ON *.* TO `root`@`localhost` IDENTIFIED VIA unix_socket
loaded\tkeystone@%\tGRANT USAGE ON *.* TO `keystone`@`%` IDENTIFIED BY PASSWORD '*B69027D44F6E' REQUIRE SSL
loaded\tkeystone@%\tGRANT ALL PRIVILEGES ON `keystone`.* TO `keystone`@`%`
"""
SCHEMAS = """schema\tkeystone\tutf8mb4_uca1400_ai_ci
table\tkeystone.user\tBASE TABLE InnoDB
table\tkeystone.user\t5604573714
table\tkeystone.user\t4102011332
"""


def variable(script: str, name: str) -> str:
    """A value that `halab.verify.context.script` has set."""
    return shlex.split(re.findall(rf"^{name}=(.*)$", script, re.M)[0])[0]


def keys(folder: str, *numbers: int) -> str:
    """sha256sum of a key repository."""
    paths = (f"/etc/keystone/{folder}/{number}" for number in numbers)
    return "".join(f"{hashlib.sha256(path.encode()).hexdigest()}  {path}\n" for path in paths)


def healthy(topology: Topology) -> model.Report:
    services = (service for service in Service if topology.running(service))
    return model.Report(
        topology.stack.name,
        tuple(model.NodeLine(node.name, "running", "", 60, (), "") for node in topology.nodes),
        tuple(model.VipLine(vip.name, str(vip.ip), (vip.nodes[0],)) for vip in topology.vips),
        tuple(
            model.ServiceLine(one, "systemd", tuple(model.Member(n.name, "up") for n in topology.running(one)), "")
            for one in services
        ),
        (),
        (),
        (),
    )


@dataclass
class Nodes:
    """`row`: what was last written to the database; `volumes`: the content of each; `objects`: Swift's, by path."""

    topology: Topology
    row: str = ""
    volumes: dict[str, str] = field(default_factory=dict)
    objects: dict[str, bytes] = field(default_factory=dict)

    def run(self, node: str, script: str) -> str:
        answers = self._cluster(node) | self._database(node) | self._services(node, script)
        (marker,) = (marker for marker in answers if marker in script)
        answer = answers[marker]
        return answer if isinstance(answer, str) else answer()

    def _cluster(self, node: str) -> dict[str, str]:
        cluster = self.topology.cluster_of(self.topology.node(node))
        if cluster is None:
            return {}
        ring = "   LINK: 0 udp enabled connected mtu: 1397\n" * (len(cluster.members) - 1)
        return {
            "crm_verify": f"---\ntotem.crypto_cipher (str) = aes256\n---\n{ring}",
            "fence_xvm": "".join(f"{one.domain} {UUID} on\n" for one in targets(self.topology, cluster)),
        }

    def _database(self, node: str) -> dict[str, str]:
        size, writer = len(self.topology.voters(Service.GALERA)), self.topology.running(Service.GALERA)[-1].name
        services = "".join(f"{user}\n" for user in galera.databases(self.topology)) if node == writer else ""
        return {
            "wsrep_cluster_state_uuid": f"wsrep_local_state_comment\tSynced\nwsrep_cluster_size\t{size}\n"
            f"wsrep_cluster_state_uuid\t{UUID}\nwsrep_cluster_status\tPrimary\n",
            "CREATE DATABASE": "",
            "DROP USER": "",
            ".probe": f"{self.row}\n",
            "PROCESSLIST": f"system user\nclustercheck\n{services}root\n",
            "\naccounts\n": ACCOUNTS,
            "\nschemas\n": SCHEMAS,
        }

    def _services(self, node: str, script: str) -> dict[str, Answer]:
        topology = self.topology
        brokers, caches = len(topology.voters(Service.RABBITMQ)), len(topology.running(Service.REDIS))
        names = {f"{vip.name}.{topology.domain}": vip.ip for vip in topology.vips}
        holders = [one.name for one in topology.running(Service.SWIFT_STORAGE)][:3]
        copies = (hashlib.sha256(content).hexdigest() for content in self.objects.values() if content)

        def write() -> str:
            self.volumes[variable(script, "volume")] = json.loads(variable(script, "request"))["text"]
            return ""

        def read() -> str:
            """A volume that no check has written to is an instance's, or encrypted."""
            length = json.loads(variable(script, "request"))["length"]
            text = self.volumes.get(variable(script, "volume")) or {1: "\x02", 4: "LUKS"}.get(length, BOOT_ID)
            return json.dumps([text])

        return {
            "rabbitmqctl": f"[{brokers},{brokers}]ok\n",
            "INFO sentinel": f"name=c,status=ok,address=10.0.0.11:6379,slaves={caches - 1},sentinels={caches}\n",
            "/etc/keystone/$folder": lambda: keys(variable(script, "folder"), 0, 1),
            "ss -Hltn": "".join(f"0.0.0.0:{port}\n" for port in (3306, *gateway.ports(topology))),
            "nslookup": lambda: f"Address: {names[variable(script, 'name')]}\n",
            "busybox ping": "64 bytes from 192.0.0.2: seq=0 ttl=254\n",
            "sweep <<": "",
            "for user in $USERS": "owned /etc/keystone root keystone 750\n"
            "set /etc/keystone/keystone.conf DEFAULT insecure_debug false\n",
            "$device/objects": lambda: "\n".join(copies) if node in holders else "",
            '"text":': write,
            '"length":': read,
            "ping -q": "3 packets transmitted, 3 received, 0% packet loss, time 2003ms\n",
        }
