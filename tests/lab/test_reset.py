"""`halab reset` on `compact`: after harm, killed, refused, by a restore, and beside other clouds."""

from __future__ import annotations

import shutil
import signal
import subprocess
from collections.abc import Iterator

import pytest

from halab import Cloud, HalabError, RefusedError
from halab.baseline import tables
from halab.components.services import virtualization
from halab.host.waiting import wait_for
from halab.project import ROOT
from tests.lab.cli import LIMIT, Cli, cli
from tests.lab.cloud import attach, described, sh, shipped, undone
from tests.lab.tenants_data import Tenants, observe

pytestmark = [pytest.mark.long("compact"), pytest.mark.timeout(LIMIT)]
NO_KVM = "this host has no KVM that works"


@pytest.fixture(scope="module")
def compact() -> Iterator[Cloud]:
    with described("compact", shipped("compact")) as lab:
        lab.run("up", "--no-fence-proof", "--overcommit")
        with attach(lab) as cloud:
            yield cloud


@pytest.fixture
def lab(compact: Cloud) -> Cli:
    return cli(compact)


def projects(cloud: Cloud) -> set[str]:
    return {project.name for project in cloud.openstack().identity.projects()}


def test_an_admin_s_harm_through_the_apis_is_put_back(compact: Cloud) -> None:
    api = compact.openstack()
    (service,) = api.compute.services(binary="nova-compute")
    api.compute.disable_service(service)
    api.identity.delete_service(api.identity.find_service("cinder"))
    assert not compact.status().healthy
    assert compact.reset().restored == ""
    assert compact.status().healthy


def test_a_compute_that_was_built_for_kvm_emulates_on_a_host_without(compact: Cloud, lab: Cli) -> None:
    """As when a snapshot is restored on another host."""
    config, restart = virtualization.CONFIG, "systemctl restart nova-compute"
    built_for_kvm = f"cp -p {config} /root/kept; echo $'[libvirt]\\nvirt_type = kvm' >{config}; {restart}"
    has_kvm = "kvm" in sh(compact, "compute-1", "ls /dev").split()
    with undone(compact, "compute-1", built_for_kvm, f"cp -p /root/kept {config}; {restart}"):
        (compute,) = compact.status().virtualization
        assert (compute.virt_type, compute.why) == (("kvm", "") if has_kvm else ("qemu", NO_KVM))
        compact.wait_healthy(120)
        lab.openstack("server create moved --image tiny --flavor tiny --network private --wait")
    compact.reset()


def test_the_same_command_finishes_a_reset_that_was_killed(compact: Cloud, lab: Cli) -> None:
    compact.reset()
    expected = observe(compact)
    Tenants(compact, 1).work()
    with subprocess.Popen([ROOT / "halab", "reset", "--yes"], env=lab.environment) as resetting:
        is_stopped = "systemctl is-active nova-compute || :"
        assert wait_for(lambda: sh(compact, "compute-1", is_stopped) != "active" or resetting.poll() is not None, 120)
        resetting.send_signal(signal.SIGKILL)
    assert "a reset is unfinished" in lab.run("reset", "--mark", code=2)
    assert lab.reset()["restored"] == ""
    assert observe(compact) == expected


def test_without_a_snapshot_a_cloud_that_cannot_be_reset_stays_as_it_is(
    compact: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    compact.mark("unsaved")
    compact.openstack().identity.create_project(name="stays")
    harms = {
        "it is not healthy: glance": ("systemctl stop glance-api", "systemctl start glance-api"),
        "it has drifted": ("echo '#' >>/etc/nova/nova.conf", "sed -i '$d' /etc/nova/nova.conf"),
        "nova.mine is new": ("mysql -e 'CREATE TABLE nova.mine (id INT KEY)'", "mysql -e 'DROP TABLE nova.mine'"),
    }
    for reason, (damage, repair) in harms.items():
        with undone(compact, "controller-1", damage, repair), pytest.raises(RefusedError, match=reason):
            compact.reset("unsaved")
        compact.wait_healthy(120)
    monkeypatch.setattr(tables, "put_back", lambda *_, **__: None)
    with pytest.raises(HalabError, match=r"is not reset: .* still differs from the baseline: keystone\.project"):
        compact.reset("unsaved")
    assert "stays" in projects(compact)
    monkeypatch.undo()
    compact.reset("unsaved")
    compact.delete_baseline("unsaved")
    assert "stays" not in projects(compact)
    assert len(sh(compact, "storage-1", "ls /srv/halab/baselines").split()) == 1


@pytest.mark.parametrize("baseline", ["saved", "default"])
def test_a_cloud_that_cannot_be_reset_is_restored_from_a_snapshot_with_that_baseline(
    compact: Cloud, lab: Cli, baseline: str
) -> None:
    if baseline == "saved":
        compact.openstack().identity.create_project(name="marked")
        compact.mark(baseline)
        compact.openstack().identity.create_project(name="later")
        compact.snapshot("both")
    lab.run("node", "off", "compute-1")
    done = lab.reset(baseline)
    print(f"[lab] {done}")
    assert "compute-1" in done["why"]
    assert done["restored"].startswith("both" if baseline == "saved" else "golden-")
    assert projects(compact) & {"marked", "later"} == ({"marked"} if baseline == "saved" else set())
    assert compact.status().healthy


def test_three_compact_clouds_run_side_by_side_and_a_reset_of_one_leaves_the_others(compact: Cloud, lab: Cli) -> None:
    """They share a state folder, so admission counts each against the others."""
    stacks, others = lab.folder / "p/stacks", [Cli(name, lab.folder) for name in ("second", "third")]
    for other in others:
        shutil.copy(stacks / "Pulumi.compact.yaml", stacks / f"Pulumi.{other.stack}.yaml")
        other.run("up", "--no-golden")
        other.openstack("server create stays --image tiny --flavor tiny --network private --wait")
    compact.openstack().identity.create_project(name="later")
    assert lab.reset()["restored"] == ""
    for other in others:
        assert other.openstack("server list -f value -c Name -c Status") == "stays ACTIVE"
        other.run("status")
