"""`halab new --services` and `--storage` on every architecture."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from halab.admission import new
from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.services import keystone, swift_proxy
from halab.components.variant import Service, Stack, Variant, load
from halab.project import ROOT

#: They depend on the architecture, not on the set.
OPTIONAL = {Service.KEEPALIVED, Service.GARBD, Service.TIEBREAKER, Service.EVACUATOR, Service.REDIS}


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(new, "taken_by_others", lambda *_: [])
    (tmp_path / "stacks").mkdir()
    for file in ROOT.glob("stacks/Pulumi.*.yaml"):
        if file.name.split(".")[1] in set(Variant):
            (tmp_path / "stacks" / file.name).write_text(file.read_text())
    return tmp_path


def written(project: Path, variant: Variant, services: str, *settings: str, ceph: bool = False) -> Stack:
    new.run(project, "mine", variant, settings, services=services, ceph=ceph)
    return load(project, "mine")


def services_of(stack: Stack) -> set[Service]:
    return {service for spec in stack.roles for service in spec.services}


@pytest.mark.parametrize("variant", Variant)
@pytest.mark.parametrize(("services", "example"), [("instances", "instances"), ("instances", "ceph"), ("full", "full")])
def test_every_architecture_gets_the_services_of_the_example(
    project: Path, variant: Variant, services: str, example: str
) -> None:
    stack = written(project, variant, services, ceph=example == "ceph")
    assert services_of(stack) - OPTIONAL == services_of(load(ROOT, example)) - OPTIONAL
    topology = derive(stack)
    assert bool(topology.running(Service.EVACUATOR)) is bool(topology.clusters)
    assert len(topology.running(Service.COMPUTE)) > 1
    assert "cloud.ready" in plan(topology).by_name


@pytest.mark.parametrize(("services", "example"), [("instances", "instances"), ("instances", "ceph"), ("full", "full")])
def test_the_collapsed_architecture_with_a_set_is_that_example(project: Path, services: str, example: str) -> None:
    def unordered(stack: Stack) -> object:
        return (
            [replace(spec, services=tuple(sorted(spec.services))) for spec in stack.roles],
            stack.cluster,
            stack.timers,
        )

    assert unordered(written(project, Variant.COLLAPSED, services, ceph=example == "ceph")) == unordered(
        load(ROOT, example)
    )


def test_where_pacemaker_runs_keystone_it_runs_the_new_apis_too(project: Path) -> None:
    assert {Service.NOVA, Service.HEAT, Service.VOLUME} <= written(project, Variant.CLONED, "instances").cluster.manages


def test_the_core_set_can_keep_its_images_on_ceph(project: Path) -> None:
    stack = written(project, Variant.KEEPALIVED, "core", ceph=True)
    assert services_of(stack) ^ services_of(load(ROOT, "keepalived")) == {Service.NFS, Service.CEPH}


def test_set_overrides_the_set(project: Path) -> None:
    stack = written(project, Variant.COLLAPSED, "instances", "roles.compute.count=4")
    assert len(derive(stack).running(Service.COMPUTE)) == 4


def test_swift_s_proxies_share_their_caches_also_where_the_other_apis_do_not(project: Path) -> None:
    topology = derive(written(project, Variant.CLONED, "instances"))
    nodes = topology.running(Service.SWIFT_PROXY)
    every = ",".join(f"{node.ip}:11211" for node in nodes)
    for node in nodes:
        assert f"\nmemcache_servers = {every}\n" in swift_proxy.config(topology, node)
        assert every not in keystone.config(topology, node)


@pytest.mark.parametrize("variant", Variant)
def test_glance_alone_on_ceph_gets_an_image_with_librbd(project: Path, variant: Variant) -> None:
    topology = derive(written(project, variant, "core", ceph=True))
    assert {node.image for node in topology.running(Service.GLANCE)} == {"controller-full"}
