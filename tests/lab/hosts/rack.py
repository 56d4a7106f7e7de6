"""Three lab hosts in namespaces, each with its own libvirtd, sshd and BMC, on a switch that leads nowhere else.

No host sees another's folders. halab runs on the first, and only that sees halab's checkout, state and cache.
"""

from __future__ import annotations

import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from halab import children
from halab.image import build, cache_root, spec
from halab.project import ROOT
from tests.lab.isolated import Isolated
from tests.lab.system_libvirtd import system_libvirtd

NAMES = ("lab-1", "lab-2", "lab-3")
_DIES_WITH_US = ("setpriv", "--pdeathsig", "KILL", "--")
_SSHD = """HostKey /etc/ssh/host
AuthorizedKeysFile /etc/ssh/login.pub
PermitRootLogin yes
StrictModes no
UsePAM no
PidFile none
"""
#: halab has to verify host keys although its user does not.
_SSH = "IdentityFile /etc/ssh/login\nUserKnownHostsFile /etc/ssh/known\nStrictHostKeyChecking no\n"
#: Debian 12's default costs a tenth of a second for each of some hundred connections.
_SSH += "KexAlgorithms curve25519-sha256\n"
#: Everything that a cloud could leave on a host.
_REMNANTS = """for kind in list net-list pool-list; do virsh -q -c qemu:///system $kind --all --name; done
ip -o link | cut -d' ' -f2; nft list tables; pgrep -a 'fence_virtd|socat|qemu-system'
find /run/halab /var/lib/libvirt/images /var/log/libvirt/qemu /var/lib/libvirt/dnsmasq 2>/dev/null
systemctl list-units --type=scope --no-legend 2>/dev/null; :"""


def sh(inside: Sequence[str], script: str) -> str:
    done = children.ask([*inside, "sh", "-ec", script], timeout=300)
    assert done.returncode == 0, f"{script}: {done.stderr}"
    return done.stdout.strip()


@contextmanager
def network_namespace(inside: Sequence[str] = ()) -> Iterator[int]:
    """The id of a process in a new network namespace."""
    command = [*_DIES_WITH_US, *inside, "unshare", "--net", "sh", "-c", "ip link set lo up; echo; exec sleep infinity"]
    with children.start(command, stdout=subprocess.PIPE) as holder:
        try:
            assert holder.stdout.readline() == b"\n"
            yield holder.pid
        finally:
            holder.kill()


def network_of(pid: int) -> tuple[str, ...]:
    return "nsenter", f"--net=/proc/{pid}/ns/net", "--"


class Host:
    """`inside` runs a command on it while it is on. `port` is its port at the switch."""

    user, domain_type = "root", "qemu"

    def __init__(self, rack: Rack, number: int) -> None:
        self._rack, self._number, self._boots, self._running = rack, number, 0, ExitStack()
        self.name, self.address, self.bmc = NAMES[number - 1], f"198.51.100.1{number}", f"198.51.100.10{number}"
        self.uri, self.folder = f"qemu+ssh://{self.user}@{self.address}/system", rack.folder / "hosts" / self.name
        self.mac, self.on = f"02:00:00:00:00:0{number}", False
        self.inside: tuple[str, ...] = ()

    @contextmanager
    def installed(self) -> Iterator[None]:
        try:
            self.boot()
            yield
        finally:
            self.kill()

    def host_key(self) -> str:
        return self.sh("cat /etc/ssh/host.pub")

    @property
    def port(self) -> str:
        return f"port{self._number}-{self._boots}"

    @property
    def pid(self) -> int:
        return int(self.inside[2])

    def sh(self, script: str) -> str:
        return sh(self.inside, script)

    def remnants(self) -> list[str]:
        return [line for line in self.sh(f"set +e\n{_REMNANTS}").splitlines() if "halab" in line or line[:2] == "hl"]

    def cut(self) -> None:
        sh(self._rack.switch, f"ip link set {self.port} nomaster")

    def connect(self) -> None:
        sh(self._rack.switch, f"ip link set {self.port} master switch up")

    def kill(self) -> None:
        self._rack.supply.submit(self._running.close).result()
        self.inside, self.on = (), False

    def boot(self) -> None:
        self._boots += 1
        self._rack.supply.submit(self._start).result()
        self.connect()
        self.on = True

    def _start(self) -> None:
        folder = self._rack.folder
        hidden = [folder / "hosts"] if self._number == 1 else [folder, cache_root(), ROOT]
        self.inside = self._running.enter_context(system_libvirtd(self.folder, kvm=False, hidden=hidden))
        peer = f"name eth0 address {self.mac} netns {self.pid}"
        sh(self._rack.switch, f"ip link add {self.port} type veth peer {peer}")
        self.sh(f"ip address add {self.address}/24 dev eth0; ip link set eth0 up")

    def serve_bmc(self, bmc: subprocess.Popen[str]) -> None:
        for request in bmc.stdout:
            if request == "off\n":
                self.kill()
            elif request == "on\n" and not self.on:
                self.boot()
            print("on" if self.on else "off", file=bmc.stdin, flush=True)


