"""halab on a host that is not Debian: it brings its own Python and its own tools, and changes nothing else."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.host.processes import running
from halab.project import ROOT, cache_root
from halab.selftest.checkout import copy_checkout
from tests.engine.cli import home
from tests.foreign import host
from tests.foreign.host import ForeignHost
from tests.lab.cli import LIMIT, require_host

pytestmark = [
    pytest.mark.skipif(not host.mirror(), reason="HALAB_MIRROR is needed on a host that has no Debian mirror"),
    pytest.mark.timeout(2 * LIMIT),
]
long = pytest.mark.long("foreign-host")

#: One node can fence the other.
SMALL = """config:
  halab:stack:
    variant: collapsed
    trial: true
    hypervisor: {domain_type: lxc}
    roles:
      controller:
        count: 1
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone]
      compute: {count: 1, cluster: core, membership: remote}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
"""


@contextmanager
def with_checkout(cache: Path | None) -> Iterator[ForeignHost]:
    """The host, whose commands start in a fresh checkout. Without a `cache` it has an empty one."""
    require_host("lxc")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        folder = Path(name)
        copy_checkout(ROOT, folder / "halab")
        (folder / "halab/stacks/Pulumi.small.yaml").write_text(SMALL)
        cache = cache or folder / "c"
        with host.started(folder / "halab", cache, HALAB_CACHE=str(cache), HALAB_STATE=str(folder / "s")) as foreign:
            try:
                yield foreign
            finally:
                for stack in folder.glob("s/stacks/[!.]*"):
                    foreign.run(f"./halab down --stack {stack.name}")
            changed = foreign.changed_files()
            assert not changed, "\n".join(changed)


@pytest.mark.thorough
def test_a_cloud_comes_up_is_fenced_and_goes_on_a_host_without_debians_tools() -> None:
    with with_checkout(cache_root()) as foreign:
        assert foreign.run("python3 -B --version").startswith("Python 3.9.")
        foreign.run("type -P apt-get || type -P dpkg || type -P cc || type -P virsh", code=1)
        report = json.loads(foreign.run("./halab up --stack small --overcommit --no-golden --json 2>/dev/null"))
        assert report["ok"]
        assert "compute-1" in report["fence_proof"]
        assert foreign.run("./halab ssh --stack small compute-1 -- hostname") == "compute-1\n"


@pytest.fixture(scope="module")
def fresh() -> Iterator[ForeignHost]:
    with with_checkout(cache=None) as foreign:
        yield foreign


@long
def test_the_readmes_cloud_is_built_from_nothing_and_survives_a_lost_node(fresh: ForeignHost) -> None:
    assert "collapsed is healthy" in fresh.run("./halab up")
    assert "node-lost: survived" in fresh.run("./halab fault run node-lost")
    # The client would keep its own cache in the user's home.
    assert "admin" in fresh.run("XDG_CACHE_HOME=$PWD/.cache ./halab env -- openstack user list")
    fresh.run("./halab env --format ssh-config >ssh.conf")
    assert "controller-2" in fresh.run("./halab env -- ssh -F ssh.conf controller-2 hostname")
    assert "<svg" in fresh.run("./halab graph --format svg")
    assert "none left" in fresh.run("./halab down")


@long
def test_the_readmes_pulumi_commands_build_a_cloud_with_a_further_package(fresh: ForeignHost) -> None:
    stack = SMALL.replace("compute: {", "compute: {packages: [hello], ")
    (fresh.checkout / "stacks/Pulumi.plain.yaml").write_text(stack)
    pulumi_home = home.make(fresh.checkout.with_name("pulumi"), portable=True)
    settings = f"export PULUMI_HOME={pulumi_home} PATH={pulumi_home}/bin:$PATH PULUMI_CONFIG_PASSPHRASE=horse"
    settings += " PULUMI_SKIP_UPDATE_CHECK=true"
    fresh.run(f"{settings}; ./halab doctor --stack plain; pulumi login file://$PULUMI_HOME; pulumi stack init plain")
    fresh.run(f"{settings}; pulumi up --yes --stack plain")
    assert "Hello, world" in fresh.run(f"{settings}; ./halab ssh --stack plain compute-1 -- hello")
    fresh.run(f"{settings}; pulumi destroy --yes --stack plain")


@long
def test_emulated_vms_run_as_a_user_of_their_own_and_come_back_from_a_snapshot(fresh: ForeignHost) -> None:
    (fresh.checkout / "stacks/Pulumi.vm.yaml").write_text(SMALL.replace("lxc", "qemu"))
    fresh.run("./halab up --stack vm --no-golden --no-fence-proof")
    processes = Hypervisor("vm", fresh.checkout.with_name("s")).processes()
    users = {Path(f"/proc/{one.pid}/task").stat().st_uid for one in processes if one.role.startswith("qemu:")}
    assert users == {1_900_000_000}
    fresh.run("./halab ssh --stack vm compute-1 -- touch /run/mine; ./halab snapshot save mine --stack vm")
    fresh.run("./halab down --stack vm; ./halab snapshot restore mine --stack vm")
    fresh.run("./halab ssh --stack vm compute-1 -- test -e /run/mine")


@long
def test_uninstall_takes_a_running_cloud_down_and_leaves_only_the_checkout(fresh: ForeignHost) -> None:
    fresh.run("./halab up --stack small --no-golden --no-fence-proof --no-verify")
    processes = Hypervisor("small", fresh.checkout.with_name("s")).processes()
    assert fresh.run("./halab uninstall --yes").endswith("halab is removed\n")
    assert list(filter(running, processes)) == []
    assert {path.name for path in fresh.checkout.parent.iterdir()} <= {"halab", "pulumi"}
