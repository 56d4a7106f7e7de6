"""A built image boots directly with the seed on its IDE cdrom, as an operator and a recipe need it: keys, addresses,
console, machine-id, disk. Plain QEMU in a network namespace of its own: what the image does, without halab around it.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.children import which
from halab.host import probe
from halab.image import build, spec
from tests.lab.plain_qemu import LIMIT, UUID, Guest

pytestmark = [pytest.mark.thorough, pytest.mark.timeout(1500)]


@pytest.fixture(scope="module")
def guest(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guest]:
    """One whose power was cut in its first boot: whatever it is asked, it came up all the same."""
    guest = Guest(tmp_path_factory.mktemp("guest"))
    try:
        guest.until("an answer over ssh", lambda: guest.ssh("true").returncode == 0)
        guest.cut_power()
        guest.booted()
        yield guest
    finally:
        guest.power_off()


def test_the_seed_is_applied_and_nothing_failed(guest: Guest) -> None:
    assert guest.told("cloud-init status") == "status: done"
    assert guest.told("systemctl --failed --no-legend --plain") == ""
    assert guest.told("hostname") == "gateway-1"
    assert guest.told("cat /root/copied") == "by the seed"
    assert "10.0.2.15/24" in guest.told("ip -br address show eth0")
    assert guest.told("ip route show default").startswith("default via 10.0.2.2")


def test_the_host_key_is_the_supplied_one_and_a_password_is_no_way_in(guest: Guest) -> None:
    # The known_hosts file holds only the supplied key, so every login above has verified it.
    assert guest.told("ls /etc/ssh/ssh_host_*") == "/etc/ssh/ssh_host_ed25519_key\n/etc/ssh/ssh_host_ed25519_key.pub"
    settings = guest.told("sshd -T | grep -E '^(passwordauthentication|kbdinteractiveauthentication|permitrootlogin) '")
    assert settings.split() == [
        *("permitrootlogin", "without-password"),
        *("passwordauthentication", "no"),
        *("kbdinteractiveauthentication", "no"),
    ]


def test_the_root_filesystem_fills_an_overlay_larger_than_the_image(guest: Guest) -> None:
    assert int(guest.told("stat -f -c %b / | awk '{print $1 * 4096}'")) > 9 << 30


def test_services_wait_for_their_step(guest: Guest) -> None:
    assert guest.ssh("systemctl is-active dnsmasq nftables haproxy").stdout.split() == ["inactive"] * 3
    assert (
        guest.told("systemctl start haproxy && systemctl enable haproxy && systemctl is-enabled haproxy") == "enabled"
    )


def test_the_serial_console_gives_a_root_shell_at_the_first_enter(guest: Guest) -> None:
    with socket.socket(socket.AF_UNIX) as console:
        console.connect(f"{guest.folder}/console")
        console.settimeout(LIMIT)
        console.sendall(b"\r")
        seen = b""
        while b"# " not in seen:
            seen += console.recv(4096)
        console.sendall(b"echo $(id -un)-$((6 * 7)); exit\r")
        while b"root-42" not in seen:
            seen += console.recv(4096)


@pytest.mark.long("vms", alone=True)
def test_the_machine_id_is_the_domains_and_survives_a_power_cut_as_all_else_does(guest: Guest) -> None:
    assert guest.told("cat /etc/machine-id") == UUID.replace("-", "")
    guest.cut_power()
    guest.booted()
    assert guest.told("cat /etc/machine-id") == UUID.replace("-", "")
    assert guest.told("cloud-init status") == "status: done"
    assert "10.0.2.15/24" in guest.told("ip -br address show eth0")


def test_the_guest_of_the_kvm_probe_reaches_userspace_with_the_kernel_of_an_image(tmp_path: Path) -> None:
    build([spec.disk("gateway")])
    qemu = which("qemu-system-x86_64")
    assert qemu is not None
    (tmp_path / "initrd").write_bytes(probe.initrd())
    alive, seen, _ = probe._boot_kernel(qemu, probe.kernels()[0], tmp_path, "tcg", 250)
    assert alive, seen
