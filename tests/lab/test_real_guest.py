"""A Debian guest with cloud-init, which the stack file names by a URL, in a cloud that plain `pulumi up` builds.

The tests share one server, and run in order.
"""

from __future__ import annotations

import base64
import hashlib
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import openstack.exceptions
import pytest

from halab import Cloud, children
from halab.fault import Scenario, faults
from halab.host.waiting import wait_for
from halab.image import build as build_layers
from halab.image import cache_root, spec
from halab.project import ROOT
from tests.engine.cli import build
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described, sh
from tests.lab.instances import ONE_CONTROLLER
from tests.lab.support.own_changes import change
from tests.lab.support.plain_pulumi import UP, pulumi, with_pulumi

pytestmark = [*build.needed(), pytest.mark.long("guests"), pytest.mark.timeout(2 * LIMIT)]

_PACKAGES = (
    "cloud-guest-utils cloud-init dbus dhcpcd-base e2fsprogs fdisk grub-common grub-pc-bin initramfs-tools iproute2 "
    "linux-image-cloud-amd64 netplan.io openssh-server sudo systemd-sysv udev"
)
_TREE = spec.Layer("debian-guest", "layer-install.sh", ("tree.sh",), {"PACKAGES": _PACKAGES}, {"BELOW": spec.DEBIAN})
_USER_DATA = b"#cloud-config\nruncmd:\n  - echo once >>/home/debian/runs\n"
#: Seconds. The guest is emulated.
_BOOT = 900


@contextmanager
def served(folder: Path) -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=str(folder))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def make_image(folder: Path) -> Path:
    (tree,) = build_layers([_TREE])
    folder.mkdir()
    image = folder / "debian.qcow2"
    subprocess.run([Path(__file__).with_name("debian_guest.sh"), tree / "root", folder, image], check=True)
    return image


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    """Nobody serves the image once the cloud is built."""
    with described("guests", ONE_CONTROLLER) as made:
        made = with_pulumi(made)
        image = make_image(made.folder / "image")
        with image.open("rb") as content:
            checksum = hashlib.file_digest(content, "sha256").hexdigest()
        try:
            with served(image.parent) as url:
                change(made, f"images: {{debian: {{source: '{url}/{image.name}', checksum: '{checksum}'}}}}")
                pulumi(made, f"stack init {made.stack}")
                pulumi(made, "config set overcommit true")
                pulumi(made, UP)
            yield made
        finally:
            for downloaded in (cache_root() / "guests").glob(f"{checksum}*"):
                downloaded.unlink()


@pytest.fixture(scope="module")
def attached(lab: Cli) -> Iterator[Cloud]:
    with attach(lab) as cloud:
        yield cloud


def create_server(cloud: Cloud, flavor: str, **values: Any) -> Any:
    api = cloud.openstack()
    image, size = api.image.find_image("debian"), api.compute.find_flavor(flavor)
    return api.compute.create_server(name="debian", image_id=image.id, flavor_id=size.id, **values)


@dataclass(frozen=True)
class Guest:
    lab: Cli
    server: str
    address: str

    def ssh(self, command: str) -> subprocess.CompletedProcess[str]:
        """Through the floating IP. It fails if the host key is not that of the first login."""
        options = ["-F", "none", "-i", self.lab.folder / "key", "-o", "BatchMode=yes", "-o", "ConnectTimeout=20"]
        options += ["-o", "StrictHostKeyChecking=accept-new", "-o", f"UserKnownHostsFile={self.lab.folder}/known"]
        login = [ROOT / "halab", "env", "--", "ssh", *options, f"debian@{self.address}", command]
        return children.ask(login, env=self.lab.environment, timeout=_BOOT)

    def told(self, command: str) -> str:
        done = self.ssh(command)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    def await_boot(self) -> None:
        answers = wait_for(lambda: self.ssh("true").returncode == 0, _BOOT, 10)
        assert answers, self.lab.openstack(f"console log show --lines 80 {self.server}")
        assert self.told("cloud-init status --wait").endswith("status: done")


@pytest.fixture(scope="module")
def guest(lab: Cli, attached: Cloud) -> Guest:
    api = attached.openstack()
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", lab.folder / "key"], check=True)
    api.compute.create_keypair(name="mine", public_key=(lab.folder / "key.pub").read_text())
    group = api.network.create_security_group(name="ssh")
    api.network.create_security_group_rule(security_group_id=group.id, direction="ingress", protocol="tcp")
    port = api.network.create_port(network_id=api.network.find_network("private").id, security_group_ids=[group.id])
    user_data = base64.b64encode(_USER_DATA).decode()
    server = create_server(attached, "debian", networks=[{"port": port.id}], key_name="mine", user_data=user_data)
    floating = api.network.create_ip(floating_network_id=api.network.find_network("outer").id, port_id=port.id)
    api.compute.wait_for_server(server, wait=_BOOT)
    booted = Guest(lab, server.id, floating.floating_ip_address)
    booted.await_boot()
    return booted


def test_it_takes_its_key_and_user_data_and_answers_on_a_floating_ip(guest: Guest) -> None:
    assert guest.told("hostname; cat runs").split() == ["debian", "once"]


def test_it_grows_its_file_system_from_the_image_s_size_to_the_flavor_s(guest: Guest) -> None:
    mebibytes = int(guest.told("df -m --output=size /").split()[-1])
    assert 2900 < mebibytes < 3072


def test_it_survives_an_evacuation_with_its_file(attached: Cloud, guest: Guest) -> None:
    nova = attached.openstack().compute
    boot_id = guest.told("echo mine >file; sync; cat /proc/sys/kernel/random/boot_id")
    victim = attached.node(nova.get_server(guest.server).compute_host)
    with Scenario(attached, {}) as run:
        with run.inject(faults.PowerOff(victim)):
            run.wait_fenced(victim)
        guest.await_boot()
    assert nova.get_server(guest.server).compute_host != victim.name
    assert guest.told("cat /proc/sys/kernel/random/boot_id") != boot_id
    assert guest.told("cat file runs").split() == ["mine", "once"]
    attached.wait_healthy(600)


def test_nova_says_why_it_refuses_too_small_a_flavor(attached: Cloud) -> None:
    with pytest.raises(openstack.exceptions.BadRequestException, match="memory is too small for requested image"):
        create_server(attached, "small", networks="none")


def test_a_server_that_no_compute_has_the_memory_for_is_not_started(attached: Cloud) -> None:
    nova = attached.openstack().compute
    nova.create_flavor(name="vast", ram=attached.topology.node("compute-1").memory, vcpus=1, disk=3)
    server = create_server(attached, "vast", networks="none")
    failed = nova.wait_for_server(server, status="ERROR", failures=["ACTIVE"], wait=_BOOT)
    assert "No valid host" in failed.fault["message"]
    assert attached.status().healthy


def test_a_reset_takes_the_servers_and_keeps_the_image(lab: Cli, attached: Cloud) -> None:
    api = attached.openstack()
    image = api.image.find_image("debian")
    api.image.delete_image(image)
    assert lab.reset()["restored"] == ""
    assert list(api.compute.servers()) == []
    stored = sh(attached, "storage-1", f"sha512sum /srv/halab/glance/{image.id}").split()[0]
    assert stored == api.image.get_image(image.id).hash_value
