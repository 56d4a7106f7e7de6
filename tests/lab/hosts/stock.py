"""The stock host as one of a rack's hosts, set up as docs/guides/hosts.md says. halab logs in as a user with sudo."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.lab.hosts.rack import Host, network_of, sh
from tests.stock.host import TAP, StockHost, installed

_SETUP = """DEBIAN_FRONTEND=noninteractive apt-get -qy --no-download install fence-virtd iputils-ping python3 socat sudo
useradd --create-home --groups libvirt admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
echo {key} | install -D /dev/stdin /home/admin/.ssh/authorized_keys"""


class Stock(Host):
    """`machine` is reached by a second NIC, also while the host is cut off."""

    user, domain_type = "admin", "kvm"
    machine: StockHost

    def sh(self, script: str) -> str:
        return self.machine.run(script).strip()

    @contextmanager
    def installed(self) -> Iterator[None]:
        (network := self.folder / "network").mkdir()
        (network / "0.network").write_text(f"[Match]\nMACAddress={self.mac}\n[Network]\nAddress={self.address}/24\n")
        places = {network: Path("/usr/local/lib/systemd/network")}
        with installed(places, 4096, real_time=True, mac=self.mac) as self.machine, super().installed():
            self.machine.install_libvirtd()
            self.sh(_SETUP.format(key=shlex.quote((self._rack.folder / "login.pub").read_text())))
            yield
            assert (self.machine.denials(), self.sh("find /etc/apparmor.d/libvirt -name 'libvirt-*'")) == ([], "")

    def host_key(self) -> str:
        return self.sh("cat /etc/ssh/ssh_host_ed25519_key.pub")

    def _start(self) -> None:
        self._running.callback(self.machine.power_off)
        self.machine.power_on()
        self._running.callback(self.machine.run, "sync", 0, 255)
        sh(network_of(self.machine.pid), f"ip link set {TAP} netns {self._rack.switch_pid} name {self.port}")
