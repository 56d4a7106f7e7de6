"""`networks.egress` through the life of a small cloud, in order, and on a system libvirtd."""

from __future__ import annotations

import shutil
from collections.abc import Iterator

import pytest

from halab.backend.hypervisor.egress import Egress
from halab.backend.hypervisor.links import links
from halab.backend.hypervisor.paths import state_folder
from halab.host.waiting import wait_for
from tests.engine.cli import build
from tests.engine.outside import ADDRESS, isolated_host
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described
from tests.lab.isolated import UP, Isolated, isolated
from tests.lab.support.plain_pulumi import with_pulumi
from tests.lab.system_libvirtd import system_libvirtd

pytestmark = [pytest.mark.long("pulumi"), *build.needed(), pytest.mark.timeout(LIMIT)]
STACK = """
config:
  halab:overcommit: "true"
  halab:stack:
    variant: collapsed
    trial: true
    networks: {egress: true}
    hypervisor: {uri: system, domain_type: qemu}
    roles:
      controller: {count: 1, cluster: core, membership: full, services: [galera, rabbitmq, haproxy, keystone]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, haproxy]
"""


@pytest.fixture(scope="module")
def stack() -> Iterator[Isolated]:
    with isolated("egress", STACK) as made:
        yield with_pulumi(made)


def pulumi(stack: Isolated, line: str) -> None:
    cli = f"{stack.settings['PULUMI_HOME']}/bin/pulumi"
    stack.program(cli, "--cwd", stack.folder / "p", *line.split(), "--non-interactive")


def router(stack: Cli) -> Egress:
    return Egress(stack.workspace.paths)


def leads_out(stack: Isolated) -> bool:
    return wait_for(lambda: stack.reaches("controller-1"), 60)


def test_plain_pulumi_up_builds_it(stack: Isolated) -> None:
    pulumi(stack, "stack init egress")
    pulumi(stack, "up --yes --skip-preview")
    assert stack.reaches("controller-1")
    assert stack.reaches("gateway-1")


def test_verify_notices_a_dead_router_and_up_restarts_it(stack: Isolated) -> None:
    router(stack).stop()
    assert "the egress router does not answer" in stack.run("verify", code=1)
    stack.run(*UP)
    assert leads_out(stack)


def test_it_survives_the_replacement_of_the_gateway(stack: Isolated) -> None:
    stack.run("replace", "gateway-1", "--yes")
    assert leads_out(stack)


def test_it_is_switched_off_without_a_trace_and_a_restore_brings_it_back(stack: Isolated) -> None:
    stack.run("snapshot", "save", "open")
    before = stack.containers()
    stack.set_egress(False)
    print(stack.run(*UP, "--no-verify"))
    assert (stack.containers(), router(stack).processes()) == (before, [])
    assert not stack.reaches("controller-1", ADDRESS)
    assert stack.ssh("gateway-1", "ip route show default") == ""
    stack.run("status", "--drift")
    stack.run("snapshot", "restore", "open")
    stack.set_egress(True)
    assert leads_out(stack)


def test_it_survives_a_reboot_of_the_host_and_down_leaves_nothing(stack: Isolated) -> None:
    assert stack.hypervisor.stop() == []
    assert router(stack).processes() == []
    pulumi(stack, "up --yes --skip-preview")
    assert leads_out(stack)
    stack.down()
    assert router(stack).processes() == []


def test_vms_on_a_system_libvirtd_have_it_too() -> None:
    with described("egress", STACK, None) as made:
        made.run("image", "build", "--disks")
        if (learned := state_folder() / "cache/libvirt").exists():
            shutil.copytree(learned, made.folder / "host/var/cache/libvirt")
        with system_libvirtd(made.folder / "host", kvm=False) as inside, isolated_host(inside) as host:
            stack, before = Isolated(made.stack, made.folder, host=host), links(host)
            try:
                until = ("--until", "egress.configure@gateway-1", "--until", "machine.ready@controller-1")
                stack.run(*UP, "--no-doctor", *until)
                assert leads_out(stack)
            finally:
                stack.run("down")
            assert (links(host), router(stack).processes()) == (before, [])
