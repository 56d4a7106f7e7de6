"""The libvirt provider on libvirt's test driver, and on a private libvirtd."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.embedded.providers import providers
from halab.embedded.providers.libvirt import LibvirtProvider
from halab.embedded.providers.libvirt.host import api
from halab.provider import Call, Created, DiffKind, Props
from tests.engine.private_libvirt import libvirtd

POOL, VOLUME, NETWORK = "libvirt:index/pool:Pool", "libvirt:index/volume:Volume", "libvirt:index/network:Network"
SEED, DOMAIN = "libvirt:index/cloudInitDisk:CloudInitDisk", "libvirt:index/domain:Domain"


class Driver:
    """What the engine does with a provider, step by step."""

    def __init__(self, uri: str) -> None:
        made = providers(uri)["libvirt"]()
        assert isinstance(made, LibvirtProvider)
        made.configure({})
        self.provider = made
        self.call = Call("urn:pulumi:s::p::t::n", 60, lambda _severity, _line: None, threading.Event())

    def create(self, type_: str, inputs: Props) -> Created:
        return self.provider.create(type_, self.call, self.check(type_, inputs), preview=False)

    def check(self, type_: str, inputs: Props) -> Props:
        return self.provider.check(type_, "logical", None, inputs)

    def diff(self, type_: str, made: Created | Props, inputs: Props) -> Mapping[str, DiffKind]:
        outputs = made.outputs if isinstance(made, Created) else made
        return self.provider.diff(type_, "id", {}, outputs, self.check(type_, inputs)).detailed

    def read(self, type_: str, made: Created) -> Props | None:
        return self.provider.read(type_, self.call, made.id, {}, made.outputs)

    def update(self, type_: str, made: Created, inputs: Props) -> Created:
        checked = self.check(type_, inputs)
        outputs = self.provider.update(type_, self.call, made.id, {}, made.outputs, checked, preview=False)
        return Created(made.id, outputs)

    def delete(self, type_: str, made: Created) -> None:
        self.provider.delete(type_, self.call, made.id, {}, made.outputs)


NODE = """
<node>
  <domain type="test"><name>taken</name><memory>1024</memory><os><type>hvm</type></os></domain>
  <network><name>taken</name><bridge name="virbr9"/></network>
  <pool type="dir"><name>taken</name><target><path>/taken</path></target></pool>
</node>"""


@pytest.fixture
def fake(tmp_path: Path) -> Iterator[Driver]:
    """A host of the test driver, in this process's memory, with one thing of each kind that is not ours."""
    (tmp_path / "node.xml").write_text(NODE)
    driver = Driver(f"test://{tmp_path}/node.xml")
    yield driver
    driver.provider.close()


@pytest.fixture(scope="module")
def host() -> Iterator[Hypervisor]:
    with libvirtd("prov") as made:
        yield made


@pytest.fixture
def qemu(host: Hypervisor) -> Iterator[Driver]:
    """A pool `p` on a qemu libvirtd that is found empty and left empty."""
    driver = Driver(host.uri)
    yield driver
    driver.provider.close()
    connection = api().open(host.uri)
    left = [
        one.name()
        for listed in (connection.listAllDomains(), connection.listAllNetworks(), connection.listAllStoragePools())
        for one in listed
    ]
    connection.close()
    assert left == []
    assert list(host.paths.pool.iterdir()) == []


@pytest.fixture
def pool(qemu: Driver) -> Iterator[Created]:
    made = qemu.create(POOL, {"name": "p", "type": "dir", "target": {"path": "/var/lib/libvirt/images/p"}})
    yield made
    qemu.delete(POOL, made)
