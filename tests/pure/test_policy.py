"""What the policy pack objects to, in stacks that halab accepts."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.variant import Variant, load
from policy.rules import RULES
from tests.pure.support.policy import changed
from tests.pure.support.stacks import PROJECT

#: Of every stack that has galera on more than one node, as they come.
ALWAYS = "voters-on-one-host"


def objections(topology: Topology) -> dict[str, list[str]]:
    found = {rule.name: list(rule.objections(topology)) for rule in RULES}
    return {name: texts for name, texts in found.items() if texts}


@pytest.mark.parametrize("variant", Variant)
def test_only_architectures_without_pacemaker_are_objected_to_for_fencing(variant: Variant) -> None:
    expected = {ALWAYS} | ({"fencing"} if variant in (Variant.KEEPALIVED, Variant.ENDPOINT) else set())
    assert objections(derive(load(PROJECT, variant))).keys() == expected


@pytest.mark.parametrize(
    ("file", "broken", "rule", "said", "mended"),
    [
        (
            "examples/Pulumi.endpoint-instances.yaml",
            {"roles__compute__count": 4},
            "odd-voters",
            "ovn has 4 voters: when 2 are lost it stops, as with 3. Set roles.compute.count to 3 or 5.",
            {"roles__compute__count": 5},
        ),
        (
            "Pulumi.collapsed.yaml",
            {"trial": True, "roles__controller__count": 1},
            "no-single-node",
            "Only controller-1 runs galera, rabbitmq, haproxy, keystone, glance, placement: when it is lost, the cloud "
            "has none. Set roles.controller.count to 3, without trial.",
            {"trial": False, "roles__controller__count": 3},
        ),
        (
            "Pulumi.collapsed.yaml",
            {
                "roles__controller__services": ["galera", "rabbitmq", "memcached", "haproxy", "glance", "placement"],
                "roles__identity": {"count": 1, "services": ["keystone"]},
            },
            "no-single-node",
            "Only identity-1 runs keystone: when it is lost, the cloud has none. Set roles.identity.count to 2.",
            {"roles__identity__count": 2},
        ),
        (
            "Pulumi.keepalived.yaml",
            {},
            "fencing",
            "Set cluster and membership: full in roles.controller",
            {
                "roles__controller__cluster": "core",
                "roles__controller__membership": "full",
                # halab says what goes with it: without keepalived, and with haproxy among what Pacemaker manages
                "roles__controller__services": ["galera", "rabbitmq", "memcached", "haproxy", "keystone"],
                "vips": None,
                "cluster__manages": ["haproxy"],
            },
        ),
        (
            "Pulumi.collapsed.yaml",
            {},
            "voters-on-one-host",
            "The 3 nodes of galera are VMs of one host. When it loses power, disk_cache: unsafe has all of them lose "
            "what they confirmed last. Set hypervisor.disk_cache to writeback.",
            {"hypervisor__disk_cache": "writeback"},
        ),
        (
            "Pulumi.collapsed.yaml",
            {"cluster__manages": ["rabbitmq", "haproxy"]},
            "managed-quorum",
            "Once all nodes of galera have stopped, it stays down until somebody runs ./halab recover. Add galera to "
            "cluster.manages.",
            {"cluster__manages": ["galera", "rabbitmq", "haproxy"]},
        ),
        (
            "examples/Pulumi.instances.yaml",
            {"roles__compute__count": 1},
            "evacuation",
            "When compute-1 is lost, no other compute can take its instances. Set roles.compute.count to 2 or more.",
            {"roles__compute__count": 2},
        ),
    ],
    ids=lambda value: value if isinstance(value, str) and "." not in value else "",
)
def test_an_objection_says_what_happens_and_ends_with_the_change_that_it_asks_for(
    file: str, broken: Mapping[str, Any], rule: str, said: str, mended: Mapping[str, Any]
) -> None:
    (text,) = objections(changed(file, **broken))[rule]
    assert text == said or said in text
    assert rule not in objections(changed(file, **{**broken, **mended}))
