"""The gateway lets in exactly what the services' listeners say, and forwards nothing else."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.services import gateway, haproxy, nova_novncproxy, openstack
from halab.components.variant import OPENABLE, Service, Variant, load
from tests.pure.support.scale import example

PROJECT = Path(__file__).resolve().parents[2]
STACKS = sorted(Variant)


@pytest.fixture(params=STACKS)
def topology(request: pytest.FixtureRequest) -> Topology:
    return derive(load(PROJECT, request.param))


def test_open_are_the_ports_of_the_services_that_the_stack_file_names(topology: Topology) -> None:
    assert gateway.ports(topology) == ()
    opened = replace(topology.stack.networks, open=(Service.KEYSTONE, Service.GLANCE))
    topology = derive(replace(topology.stack, networks=opened))
    wanted = [5000, 9292]
    assert list(gateway.ports(topology)) == wanted
    for node in topology.running(Service.GATEWAY):
        rules = gateway.ruleset(topology, node)
        found = re.findall(r"ip daddr (\S+) tcp dport (\d+) dnat to (\S+):(\d+)", rules)
        assert sorted(int(port) for _, port, _, _ in found) == wanted
        assert {outer for outer, *_ in found} == {str(node.nics[1].ip)}
        for _, port, vip, to in found:
            listener = next(one for one in haproxy.listeners(topology) if one.port == int(port))
            assert (vip, to) == (str(topology.vip(listener.service).ip), port)


def test_of_a_cloud_with_instances_the_dashboard_the_compute_api_and_the_screens_are_open() -> None:
    topology = example("full")
    assert gateway.ports(topology) == (443, nova_novncproxy.PORT, openstack.NOVA.port)


def test_what_can_be_opened_speaks_tls_and_no_other_does() -> None:
    listeners = [one for one in haproxy.listeners(example("full")) if not one.inside]
    assert {one.service for one in listeners if one.tls} == set(OPENABLE)


def test_what_is_not_translated_is_dropped_in_both_chains(topology: Topology) -> None:
    rules = gateway.ruleset(topology, topology.running(Service.GATEWAY)[0])
    for hook in ("input", "forward"):
        assert f"hook {hook} priority filter; policy drop;" in rules
    forward = rules.partition("chain forward {")[2].partition("}")[0]
    accepted = [line.strip() for line in forward.splitlines() if "accept" in line]
    assert accepted == ["ct state established,related accept", "iifname $OUTER oifname $CLOUD ct status dnat accept"]
    outer = [line for line in rules.partition("chain input {")[2].partition("}")[0].splitlines() if "OUTER" in line]
    assert outer == []


def test_every_node_and_vip_has_a_name_and_every_node_its_lease(topology: Topology) -> None:
    text = gateway.dnsmasq(topology, topology.running(Service.GATEWAY)[0])
    for node in topology.nodes:
        assert f"host-record={node.name}.{topology.domain},{node.name},{node.ip}\n" in text
        assert f"dhcp-host={node.nics[0].mac},{node.ip},{node.name},infinite\n" in text
    for vip in topology.vips:
        assert f"host-record={vip.name}.{topology.domain},{vip.ip}\n" in text


def test_addresses_for_strangers_belong_to_no_node_or_vip(topology: Topology) -> None:
    first, last = (topology.cloud.cidr.network_address + offset for offset in gateway.GUESTS)
    taken = [node.ip for node in topology.nodes] + [vip.ip for vip in topology.vips]
    assert first in topology.cloud.cidr
    assert last in topology.cloud.cidr
    assert not [address for address in taken if first <= address <= last]
