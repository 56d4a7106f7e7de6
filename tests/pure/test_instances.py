"""A cloud that runs instances: what its computes hold, what comes first, what a check leaves behind."""

from __future__ import annotations

import asyncio
import base64
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml
from cryptography import x509
from cryptography.exceptions import InvalidSignature

from halab.backend.kinds import NodeKind
from halab.components.model.secrets import OVN_PEM, Secrets
from halab.components.model.topology import Topology
from halab.components.plan import plan
from halab.components.services import (
    cinder_volume,
    evacuator,
    messaging,
    nova_compute,
    nova_novncproxy,
    openstack,
    provider,
)
from halab.components.variant import CONFIG_KEY, Service, StackError, parse
from halab.errors import HalabError
from halab.image import spec
from halab.verify.checks import instances
from tests.pure.apis import Apis
from tests.pure.support.scale import example

PROJECT = Path(__file__).resolve().parents[2]


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("instances")


def held(topology: Topology, node: str) -> set[str]:
    return {secret for step in plan(topology).steps if step.node == node for secret in step.secrets}


def test_a_compute_holds_no_way_to_a_database_and_no_key_of_an_endpoint(cloud: Topology) -> None:
    for node in cloud.running(Service.COMPUTE):
        secrets = held(cloud, node.name)
        assert not {name for name in secrets if name.endswith("_DB")}
        assert not secrets & {"KEYSTONE_ADMIN", "ENDPOINT_PEM", "RABBITMQ_HALAB", messaging.NOVA.secret}
        for step in plan(cloud).steps:
            if step.node == node.name:
                assert not any("mysql" in file.content for file in step.files), step.name


def test_libvirt_has_a_setting_to_read_whether_there_are_consoles_or_not(cloud: Topology, collapsed: Topology) -> None:
    assert [nova_novncproxy.qemu(one).content.split()[:3] for one in (cloud, collapsed)] == [
        ["vnc_tls", "=", "1"],
        ["vnc_tls", "=", "0"],
    ]


@pytest.mark.parametrize(
    ("name", "may"),
    [
        ("compute.compute-1", True),
        ("compute", True),
        ("compute_fanout", True),
        ("reply_compute-1:nova-compute:1", True),
        ("conductor", False),
        ("reply_controller-1:nova-conductor:1", False),
        ("scheduler.controller-1", False),
    ],
)
def test_a_compute_reads_its_own_queues_and_nobody_elses(name: str, may: bool) -> None:
    assert bool(re.search(messaging.COMPUTE.read, name)) is may


def test_an_instance_can_be_asked_for_once_all_it_needs_is_there(cloud: Topology) -> None:
    graph = plan(cloud)
    before = graph.ancestors("nova-compute.ready")
    assert {"keystone.ready", "placement.ready", "nova.ready", "neutron.ready", "ovn.ready", "chassis.ready"} <= before
    assert {"glance.ready", "neutron.ready", "nova.ready"} <= graph.ancestors("cloud.ready")
    assert "messaging.ready" in before


def test_the_whole_cloud_fits_22_gib_emulated(cloud: Topology) -> None:
    assert NodeKind.EMULATED.memory(cloud) <= 22 * 1024


def test_no_gateway_has_an_address_among_the_floating_ips(cloud: Topology) -> None:
    floating = provider.network(cloud)
    assert floating.subnet_of(cloud.outer.cidr)
    assert cloud.outer.host.ip not in floating
    assert all(nic.ip not in floating for node in cloud.nodes for nic in node.nics)


def test_volumes_are_exported_to_who_makes_and_who_attaches_them_only(cloud: Topology) -> None:
    (share,) = (step for step in plan(cloud).steps if step.env.get("EXPORT") == cinder_volume.EXPORT)
    clients = [line.split()[1].partition("(")[0] for line in share.files[0].content.splitlines()]
    wanted = (*cloud.running(Service.VOLUME), *cloud.running(Service.COMPUTE))
    assert sorted(clients) == sorted(str(node.ip) for node in wanted)


def test_instances_disks_are_exported_to_computes_only(cloud: Topology) -> None:
    (share,) = (step for step in plan(cloud).steps if step.env.get("EXPORT") == nova_compute.EXPORT)
    clients = [line.split()[1].partition("(")[0] for line in share.files[0].content.splitlines()]
    assert clients == [str(node.ip) for node in cloud.running(Service.COMPUTE)]


