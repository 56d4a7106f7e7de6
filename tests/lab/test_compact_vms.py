"""`compact` in emulated VMs. The compute's processor offers AMD's SVM, and the storage node is a real NFS server."""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from lxml import etree

from halab import Cloud, children
from halab.fault import workloads
from halab.verify import volumes
from halab.verify.command import context
from tests.lab.cli import LIMIT, Cli, cli
from tests.lab.cloud import attach, described, sh, shipped
from tests.lab.instances import assert_a_snapshot_keeps_a_volume_s_content
from tests.lab.tenants_data import observe

#: On a lab host a VM inherits SVM or VMX. halab's own model for emulated VMs has neither.
FEATURES = ("svm", "npt", "ssse3", "sse4.1", "sse4.2", "popcnt", "aes", "pclmuldq")
pytestmark = [pytest.mark.long("nested-kvm"), pytest.mark.timeout(4 * LIMIT)]


def virsh(stack: Cli, *arguments: str) -> str:
    done = children.ask(["virsh", "--connect", stack.hypervisor.uri, *arguments])
    assert done.returncode == 0, done.stderr
    return done.stdout


def offer_svm(stack: Cli, node: str) -> None:
    """Redefine the node's processor, and boot the node on it."""
    domain = etree.fromstring(virsh(stack, "dumpxml", "--inactive", stack.workspace.topology.node(node).domain))
    processor = domain.find("cpu")
    processor.find("model").text = "qemu64"
    for feature in FEATURES:
        etree.SubElement(processor, "feature", policy="require", name=feature)
    definition = stack.folder / "domain.xml"
    definition.write_bytes(etree.tostring(domain))
    virsh(stack, "define", str(definition))
    stack.ssh(node, "sync")
    stack.run("node", "off", node)
    stack.run("node", "on", node)


@pytest.fixture(scope="module")
def nested() -> Iterator[Cloud]:
    with described("nested", shipped("compact"), "qemu") as made:
        stack = replace(made, timeout=3 * LIMIT)
        stack.run("up", "--overcommit", "--until", "machine.ready@compute-1")
        offer_svm(stack, "compute-1")
        stack.run("up", "--overcommit", "--no-verify", "--no-fence-proof", "--no-golden")
        with attach(stack) as cloud:
            cloud.wait_healthy(LIMIT)
            yield cloud


def test_status_says_that_instances_run_on_nested_kvm(nested: Cloud) -> None:
    assert "instances: on KVM" in cli(nested).run("status")


def test_nova_boots_an_instance_on_kvm_and_it_answers_through_its_floating_ip(nested: Cloud) -> None:
    with workloads.canary(nested) as instance:
        accelerator = sh(nested, "compute-1", f"virsh qemu-monitor-command --hmp {instance.server} info kvm")
    assert accelerator == "kvm support: enabled"


def test_what_the_clients_of_nfs_have_deleted_is_back_for_them_at_once(nested: Cloud) -> None:
    api, checks = nested.openstack(timeout=LIMIT), context(nested.connection)
    nova, cinder = api.compute, api.block_storage
    image = api.image.create_image("kept", data=b"kept", disk_format="raw", container_format="bare")
    volume = cinder.wait_for_status(cinder.create_volume(size=1), "available", ["error"], 10, LIMIT)
    nested.connection.wait(volumes.write(checks, volume.id, 0, "kept"))
    guest = {"image_id": api.image.find_image("tiny").id, "flavor_id": nova.find_flavor("tiny").id}
    server = nova.wait_for_server(nova.create_server(name="kept", networks="none", **guest), interval=10, wait=LIMIT)
    nested.mark()
    expected = observe(nested, has_booted=True)

    nova.delete_server(server)
    assert_a_snapshot_keeps_a_volume_s_content(nested)
    cinder.delete_volume(volume)
    cinder.wait_for_delete(volume, 10, LIMIT)
    api.image.delete_image(image)
    done = nested.reset()
    print(f"[lab] {done}")

    assert done.restored == ""
    assert api.image.download_image(image.id).content == b"kept"
    assert nested.connection.wait(volumes.read(checks, volume.id, [0], 4)) == ["kept"]
    assert observe(nested, has_booted=True) == expected
    nova.create_volume_attachment(server, volume.id)
    cinder.wait_for_status(cinder.get_volume(volume.id), "in-use", ["error"], 10, LIMIT)
    cinder.wait_for_status(
        cinder.create_snapshot(volume_id=volume.id, is_forced=True), "available", ["error"], 10, LIMIT
    )
