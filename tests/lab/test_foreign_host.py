"""halab on a host that is not Debian: it brings its own Python and its own tools, and changes nothing else."""

from __future__ import annotations

import json
import re
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.backend.hypervisor.egress import Egress
from halab.backend.hypervisor.paths import Paths
from halab.host.processes import running
from halab.image import build, spec
from halab.project import ROOT, cache_root
from halab.selftest.checkout import copy_checkout
from tests.engine.cli import home
from tests.foreign import host
from tests.foreign.host import ForeignHost
from tests.lab.cli import LIMIT, require_host
from tests.lab.hosts.rack import network_of, rack
from tests.pure.support.own_files import put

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
#: A project of the user's, for the key `code`.
OWN_CODE = {"mine/pyproject.toml": '[project]\nname = "mine"\nversion = "1"\n', "mine/mine/__init__.py": ""}


@contextmanager
def with_checkout(cache: Path | None) -> Iterator[ForeignHost]:
    """The host, whose commands start in a fresh checkout. Without a `cache` it has an empty one."""
    require_host("lxc")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        folder = Path(name)
        folder.chmod(0o755)  # Like /var/cache, so that other users can run its Python.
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
def test_the_readmes_test_command_passes_and_skips_nothing(fresh: ForeignHost) -> None:
    assert re.search(r"\n\d{4,} passed, 0 failed\n$", fresh.run("./halab test"))


def pulumi_settings(pulumi_home: Path) -> str:
    """The shell command for a user who has installed Pulumi there, and has no network."""
    found = f"PULUMI_HOME={pulumi_home} PATH={pulumi_home}/bin:$PATH"
    return f"export {found} PULUMI_CONFIG_PASSPHRASE=horse PULUMI_SKIP_UPDATE_CHECK=true"


@long
def test_the_readmes_pulumi_commands_build_a_cloud_with_a_package_code_and_egress(fresh: ForeignHost) -> None:
    stack = SMALL.replace("compute: {", "gateway: {count: 1, services: [gateway]}\n      compute: {packages: [hello], ")
    stack += "    code: [mine]\n    networks: {egress: true}\n"
    put(fresh.checkout, {"stacks/Pulumi.plain.yaml": stack, **OWN_CODE})
    settings = pulumi_settings(home.make(fresh.checkout.with_name("pulumi"), portable=True))
    fresh.run(f"{settings}; ./halab doctor --install --stack plain")
    fresh.run(f"{settings}; pulumi login file://$PULUMI_HOME; pulumi stack init plain; pulumi up --yes --stack plain")
    assert "Hello, world" in fresh.run(f"{settings}; ./halab ssh --stack plain compute-1 -- hello")
    fresh.run(f"{settings}; ./halab ssh --stack plain controller-1 -- python3 -c \\'import mine\\'")
    assert Egress(Paths.of("plain", fresh.checkout.with_name("s"))).processes()
    fresh.run(f"{settings}; pulumi destroy --yes --stack plain")


@pytest.fixture(scope="module")
def installed(fresh: ForeignHost) -> Path:
    """A folder outside the checkout, whose .venv has halab from a wheel, on the Python that ./halab has fetched."""
    folder = fresh.checkout.with_name("lab")
    folder.mkdir()
    pip = f"{folder}/.venv/bin/pip --cache-dir $HALAB_CACHE/pip"
    fresh.run(f"$HALAB_CACHE/tools/python3.15/root/usr/bin/python3.15 -m venv {folder}/.venv")
    fresh.run(f"{pip} wheel --no-deps --wheel-dir {folder} .; {pip} install --no-compile pytest {folder}/halab-*.whl")
    return folder


@long
def test_installed_from_a_wheel_it_gives_a_verified_cloud(fresh: ForeignHost, installed: Path) -> None:
    fresh.run(f"cd {installed}; .venv/bin/halab up --fresh --no-fence-proof --no-golden")
    assert re.search(r"^verify: \d+ passed", fresh.run(f"cd {installed}; .venv/bin/halab verify"), re.MULTILINE)
    fresh.run(f"cd {installed}; .venv/bin/halab down")


@long
def test_the_example_for_pytest_and_the_python_api_partitions_a_cloud(fresh: ForeignHost, installed: Path) -> None:
    shutil.copy(ROOT / "examples/test_writer_partition.py", installed)
    assert " 1 passed" in fresh.run(f"cd {installed}; .venv/bin/pytest test_writer_partition.py")


@long
def test_a_users_own_pulumi_program_builds_its_clouds(fresh: ForeignHost, installed: Path) -> None:
    shutil.copytree(ROOT / "examples/pulumi", installed, dirs_exist_ok=True)
    pulumi_home = home.make(installed / "pulumi", python=installed / ".venv/bin/python")
    (pulumi_home / "modules/tests").unlink()
    (pulumi_home / "modules/tests").symlink_to(fresh.checkout / "tests")
    settings = f"cd {installed}; {pulumi_settings(pulumi_home)} PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION=true"
    settings += " XDG_CACHE_HOME=$PWD/.cache"
    fresh.run(f"{settings}; pulumi login file://$PULUMI_HOME; pulumi stack init dev; pulumi up --yes --skip-preview")
    assert re.fullmatch(r"[0-9a-f]{32}", fresh.run(f"{settings}; pulumi stack output project_id").strip())
    fresh.run(f"{settings}; pulumi destroy --yes --skip-preview")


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
    assert {path.name for path in fresh.checkout.parent.iterdir()} <= {"halab", "pulumi", "lab"}


@long
def test_a_cloud_on_a_further_lab_host_comes_up_is_fenced_and_goes() -> None:
    """The rack reaches no mirror, so this machine's cache has the images, and Debian's Python from the first test."""
    build([spec.disk("controller"), spec.disk("compute")])
    with rack() as lab:
        first, second = lab.hosts[:2]
        checkout = lab.folder / "halab"
        copy_checkout(ROOT, checkout)
        hypervisor = f"domain_type: qemu, uri: '{second.uri}'"
        put(checkout, {"stacks/Pulumi.far.yaml": SMALL.replace("domain_type: lxc", hypervisor)})
        settings = {"HALAB_CACHE": str(cache_root()), "HALAB_STATE": str(lab.folder / "s")}
        with host.started(checkout, cache_root(), network_of(first.pid), **settings) as foreign:
            foreign.run(f"cp -a {first.folder}/etc/ssh /etc")
            report = json.loads(foreign.run("./halab up --stack far --overcommit --json 2>err || { cat err; false; }"))
            assert (report["ok"], list(report["fence_proof"])) == (True, ["compute-1"])
            assert {check["ok"] for check in report["checks"]} == {True}
            assert first.sh("virsh -q -c qemu:///system list --all") == ""
            assert "none left" in foreign.run("./halab down --stack far")
        assert lab.remnants() == {}
