"""libvirt's binding in a helper process. The helper runs against libvirt's driver for tests."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from halab import children, tools
from halab.embedded.providers.libvirt.helper import Helper, LibvirtError, Module
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.provider import ProviderError

pytestmark = pytest.mark.skipif(not tools.are_made(), reason="needs halab's tools")
URI = "test:///default"


@pytest.fixture
def binding() -> Iterator[Module]:
    helper = Helper(tools.root() / tools.PYTHON)
    yield Module(helper, "libvirt")
    helper.process.kill()
    helper.process.wait()


def test_objects_values_and_constants_are_those_of_the_binding(binding: Module) -> None:
    connection = binding.open(URI)
    (domain,) = connection.listAllDomains(binding.VIR_CONNECT_LIST_DOMAINS_ACTIVE)
    assert (domain.name(), domain.state()[0]) == ("test", 1)
    assert connection.domainListGetStats([domain], flags=0)[0][0].name() == "test"
    pool = connection.listAllStoragePools()[0]
    assert pool.createXML("<volume><name>disk</name><capacity>1</capacity></volume>").key().endswith("/disk")


def test_an_error_has_libvirts_code_and_words(binding: Module) -> None:
    connection = binding.open(URI)
    with pytest.raises(binding.libvirtError, match="Domain not found") as raised:
        connection.lookupByName("absent")
    assert raised.value.get_error_code() == binding.VIR_ERR_NO_DOMAIN == 42
    assert raised.value.get_error_message() == str(raised.value)
    with pytest.raises(TypeError):
        connection.lookupByName()


def test_an_error_has_every_detail_that_the_source_asks_one_for() -> None:
    source = "".join(file.read_text() for file in (ROOT / "src/halab").rglob("*.py"))
    asked = set(re.findall(r"\.(get_(?:error_\w+|int\d|str\d))\(", source))
    assert "get_error_code" in asked
    assert asked - set(dir(LibvirtError)) == set()


def test_threads_get_their_own_answers(binding: Module) -> None:
    connection = binding.open(URI)

    def define(name: str) -> str:
        return str(connection.networkDefineXML(f"<network><name>{name}</name></network>").name())

    names = [f"network-{number}" for number in range(200)]
    with ThreadPoolExecutor(16) as pool:
        assert list(pool.map(define, names)) == names


def test_an_object_that_is_dropped_here_is_dropped_there(binding: Module) -> None:
    connection = binding.open(URI)
    connection.lookupByName("test").name()
    assert connection.close() == 0  # The number of references that are left.


def test_a_helper_that_has_died_is_an_error_with_advice(binding: Module) -> None:
    connection = binding.open(URI)
    binding._helper.process.kill()
    binding._helper.process.wait()
    with pytest.raises(ProviderError, match="has ended during getURI; run the command again"):
        connection.getURI()


def test_the_helper_ends_with_a_halab_that_is_killed() -> None:
    program = (
        "import os, sys; from halab.embedded.providers.libvirt.helper import Helper, Module\n"
        f"helper = Helper({str(tools.root() / tools.PYTHON)!r}); connection = Module(helper, 'libvirt').open({URI!r})\n"
        "print(helper.process.pid, flush=True); os.kill(os.getpid(), 9)"
    )
    pid = int(children.ask([sys.executable, "-c", program], env=children.environment(**children.modules())).stdout)
    assert wait_for(lambda: not Path(f"/proc/{pid}/cwd").exists(), 30)


@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")
def test_a_helper_that_is_started_within_a_clouds_network_is_outside_it() -> None:
    def start_within() -> Helper:
        os.unshare(os.CLONE_NEWNET)
        return Helper(tools.root() / tools.PYTHON)

    helper = children.in_thread(start_within).result()
    with helper.process:
        network = os.readlink(f"/proc/{helper.process.pid}/ns/net")
        helper.process.kill()
    assert network == os.readlink("/proc/self/ns/net")
