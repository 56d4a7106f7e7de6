"""A built image under plain QEMU, in a network namespace of its own and without halab around it."""

import base64
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from halab.components.nodes.cmdline import GUEST
from halab.embedded.providers.libvirt.seed import seed_iso
from halab.image import build, spec
from halab.image.cache import FILES
from tests import qemu_monitor

UUID = "5e1f1e5a-0c3d-4f6e-9b57-6d1c7a0e2f11"
MAC = "52:54:00:12:34:56"
#: Seconds; alone on the small machine a boot takes 13, beside a cloud that comes up ten times that.
LIMIT = 400.0


def key_pair() -> tuple[str, str]:
    """A private key in OpenSSH's format and its public line."""
    key = Ed25519PrivateKey.generate()
    private = key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()).decode()
    return private, key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


class Guest:
    """A node under QEMU's user network: port 22 of the guest is 2222 inside the namespace."""

    def __init__(self, folder: Path, name: str = "gateway", cpu: str = "qemu64") -> None:
        self.folder = folder
        image = build([spec.disk(name)])[0]
        qcow2, kernel, initrd = (image / name for name in FILES)
        login, login_public = key_pair()
        host, host_public = key_pair()
        self.key = folder / "key"
        self.key.touch(0o600)
        self.key.write_text(login)
        (folder / "known_hosts").write_text(f"[127.0.0.1]:2222 {host_public}\n")
        user_data = {
            "ssh_keys": {"ed25519_private": host, "ed25519_public": host_public},
            "users": [{"name": "root", "lock_passwd": False, "ssh_authorized_keys": [login_public]}],
            "write_files": [
                {"path": "/root/written", "encoding": "b64", "content": base64.b64encode(b"by the seed").decode()}
            ],
            "runcmd": [["sh", "-c", "cp /root/written /root/copied"]],
        }
        network = {
            "version": 2,
            "ethernets": {
                "lan": {
                    "match": {"macaddress": MAC},
                    "addresses": ["10.0.2.15/24"],
                    "routes": [{"to": "0.0.0.0/0", "via": "10.0.2.2"}],
                }
            },
        }
        seed = folder / "seed.iso"
        seed.write_bytes(
            seed_iso(
                {
                    "userData": "#cloud-config\n" + yaml.safe_dump(user_data),
                    "metaData": yaml.safe_dump({"instance-id": "one", "local-hostname": "gateway-1"}),
                    "networkConfig": yaml.safe_dump(network),
                }
            )
        )
        disk = folder / "root.qcow2"
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", qcow2, disk, "10G"], check=True)
        qemu = ["qemu-system-x86_64", "-machine", "pc,accel=tcg", "-m", "1024", "-nodefaults", "-display", "none"]
        qemu += ["-cpu", cpu, "-monitor", f"unix:{folder}/monitor,server=on,wait=off"]
        qemu += ["-uuid", UUID, "-kernel", str(kernel), "-initrd", str(initrd), "-append", " ".join(GUEST)]
        qemu += ["-drive", f"file={disk},if=virtio,format=qcow2,cache=unsafe"]
        qemu += ["-drive", f"file={seed},if=none,id=seed,media=cdrom,readonly=on,format=raw"]
        qemu += ["-device", "ide-cd,bus=ide.1,unit=1,drive=seed"]
        qemu += ["-netdev", "user,id=lan,hostfwd=tcp:127.0.0.1:2222-:22"]
        qemu += ["-device", f"virtio-net-pci,netdev=lan,mac={MAC}"]
        qemu += [
            "-chardev",
            f"socket,id=console,path={folder}/console,server=on,wait=off",
            "-serial",
            "chardev:console",
        ]
        self.command = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *qemu]
        self.power_on()

    def power_on(self) -> None:
        with (self.folder / "qemu.log").open("a") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stderr=log)

    def power_off(self) -> None:
        self.process.kill()
        self.process.wait()

    def monitor(self, command: str) -> None:
        qemu_monitor.tell(self.folder / "monitor", command)

    def cut_power(self) -> None:
        """In the worst moment: the journal has every file that there is, and the disk not yet what is in them."""
        self.told("echo >/root/last && sync /root/last")
        self.power_off()
        self.power_on()

    def ssh(self, command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        client = ["ssh", "-F", "none", "-p", "2222", "-i", str(self.key), "-o", "BatchMode=yes"]
        client += ["-o", f"UserKnownHostsFile={self.folder}/known_hosts", "-o", "ConnectTimeout=30"]
        enter = ["nsenter", "--net", "--target", str(self.process.pid)]
        return subprocess.run(
            [*enter, *client, "root@127.0.0.1", command], input=stdin, capture_output=True, text=True, timeout=LIMIT
        )

    def told(self, command: str, stdin: str = "") -> str:
        done = self.ssh(command, stdin)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    def until(self, what: str, condition: Callable[[], bool]) -> None:
        end = time.monotonic() + LIMIT
        while not condition():
            if self.process.poll() is not None:
                pytest.fail(f"waited for {what}; qemu ended: {(self.folder / 'qemu.log').read_text()}")
            if time.monotonic() > end:
                pytest.fail(f"waited {LIMIT:.0f} s for {what}; last answer of ssh: {self.ssh('true').stderr}")
            time.sleep(0.5)

    def booted(self) -> None:
        """Returns once the guest answers and cloud-init has ended."""
        self.until("an answer over ssh", lambda: self.ssh("true").returncode == 0)
        self.until("the end of cloud-init", lambda: self.ssh("cloud-init status --wait").returncode in (0, 2))
