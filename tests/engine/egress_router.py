"""What a neighbour of an egress router reaches. The bridge is on the host, as under a system libvirtd."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

from halab import children
from halab.backend.hypervisor import Hypervisor
from halab.backend.hypervisor.egress import Egress, EgressConfig
from halab.components.services.egress import NAME_SERVER, UPLINK
from halab.host.waiting import wait_for
from tests.engine.outside import ADDRESS, NAME, isolated_host

CONFIG = EgressConfig("outer", "172.20.1.2/24", "192.0.0.0/25", "10.20.0.0/22")


def observe(state: Path) -> dict[str, object]:
    hypervisor = Hypervisor("lone", state)
    hypervisor.paths.root.mkdir(parents=True)
    egress, gateway = Egress(hypervisor.paths), state / "gateway"
    # The gateway sends even packets for 127.0.0.1 to the router.
    network = f"""touch {gateway}; unshare --net={gateway} true
        ip link add outer up type bridge; ip link add port up master outer type veth peer name eth1 netns {gateway}
        nsenter --net={gateway} sh -ec 'ip address add 172.20.1.10/24 dev eth1; ip link set eth1 up
            ip route add default via 172.20.1.2; echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet'"""
    subprocess.run(["sh", "-ec", network], check=True)

    def ask(line: str, seconds: int = 20) -> str:
        return children.ask(["nsenter", f"--net={gateway}", "timeout", str(seconds), "busybox", *line.split()]).stdout

    def page(host: object, seconds: int = 20) -> str:
        return ask(f"wget -q -Y off -O - http://{host}/", seconds).strip()

    try:
        seen: dict[str, object] = {"before": page(ADDRESS, 1)}
        egress.start(CONFIG)
        seen["page"] = wait_for(lambda: page(ADDRESS) == "outside", 20)
        seen["name"] = ADDRESS in ask(f"nslookup -type=a {NAME} {NAME_SERVER}")
        seen["loopback"] = "".join(page(host, 1) for host in (UPLINK, NAME_SERVER, "127.0.0.1"))
        first = egress.processes()
        egress.start(CONFIG)
        seen["kept running"] = egress.processes() == first
        subprocess.run(["ip", "link", "set", CONFIG.port, "nomaster"], check=True)
        egress.start(CONFIG)
        seen["reconnected"] = wait_for(lambda: page(ADDRESS) == "outside", 20)
        seen["reported"] = any("slirp4netns" in line for line in hypervisor.leftovers())
    finally:
        left = hypervisor.remove()
    return seen | {"left": left, "port gone": wait_for(lambda: CONFIG.port not in egress.links(), 20)}


EXPECTED = {"before": "", "loopback": "", "left": []} | dict.fromkeys(
    ("page", "name", "kept running", "reconnected", "reported", "port gone"), True
)


def on_an_isolated_host(state: Path) -> dict[str, object]:
    with isolated_host() as host:
        command = [*host, sys.executable, "-m", "tests.engine.egress_router", str(state)]
        done = children.ask(command, env=children.environment(**children.modules()))
    assert done.returncode == 0, done.stderr
    return dict(json.loads(done.stdout))


if __name__ == "__main__":
    print(json.dumps(observe(Path(sys.argv[1]))))
