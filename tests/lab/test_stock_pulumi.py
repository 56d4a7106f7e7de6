"""`pulumi up` on the stock host, by the README and docs/guides/pulumi.md: one boot, in order and real time."""

import os
import time
from collections.abc import Iterator

import pytest

from halab.backend.deployed import DOMAIN
from halab.host import pins
from halab.image import spec
from tests.engine.cli import build
from tests.stock.cloud import assert_outlives_a_reboot_of_the_host, verified_up
from tests.stock.host import StockHost, booted, cached
from tests.stock.user import User, pulumi_cli

pytestmark = [
    *build.needed(),
    pytest.mark.long("stock-pulumi"),
    pytest.mark.timeout(2 * 3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]
#: What alice's first command would download and build, if the host had a network.
HER_CLONE_AND_CACHE = """cp -a /srv/halab ~alice/halab
mkdir -p ~alice/.cache/halab
ln -s /var/cache/halab/venv /var/cache/halab/tools ~alice/.cache/halab
mv /var/cache/halab/images ~alice/.cache/halab
chown -R alice: ~alice"""


@pytest.fixture(scope="module")
def host() -> Iterator[StockHost]:
    images = cached(map(spec.disk, ("controller", "compute")))
    with pulumi_cli() as cli, booted(images | cli, 6144, real_time=True) as started:
        yield started


def test_the_readme_s_commands_give_a_verified_cloud_on_kvm(host: StockHost) -> None:
    root = User(host)
    root.install_pulumi()
    root.run("cp tests/stock/Pulumi.small.yaml stacks/Pulumi.collapsed.yaml")
    output = root.follow("README.md", "pulumi up")
    assert "nodes: VMs on KVM" in output
    assert "collapsed is verified" in output
    assert [domain["type"] for domain in root.resources(DOMAIN)] == ["kvm", "kvm"]


def test_one_of_its_vms_fences_the_other_and_it_outlives_a_reboot_of_the_host(host: StockHost) -> None:
    verified_up(User(host), "kvm", "--no-golden")
    assert_outlives_a_reboot_of_the_host(User(host))


def test_after_a_snapshot_pulumi_destroy_leaves_nothing(host: StockHost) -> None:
    assert host.leftovers() != []
    User(host).follow("docs/guides/pulumi.md", "pulumi destroy")
    assert host.leftovers() == []
    assert "kept: first" in User(host).run("./halab down")
    assert host.run("ls /var/lib/halab/stacks") == ""


def test_a_developer_who_is_only_in_the_group_libvirt_gets_kvm_and_the_host_s_processors(host: StockHost) -> None:
    host.install_libvirtd()
    host.run(HER_CLONE_AND_CACHE)
    alice = User(host, "alice", "/home/alice/halab", "alice")
    alice.install_pulumi()
    alice.leave_services_out("machine.ready@controller-1")
    assert alice.run("id --groups --name; test ! -w /dev/kvm").split() == ["alice", "libvirt"]
    output = alice.follow("docs/guides/pulumi.md", "stack init alice")
    assert "nodes: VMs on KVM (the system's libvirtd offers it)" in output
    assert [provider["version"] for provider in alice.resources("pulumi:providers:libvirt")] == [
        pins.PLUGINS["libvirt"]
    ]
    # One of the host's three processors is isolated.
    assert alice.run("./halab ssh -s alice controller-1 -- 'systemd-detect-virt; nproc'").split() == ["kvm", "2"]
    assert host.denials() == []


def test_the_developer_s_host_shuts_down_within_two_minutes_although_a_node_runs(host: StockHost) -> None:
    assert host.run("virsh list --name").split() == ["halab-alice-controller-1"]
    began = time.monotonic()
    console = host.shut_down()
    seconds = time.monotonic() - began
    print(f"[stock] shutdown: {seconds:.0f} s")
    assert "Shutdown of guest halab-alice-controller-1 complete" in console
    assert seconds < 120
