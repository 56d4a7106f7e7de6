"""The XML of domains, networks, volumes and pools, as pulumi-libvirt 0.5.4 writes it, and the seed's image."""

from __future__ import annotations

import pytest
from lxml import etree

from halab.components.nodes.cmdline import canonical
from halab.components.nodes.stylesheet import stylesheet
from halab.embedded.providers.libvirt.domain import Domain
from halab.embedded.providers.libvirt.domain_xml import VolumeRef, command_line, domain_xml, split_command_line
from halab.embedded.providers.libvirt.network import Network, network_xml
from halab.embedded.providers.libvirt.pool import pool_xml
from halab.embedded.providers.libvirt.seed import seed_files, seed_iso
from halab.embedded.providers.libvirt.volume import volume_xml
from halab.embedded.providers.libvirt.xml import render
from halab.embedded.providers.schema import check
from halab.provider import Props, ProviderError


def same(tree: etree._Element | str, golden: str) -> bool:
    text = tree if isinstance(tree, str) else etree.tostring(tree, encoding="unicode")
    assert etree.canonicalize(text, strip_text=True) == etree.canonicalize(golden, strip_text=True)
    return True


def domain(**inputs: object) -> Props:
    return check("Domain", Domain.fields, {"name": "d", **inputs})


DEFAULT = """
<domain type="kvm">
  <name>d</name>
  <memory unit="MiB">512</memory>
  <vcpu>1</vcpu>
  <os><type machine="pc-i440fx-10.0">hvm</type></os>
  <features><pae/><acpi/><apic/></features>
  <cpu/>
  <devices>
    <channel type="unix"><target type="virtio" name="org.qemu.guest_agent.0"/></channel>
    <graphics type="spice" autoport="yes"/>
    <rng model="virtio"><backend model="random">/dev/urandom</backend></rng>
  </devices>
</domain>"""


def test_a_domain_with_nothing_said_is_the_plugins_default() -> None:
    assert same(domain_xml(domain(), machine="pc-i440fx-10.0"), DEFAULT)


MACHINE: Props = {
    "type": "qemu",
    "description": "node c1",
    "memory": 2048,
    "vcpu": 2,
    "arch": "x86_64",
    "cpu": {"mode": "maximum"},
    "kernel": "/pool/vmlinuz",
    "initrd": "/pool/initrd",
    "cmdlines": [{"root": "/dev/vda", "console": "tty0"}, {"console": "ttyS0"}, {"_": "quiet ro"}],
    "disks": [{"volumeId": "/pool/root"}, {"volumeId": "/pool/data"}],
    "networkInterfaces": [{"networkId": "uuid-1", "mac": "52:54:00:aa:bb:01"}],
    "consoles": [{"type": "pty", "targetType": "serial", "targetPort": "0"}],
}
WHOLE = """
<domain type="qemu">
  <name>d</name>
  <description>node c1</description>
  <memory unit="MiB">2048</memory>
  <vcpu>2</vcpu>
  <os>
    <type arch="x86_64" machine="pc">hvm</type>
    <kernel>/pool/vmlinuz</kernel>
    <initrd>/pool/initrd</initrd>
    <cmdline>console=tty0 console=ttyS0 quiet ro root=/dev/vda</cmdline>
  </os>
  <features><pae/><acpi/><apic/></features>
  <cpu mode="maximum"/>
  <devices>
    <disk type="volume" device="disk">
      <driver name="qemu" type="qcow2"/><source pool="p" volume="root"/><target dev="vda" bus="virtio"/>
    </disk>
    <disk type="volume" device="disk">
      <driver name="qemu" type="raw"/><source pool="p" volume="data"/><target dev="vdb" bus="virtio"/>
    </disk>
    <disk type="file" device="cdrom">
      <driver name="qemu" type="raw"/><source file="/pool/seed.iso"/><target dev="hdd" bus="ide"/>
      <serial>cloudinit</serial>
    </disk>
    <interface type="network">
      <mac address="52:54:00:AA:BB:01"/><source network="lab"/><model type="virtio"/>
    </interface>
    <console><target type="serial" port="0"/></console>
    <channel type="unix"><target type="virtio" name="org.qemu.guest_agent.0"/></channel>
    <graphics type="spice" autoport="yes"/>
    <rng model="virtio"><backend model="random">/dev/urandom</backend></rng>
  </devices>
</domain>"""


