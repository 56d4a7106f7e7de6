"""Two developers' stacks without configuration, in a clone and with a file backend of their own: in order.

They run on an isolated host, so the host link ends in a network namespace of the test's.
"""

import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.image import build as build_images
from halab.image import spec
from halab.project import ROOT
from halab.selftest.checkout import copy_checkout
from tests import snippets
from tests.engine.cli import build, home
from tests.engine.example_project import changes
from tests.engine.outside import isolated_host
from tests.lab.cli import LIMIT, require_host
from tests.lab.isolated import Isolated

pytestmark = [*build.needed(), pytest.mark.long("pulumi"), pytest.mark.timeout(LIMIT)]
CLONE = "git init --quiet && git add --all && git -c user.name=a -c user.email=a@example.org commit --quiet -m all"


@pytest.fixture(scope="module")
def alice() -> Iterator[Isolated]:
    require_host("lxc")
    build_images(map(spec.root, ("controller", "compute", "storage", "gateway")))  # That host reaches no mirror.
    folder = Path(tempfile.mkdtemp(prefix="hl", dir="/var/tmp"))
    copy_checkout(ROOT, folder / "p")
    home.share_environment(folder / "p")
    subprocess.run(CLONE, shell=True, cwd=folder / "p", check=True)
    settings = home.settings(folder) | {
        "PULUMI_BACKEND_URL": f"file://{folder}",
        "PULUMI_SKIP_CONFIRMATIONS": "true",
        "HALAB_DOMAIN_TYPE": "lxc",
        "HOME": str(folder),
    }
    with isolated_host() as host:
        stack = Isolated("alice", folder, settings, host=host)
        try:
            yield stack
        finally:
            stack.remove_project()


@pytest.fixture(scope="module")
def bob(alice: Isolated) -> Isolated:
    return replace(alice, stack="bob")


def shell(stack: Isolated, script: str) -> str:
    return stack.program("bash", "-ec", f"cd ~/p; PATH=$PULUMI_HOME/bin:$PATH; {script}")


def projects(stack: Isolated) -> list[str]:
    """As a program on the host sees them, without halab."""
    listing = "import openstack; print(*(item.name for item in openstack.connect(cloud='alice').identity.projects()))"
    return shell(stack, f"cd; {sys.executable} -c {shlex.quote(listing)}").split()


def test_a_preview_leaves_nothing_on_the_host(alice: Isolated) -> None:
    alice.pulumi("stack init alice")
    assert changes(alice.pulumi("preview")) == {"create"}
    assert not (alice.folder / "s/stacks").exists()
    assert "halab:stack" not in (alice.folder / "p/stacks/Pulumi.alice.yaml").read_text()


def test_both_come_up_verified_on_free_addresses_and_the_clone_stays_clean(alice: Isolated, bob: Isolated) -> None:
    taken = derive(replace(load(ROOT, "collapsed"), name="alice")).cloud.cidr
    shell(alice, f"ip route add blackhole {taken}")
    assert "alice is verified" in alice.pulumi("up")
    assert alice.workspace.topology.cloud.cidr != taken
    bob.pulumi("stack init bob --no-select")
    assert "bob is verified" in bob.pulumi("up -s bob")
    assert shell(alice, "git status --porcelain") == ""


def test_a_fault_is_survived_and_destroying_that_cloud_leaves_the_other_healthy(alice: Isolated, bob: Isolated) -> None:
    assert "vip-owner-off: survived" in bob.run("fault", "run", "vip-owner-off")
    assert changes(bob.pulumi("preview -s bob")) == set()
    bob.pulumi("destroy -s bob")
    assert bob.hypervisor.processes() == []
    assert "alice is healthy" in alice.run("status")


def test_a_link_that_would_hide_a_route_of_the_host_is_refused(alice: Isolated) -> None:
    route = f"blackhole {alice.workspace.topology.cloud.cidr[7]}"
    shell(alice, f"ip route add {route}")
    alice.pulumi("config set --path stack.networks.host_link true")
    assert "overlaps this host's route" in alice.pulumi("up", 1)
    shell(alice, f"ip route delete {route}")


def test_openstacksdk_creates_a_project_over_the_link_with_only_the_stack_s_outputs(alice: Isolated) -> None:
    shell(alice, snippets.block("docs/guides/pulumi.md", "host_link true"))
    shell(alice, f"cd; {sys.executable} -c {shlex.quote(snippets.block('docs/guides/pulumi.md', 'import openstack'))}")
    assert "demo" in projects(alice)


def test_a_snapshot_outlives_destroy_and_returns_with_its_link_into_pulumi_s_state(alice: Isolated) -> None:
    alice.run("snapshot", "save", "demo")
    alice.pulumi("destroy")
    assert "hl" not in shell(alice, "ip -brief link")
    alice.run("snapshot", "restore", "demo")
    assert "demo" in projects(alice)
    assert changes(alice.pulumi("preview")) == set()


def test_replace_keeps_pulumi_s_state_current(alice: Isolated) -> None:
    before = alice.containers()
    alice.run("replace", "compute-1", "--yes")
    assert {node for node, pid in alice.containers().items() if before[node] != pid} == {"compute-1"}
    assert changes(alice.pulumi("preview --refresh")) == set()


def test_an_update_fails_if_the_cloud_fails_its_verification(alice: Isolated) -> None:
    alice.ssh("gateway-1", "systemctl stop dnsmasq")
    output = alice.pulumi("up --skip-preview", 1)
    assert "alice is built, but failed its verification" in output
    assert "Traceback" not in output


def test_down_removes_the_link_and_leaves_the_user_an_empty_stack(alice: Isolated) -> None:
    alice.run("down")
    assert "hl" not in shell(alice, "ip -brief link")
    assert "urn:" not in alice.pulumi("stack export")
    alice.pulumi("stack rm alice")
