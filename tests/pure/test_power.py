"""Power on libvirt's own mock of a hypervisor, whose domains last as long as one connection is open."""

from __future__ import annotations

import threading
from collections.abc import Iterator

import pytest

from halab.backend import power
from halab.backend.libvirt import opened
from halab.backend.power import Power
from halab.components.model.topology import Topology
from halab.errors import HalabError

URI, NODE = "test:///default", "controller-1"


@pytest.fixture
def switch(collapsed: Topology) -> Iterator[Power]:
    node = collapsed.node(NODE)
    nic = f"<interface type='ethernet'><mac address='{node.nics[0].mac}'/><target dev='port7'/></interface>"
    body = f"<name>{node.domain}</name><memory>8192</memory><os><type>hvm</type></os><devices>{nic}</devices>"
    with opened(URI) as host:
        host.connection().defineXML(f"<domain type='test'>{body}</domain>")
        yield Power(collapsed, URI)


def test_a_node_is_off_running_or_paused_and_has_another_id_after_a_restart(switch: Power) -> None:
    assert (switch.states()[NODE], switch.states()["gateway-1"]) == ("shut off", "absent")
    switch.on(NODE)
    first = switch.vms()[NODE]
    assert (first.runs, switch.port(NODE)) == (True, "port7")
    switch.pause(NODE)
    assert switch.states()[NODE] == "paused"
    switch.resume(NODE)
    switch.off(NODE)
    switch.off(NODE)
    assert switch.vms()[NODE].id == ""
    switch.on(NODE)
    assert switch.vms()[NODE].id != first.id


def test_a_refusal_and_a_libvirt_that_hangs_are_errors_that_name_the_node(
    switch: Power, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(HalabError, match="powering on gateway-1: Domain not found"):
        switch.on("gateway-1")
    with pytest.raises(HalabError, match="controller-1 has no port"):
        switch.port(NODE)
    release = threading.Event()
    monkeypatch.setattr(power, "_TIMEOUT", 0.05)
    monkeypatch.setattr(power, "switch_off", lambda domain: release.wait())
    with pytest.raises(HalabError, match=r"powering off controller-1: libvirt at .* did not answer"):
        switch.off(NODE)
    release.set()
