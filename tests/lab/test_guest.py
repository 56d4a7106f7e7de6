"""The guest for instances under QEMU alone, with Debian's kernel and with the kernel for emulated VMs."""

from __future__ import annotations

import gzip
import json
import os
import socket
import subprocess
from pathlib import Path

import pytest

from halab import children
from halab.host.waiting import wait_for
from halab.image import build, spec

pytestmark = [
    pytest.mark.long("vms"),
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]
NAME = "It's $(mine)"
TOOLS = "lsblk -nd -o NAME /dev/vda; blkid -L config-2; curl -s localhost/name; ping -qc1 localhost >/dev/null"


def config_drive(folder: Path) -> Path:
    children.ask(["ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", folder / "key"])
    (latest := folder / "drive/openstack/latest").mkdir(parents=True)
    keys = {"mine": (folder / "key.pub").read_text()}
    described = {"uuid": "1", "name": NAME, "hostname": "vm.novalocal", "public_keys": keys, "meta": {"name": "no"}}
    (latest / "meta_data.json").write_text(json.dumps(described))
    (latest / "user_data").write_text("#!/bin/sh\necho ran >>/tmp/marks\n")
    children.ask(["genisoimage", "-quiet", "-J", "-r", "-V", "config-2", "-o", folder / "drive.iso", folder / "drive"])
    return folder / "drive.iso"


@pytest.mark.parametrize("layer", [spec.guest, spec.guest_kernel], ids=["debian", "compiled"])
def test_it_takes_a_key_runs_its_user_data_once_and_obeys_the_power_button(layer, tmp_path: Path) -> None:
    guest, kernel = (folder / "root" for folder in build([spec.guest(), layer()]))
    (disk := tmp_path / "disk").write_bytes(gzip.decompress((guest / "disk.gz").read_bytes()))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    machine = (
        f"qemu-system-x86_64 -m 128 -nodefaults -display none -monitor stdio -kernel {kernel}/vmlinux "
        f"-initrd {guest}/initrd -append console=ttyS0 -device virtio-rng -drive file={disk},format=raw,if=virtio "
        f"-cdrom {config_drive(tmp_path)} -nic user,model=virtio,restrict=on,hostfwd=tcp:127.0.0.1:{port}-:22"
    )
    login = f"ssh -F none -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -i {tmp_path}/key -p {port}"
    for boot in ("first", "second"):
        (console := tmp_path / boot).touch()
        command = [*machine.split(), "-serial", f"file:{console}"]
        with children.start(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as qemu:
            try:
                assert wait_for(lambda: b"vm is up" in console.read_bytes(), 60), console.read_text()
                script = f"PATH=$PATH:/sbin; set -e; sudo id -u; cat /tmp/marks; {TOOLS}"
                done = children.ask([*login.split(), "tiny@127.0.0.1", script])
                assert (done.stdout.splitlines(), done.returncode) == (["0", "ran", "vda", "/dev/sr0", NAME], 0), (
                    done.stderr
                )
                qemu.stdin.write(b"system_powerdown\n")
                qemu.stdin.flush()
                assert qemu.wait(60) == 0
            finally:
                qemu.kill()