def test_ovn_trusts_one_certificate_which_the_cloud_s_ca_did_not_sign(secrets: Secrets) -> None:
    own = x509.load_pem_x509_certificate(base64.b64decode(secrets.value(OVN_PEM)))
    own.verify_directly_issued_by(own)
    with pytest.raises((InvalidSignature, ValueError)):
        own.verify_directly_issued_by(x509.load_pem_x509_certificate(secrets.ca_pem.encode()))


@pytest.mark.parametrize(("name", "below"), sorted(spec.EXTENDS.items()))
def test_an_image_that_extends_another_is_built_on_its_packages(name: str, below: str, tmp_path: Path) -> None:
    assert set(spec.packages(below)) < set(spec.packages(name))
    assert spec.layers(name) == (*spec.layers(below), name)


def test_a_cloud_without_pacemaker_has_no_evacuator_and_says_so_in_one_line() -> None:
    path = PROJECT / "stacks" / "examples" / "Pulumi.instances.yaml"
    raw = yaml.safe_load(path.read_text())["config"][CONFIG_KEY]
    for role in raw["roles"].values():
        role.pop("cluster", None)
        role.pop("membership", None)
    raw["roles"]["controller"]["services"].append("keepalived")
    raw |= {"cluster": {}, "vips": {"manager": "keepalived"}}
    with pytest.raises(StackError) as caught:
        parse("mine", raw)
    (problem,) = caught.value.problems
    assert problem.startswith(
        "roles.controller.services: 'evacuator': role compute is not a remote node of the evacuator's cluster"
    )


def test_only_controllers_hold_the_evacuator_s_password(cloud: Topology) -> None:
    holders = {node.name for node in cloud.nodes if evacuator.PASSWORD in held(cloud, node.name)}
    assert holders == {node.name for node in cloud.running(Service.EVACUATOR)}


@dataclass(frozen=True)
class Fake(Apis):
    """A cloud whose APIs keep what they are given; `refuses`: a path that is answered 500."""

    refuses: str = ""
    there: dict[str, dict[str, Any]] = field(default_factory=dict)
    asked: list[str] = field(default_factory=list)

    def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
        self.asked.append(f"{method} {path}")
        kind = path.partition("?")[0].rpartition("/")[2].removesuffix("s").replace("-", "_")
        if self.refuses and self.refuses in path:
            return 500, "no"
        if path.endswith("/auth/tokens"):
            return 201, {}
        if method == "POST":
            made = {"id": f"{kind}-{len(self.there)}", "floating_ip_address": "172.20.1.130", **body.get(kind, {})}
            self.there[f"{path}/{made['id']}"] = made
            return 201, {kind: made}
        if method == "DELETE":
            return (204, None) if self.there.pop(path, None) else (404, None)
        if method == "PUT":
            seen = (
                self.there.pop("interface", None) if "remove" in path else self.there.setdefault("interface", {"a": 1})
            )
            return (200, {}) if seen else (404, {})
        return 200, {f"{kind}s": [{"id": "known", "name": name} for name in ("tiny", "outer")]}


def ask(cloud: Topology, secrets: Secrets, refuses: str) -> Fake:
    async def run(node: str, script: str) -> str:
        raise HalabError("not asked")

    context = Fake(cloud, run, secrets, Path("/nowhere"), refuses=refuses)
    found = asyncio.run(instances.instance(context))
    assert [finding.ok for finding in found] == [False, True], found
    assert refuses in found[0].evidence
    return context


@pytest.mark.parametrize("refuses", ["/servers", "/floatingips", "/add_router_interface"])
def test_what_was_made_for_an_instance_goes_though_it_never_came(
    cloud: Topology, secrets: Secrets, refuses: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    context = ask(cloud, secrets, refuses)
    assert context.there == {}
    removed = [line for line in context.asked if line.startswith("DELETE /v2.0/")]
    assert removed
    assert len(removed) == len(set(removed)), "neutron was asked to remove what it had removed"


@pytest.mark.parametrize(("stack", "waits"), [("instances", "1"), ("compact", "0")])
def test_only_a_galera_with_several_members_waits_for_replication_before_a_read(stack: str, waits: str) -> None:
    assert openstack.database(example(stack), "neutron")["mysql_wsrep_sync_wait"] == waits