@dataclass
class Rack:
    """`supply` is one lasting thread, since a host dies with the thread that started it."""

    folder: Path
    switch_pid: int
    supply: ThreadPoolExecutor
    hosts: tuple[Host, ...] = ()

    @property
    def switch(self) -> tuple[str, ...]:
        return network_of(self.switch_pid)

    @property
    def password_file(self) -> Path:
        return self.folder / "bmc-password"

    def described(self, memory: int, with_bmc: Sequence[str] = ()) -> dict[str, Any]:
        """The value of `hypervisor.hosts`."""
        found: dict[str, Any] = {host.name: {"address": host.address, "memory": memory} for host in self.hosts}
        for host in self.hosts[1:]:
            found[host.name]["uri"] = host.uri
            if host.name in with_bmc:
                found[host.name]["bmc"] = {
                    "address": host.bmc,
                    "user": "admin",
                    "password_file": str(self.password_file),
                }
        return found

    def project(self, stack: str, text: str, **hypervisor: object) -> Isolated:
        """The command line on the first host, for a stack of emulated VMs."""
        tree = yaml.safe_load(text)
        tree["config"]["halab:stack"]["hypervisor"] = {"domain_type": "qemu", **hypervisor}
        made = Isolated(stack, self.folder / stack, host=self.hosts[0].inside)
        made.create_project(yaml.safe_dump(tree), None)
        return made

    def small_cloud(self) -> Isolated:
        """A controller and a compute, whose `hypervisor.uri` is lab-2."""
        build([spec.disk("controller"), spec.disk("compute")])  # no mirror can be reached from the rack
        text, host = (ROOT / "tests/stock/Pulumi.small.yaml").read_text(), self.hosts[1]
        return self.project("small", text, uri=host.uri, domain_type=host.domain_type)

    def remnants(self) -> dict[str, list[str]]:
        return {host.name: found for host in self.hosts if (found := host.remnants())}


def _write_keys(rack: Rack) -> None:
    sh((), f"ssh-keygen -q -t ed25519 -N '' -f {rack.folder}/login")
    for host in rack.hosts:
        (etc := host.folder / "etc/ssh").mkdir(parents=True)
        sh((), f"ssh-keygen -q -t ed25519 -N '' -f {etc}/host; cp {rack.folder}/login.pub {etc}")
        (etc / "sshd_config").write_text(_SSHD)
    etc = rack.hosts[0].folder / "etc/ssh"
    (rack.folder / "login").rename(etc / "login")
    (etc / "ssh_config").write_text(_SSH)


@contextmanager
def rack(second: type[Host] = Host) -> Iterator[Rack]:
    """`second`: the kind of host that lab-2 is."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp")))
        made = Rack(folder, stack.enter_context(network_namespace()), stack.enter_context(ThreadPoolExecutor(1)))
        made.hosts, switch = (Host(made, 1), second(made, 2), Host(made, 3)), made.switch
        made.password_file.write_text(f"it's {time.time_ns() % 10**9}\r\n")
        _write_keys(made)
        # Without a MAC address of its own, the bridge would change the BMCs' whenever a host's port comes or goes.
        sh(switch, "ip link add switch address 02:00:00:00:01:00 up type bridge")
        for host in made.hosts:
            stack.enter_context(host.installed())
        known = "".join(f"{host.address} {host.host_key()}\n" for host in made.hosts)
        (made.hosts[0].folder / "etc/ssh/known").write_text(known)
        for host in made.hosts[1:]:
            sh(switch, f"ip address add {host.bmc}/24 dev switch")
            command = [*switch, "/usr/bin/python3", Path(__file__).with_name("bmc.py"), host.bmc, made.password_file]
            bmc = children.start([*_DIES_WITH_US, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            server = threading.Thread(target=host.serve_bmc, args=[bmc], daemon=True)
            assert stack.enter_context(bmc).stdout.readline() == "ready\n"
            stack.callback(server.join)
            stack.callback(bmc.kill)
            server.start()
        yield made