def whole(inputs: Props) -> etree._Element:
    return domain_xml(
        inputs,
        machine="pc",
        volumes={"/pool/root": VolumeRef("p", "root", "qcow2"), "/pool/data": VolumeRef("p", "data", "raw")},
        networks={"uuid-1": "lab"},
        seed="/pool/seed.iso",
    )


def test_everything_a_machine_can_say_is_in_its_xml() -> None:
    assert same(whole(domain(**MACHINE)), WHOLE)


@pytest.mark.parametrize(
    "inputs", [{"firmware": "/a.fd"}, {"disks": [{"file": "/a.iso"}]}, {"video": {"type": "none"}}]
)
def test_what_no_node_has_is_left_to_the_official_plugin(inputs: Props) -> None:
    with pytest.raises(ProviderError, match=r"does not implement input .*: use --engine cli"):
        domain(**inputs)


@pytest.mark.parametrize(
    "arguments",
    [[], ["quiet"], ["console=tty0", "console=ttyS0", "ro", "quiet", "root=/dev/vda", "a=b=c"], ["x=", "y"]],
)
def test_the_programs_command_lines_read_back_as_written(arguments: list[str]) -> None:
    lines = canonical(arguments)
    assert split_command_line(command_line(lines)) == lines


def test_the_stacks_stylesheet_makes_of_it_what_the_design_wants() -> None:
    xslt = stylesheet(
        "domain",
        uuid="6f054409-3acf-48dd-9551-3e72e4701267",
        stack="s",
        node="c1",
        pool="/pool",
        cache="unsafe",
        translations="256",
    )
    text = render(whole(domain(**MACHINE)), {"name": "d", "xml": {"xslt": xslt}})
    tree = etree.fromstring(text)
    assert tree.findtext("uuid") == "6f054409-3acf-48dd-9551-3e72e4701267"
    source = tree.find("devices/disk/source")
    assert source is not None
    assert source.get("file") == "/pool/root"
    assert [disk.get("type") for disk in tree.findall("devices/disk")] == ["file"] * 3
    assert tree.find("devices/graphics") is None
    log = tree.find("devices/console/log")
    assert log is not None
    assert log.get("file") == "/var/log/libvirt/qemu/d-console.log"


def network(**inputs: object) -> Props:
    return check("Network", Network.fields, {"name": "n", **inputs})


def test_the_host_has_the_first_address_of_an_isolated_network() -> None:
    inputs = network(mode="none", bridge="hb0", addresses=["10.9.0.0/24"], dhcp={"enabled": False})
    golden = """
    <network><name>n</name><bridge name="hb0" stp="on"/><ip family="ipv4" address="10.9.0.1" prefix="24"/></network>"""
    assert same(network_xml(inputs), golden)


@pytest.mark.parametrize("inputs", [{}, {"mode": "route"}, {"mode": "none", "addresses": ["10.9.0.0/24"]}])
def test_a_network_with_a_way_out_or_dhcp_is_refused(inputs: Props) -> None:
    with pytest.raises(ProviderError, match="only mode none, without DHCP"):
        network_xml(network(**inputs))


def test_volumes_and_pools_are_written_as_the_plugin_does() -> None:
    golden = """
    <volume>
      <name>v</name><capacity unit="bytes">1024</capacity>
      <target><format type="qcow2"/><permissions><mode>644</mode></permissions></target>
    </volume>"""
    assert same(volume_xml("v", capacity=1024, format_="qcow2"), golden)
    pool = '<pool type="dir"><name>p</name><target><path>/p</path></target></pool>'
    assert same(pool_xml({"name": "p", "target": {"path": "/p"}}), pool)
    with pytest.raises(ProviderError, match=r"target\.path is missing"):
        pool_xml({"name": "p"})


def test_a_seed_holds_what_was_put_into_it() -> None:
    inputs = {"userData": "#cloud-config\n" + "ü" * 5000, "metaData": "instance-id: i\n"}
    image = seed_iso(inputs)
    assert image[0x8028 : 0x8028 + 6] == b"cidata"
    assert seed_files(image) == inputs | {"networkConfig": ""}
    with pytest.raises(ProviderError, match="not a cloud-init seed"):
        seed_files(b"\0" * 100_000)
