"""A small cloud on the stock host, by the manual's commands: up, a reboot of the host, up, down."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from halab.image import spec
from tests.stock.host import StockHost, booted, cached

pytestmark = [
    pytest.mark.long("stock-cloud"),
    pytest.mark.timeout(3 * 3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]


@contextmanager
def lab_host(*, containers: bool) -> Iterator[StockHost]:
    places = cached(spec.root(name) if containers else spec.disk(name) for name in ("controller", "compute"))
    with booted(places, 6144, real_time=not containers) as host:
        # In real time the host is too slow for the probe behind `auto`.
        kind = f"    hypervisor: {{domain_type: {'lxc' if containers else 'kvm'}}}"
        host.run(f"cp tests/stock/Pulumi.small.yaml stacks; echo '{kind}' >>stacks/Pulumi.small.yaml")
        yield host


def halab(host: StockHost, command: str) -> Any:
    return json.loads(host.run(f"./halab {command} --stack small --json"))


def comes_up_verified_with_its_fence_proof(host: StockHost, domain_type: str) -> Any:
    built = halab(host, "up")
    assert built["checks"]
    assert all(check["ok"] for check in built["checks"])
    assert list(built["fence_proof"]) == ["compute-1"]
    assert halab(host, "status")["domain_type"] == domain_type
    return built


def comes_back_after_a_reboot_and_goes_without_leftovers(host: StockHost) -> None:
    host.run("./halab ssh -s small controller-1 -- \"mysql -e 'CREATE DATABASE before_reboot'; sync\"")
    assert "Waiting for process" not in host.shut_down()
    host.power_on()
    assert halab(host, "up")["checks"]
    assert "before_reboot" in host.run("./halab ssh -s small controller-1 -- \"mysql -e 'SHOW DATABASES'\"")
    assert halab(host, "down")["left"] == []
    assert host.leftovers() == []
    assert host.run("ls /var/lib/halab/stacks") == ""
    assert host.denials() == []


def test_a_cloud_of_containers_is_verified_fences_survives_a_fault_and_outlives_a_reboot_of_the_host() -> None:
    with lab_host(containers=True) as host:
        assert comes_up_verified_with_its_fence_proof(host, "lxc")["golden"]["kept"]
        result = halab(host, "fault run proxy-kill")
        assert (result["ok"], result["lost"]) == (True, 0)
        comes_back_after_a_reboot_and_goes_without_leftovers(host)


# It runs in real time, so it comes last, when the other tests have ended.
def test_a_cloud_on_kvm_is_verified_fences_and_outlives_a_reboot_of_the_host() -> None:
    with lab_host(containers=False) as host:
        comes_up_verified_with_its_fence_proof(host, "kvm")
        comes_back_after_a_reboot_and_goes_without_leftovers(host)
