"""An instance on nested KVM. The nodes are emulated VMs, and the compute's processor offers AMD's SVM."""

from collections.abc import Iterator
from dataclasses import replace

import pytest
from lxml import etree

from halab import Cloud, children
from halab.fault import workloads
from tests.lab.cli import LIMIT, Cli, cli
from tests.lab.cloud import described, sh

STACK = """
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 4096
        vcpus: 2
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone, glance, placement, nova, neutron, ovn]
      compute: {count: 1, memory: 2048, cluster: core, membership: remote, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
"""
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
    with described("nested", STACK, "qemu") as made:
        stack = replace(made, timeout=3 * LIMIT)
        stack.run("up", "--overcommit", "--until", "machine.ready@compute-1")
        offer_svm(stack, "compute-1")
        stack.run("up", "--overcommit", "--no-verify", "--no-fence-proof", "--no-golden")
        with Cloud.attach("nested", project=stack.workspace.project, state=stack.workspace.state) as cloud:
            cloud.wait_healthy(600)
            yield cloud


def test_status_says_that_instances_run_on_nested_kvm(nested: Cloud) -> None:
    assert "instances: on KVM" in cli(nested).run("status")


def test_nova_boots_an_instance_on_kvm_and_it_answers_through_its_floating_ip(nested: Cloud) -> None:
    with workloads.canary(nested) as instance:
        accelerator = sh(nested, "compute-1", f"virsh qemu-monitor-command --hmp {instance.server} info kvm")
    assert accelerator == "kvm support: enabled"
