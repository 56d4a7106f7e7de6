"""halab's own tools: where they come from, which of them serve, and what the clouds of earlier releases keep."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest

from halab import children, tools
from halab.admission import sharing
from halab.backend import libvirt, selection
from halab.backend.hypervisor import daemons, programs
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.kinds import NodeKind
from halab.cli.app import run
from halab.components.variant.hosts import SYSTEM
from halab.embedded.providers.libvirt.host import NoLibvirtError
from halab.errors import HalabError, RefusedError
from halab.host import apparmor, doctor
from halab.host.doctor import Verdict
from halab.host.equipment import kernel, own_tools, qemu
from halab.project import ROOT
from halab.selftest import workbench
from halab.snapshot import host
from halab.snapshot.manifest import Host
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from halab.tools import selinux
from halab.tools.debian import hosts_apt
from tests.backends import backend_of
from tests.pure.support.debian_mirror import publish
from tests.pure.support.own_files import put

OF_DEBIAN_13 = "10.0.13 (Debian 1:10.0.13+ds-0+deb13u1)"
OF_BACKPORTS = "10.0.2 (Debian 1:10.0.2+ds-2+deb13u1~bpo12+1)"
OF_UBUNTU = "8.2.2 (Debian 1:8.2.2+ds-0ubuntu1.7)"


@pytest.fixture(autouse=True)
def _without_tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("HALAB_MIRROR", raising=False)
    monkeypatch.setattr(hosts_apt, "mirrors", list)


@pytest.fixture
def workspace(state: Path) -> Workspace:
    return Workspace.load(ROOT, "collapsed", state)


@pytest.fixture
def with_packages(monkeypatch: pytest.MonkeyPatch) -> None:
    """The host is Ubuntu, with what an earlier release has installed."""
    monkeypatch.setattr(programs, "host_has_packages", lambda: True)
    monkeypatch.setattr(programs, "qemu_gid", lambda paths: 107)
    monkeypatch.setattr(qemu, "version", lambda program: OF_DEBIAN_13 if program == qemu.own() else OF_UBUNTU)


def test_the_doctor_asks_for_the_tools() -> None:
    check = doctor.judge_tools(own_tools.versions())
    assert (check.verdict, check.fix) == (Verdict.FAIL, "./halab doctor --install")


def test_without_a_mirror_the_set_up_is_refused_and_creates_nothing(tmp_path: Path) -> None:
    with pytest.raises(RefusedError, match=r"^HALAB_MIRROR: '': .*this host's apt knows none"):
        own_tools.ensure(print)
    assert not (tmp_path / "cache").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="the embedded hypervisor needs root")
def test_up_without_install_is_refused(
    state: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HALAB_STATE", str(state))
    assert run(["up", "--no-install"]) == 2
    assert "--no-install: halab's tools are not set up" in capsys.readouterr().err


def test_a_mirror_that_debian_has_not_signed_gives_no_tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    publish(tmp_path / "debian", "trixie")
    monkeypatch.setenv("HALAB_MIRROR", f"file:{tmp_path}/debian")
    with pytest.raises(HalabError, match="has no valid signature of Debian's"):
        own_tools.ensure(print)
    assert tools.made_folders() == []


def test_a_libvirt_without_a_socket_is_no_reason_to_set_the_tools_up(workspace: Workspace) -> None:
    with pytest.raises(NoLibvirtError, match="it has no socket"), libvirt.opened(workspace.paths.uri) as opened:
        opened.connection()


def test_the_tools_of_another_version_serve_until_the_wanted_ones_are_made() -> None:
    older = tools.wanted_folder().with_name("debian-0")
    older.mkdir(parents=True)
    assert children.search().startswith(f"{older}/bin:")
    tools.wanted_folder().mkdir()
    assert children.search().startswith(f"{tools.wanted_folder()}/bin:")


def test_the_hosts_program_goes_before_a_spare_one_but_after_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tools.wanted_folder()
    put(folder, {"bin/virsh": "", "spare/ssh": "", "spare/no-host-has-it": ""})
    put(tmp_path, {"host/virsh": "", "host/ssh": ""})
    for program in (*folder.glob("*/*"), *tmp_path.glob("host/*")):
        program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "host"))
    found = [children.which(name) for name in ("virsh", "ssh", "no-host-has-it")]
    assert found == [f"{folder}/bin/virsh", f"{tmp_path}/host/ssh", f"{folder}/spare/no-host-has-it"]


def test_a_feature_that_the_kernel_lacks_is_named_with_what_it_rules_out() -> None:
    (vxlan,) = (feature for feature in kernel.OPTIONAL if feature.name == "VXLAN")
    check = doctor.judge_feature(replace(vxlan, trial="ip link add tunnel type no-such-kind"), Verdict.WARN)
    assert check.verdict is Verdict.WARN
    assert check.seen.endswith("; that rules out further lab hosts")
    assert check.fix.startswith("modprobe -a vxlan")


@pytest.mark.parametrize(("has_selinux", "user", "name"), [(False, 0, SYSTEM), (True, 0, EMBEDDED), (True, 7, SYSTEM)])
def test_under_selinux_root_gets_the_embedded_hypervisor_although_the_systems_answers(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch, has_selinux: bool, user: int, name: str
) -> None:
    monkeypatch.setattr(hypervisors, "system_libvirtd_answers", lambda: True)
    monkeypatch.setattr(selinux, "is_enabled", lambda: has_selinux)
    monkeypatch.setattr(os, "geteuid", lambda: user)
    assert selection.for_snapshot(hypervisors.Situation(workspace), NodeKind.KVM, is_imported=False).name == name


def test_pulumis_plugin_needs_two_programs_on_a_system_libvirtd(
    workspace: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (check,) = sharing.plugin_programs(backend_of(workspace, SYSTEM))
    assert "needs mkisofs and xsltproc" in check.seen
    assert list(sharing.plugin_programs(backend_of(workspace))) == []


def test_a_system_libvirtd_that_cannot_make_disks_is_refused(
    workspace: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(qemu, "of_host", lambda: Path("/bin/sh"))
    monkeypatch.setattr(sharing, "_QEMU_IMG", tmp_path / "qemu-img")
    with pytest.raises(RefusedError, match=r"libvirtd lacks .*qemu-img; nothing was changed; install qemu-utils"):
        sharing.require(backend_of(workspace, SYSTEM), "embedded")


@pytest.mark.usefixtures("with_packages")
@pytest.mark.parametrize(("has_apparmor", "driver"), [(True, "apparmor"), (False, "none")])
def test_a_new_hypervisor_has_halabs_tools_for_good(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch, has_apparmor: bool, driver: str
) -> None:
    monkeypatch.setattr(apparmor, "is_enabled", lambda: has_apparmor)
    for _ in range(2):
        daemons.lay_out(workspace.paths, containers=False)
        assert programs.are_own(workspace.paths)
    assert f'security_driver = "{driver}"' in (workspace.paths.etc / "qemu.conf").read_text()


@pytest.mark.usefixtures("with_packages")
def test_the_hypervisor_of_an_earlier_release_keeps_the_hosts_packages_while_they_exist(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(workspace.paths.etc, {"qemu/node.xml": "<domain/>"})
    daemons.lay_out(workspace.paths, containers=False)
    (workspace.paths.etc / "qemu/node.xml").unlink()  # A restore defines the nodes anew.
    assert backend_of(workspace).qemu() == qemu.of_host()
    assert "security_driver" not in (workspace.paths.etc / "qemu.conf").read_text()
    monkeypatch.setattr(programs, "host_has_packages", lambda: False)
    assert backend_of(workspace).qemu() == qemu.own()


@pytest.mark.usefixtures("with_packages")
def test_after_pulumi_destroy_the_stacks_next_cloud_gets_halabs_tools(workspace: Workspace) -> None:
    programs.note(workspace.paths, own=False)
    daemons.lay_out(workspace.paths, containers=False)
    assert backend_of(workspace).stop() == []
    assert programs.are_own(workspace.paths)


@pytest.mark.usefixtures("with_packages")
@pytest.mark.parametrize(
    ("saved_under", "resumes", "needs_packages"),
    [(OF_BACKPORTS, True, False), (OF_UBUNTU, False, True), ("9.2.0 (Debian 1:9.2.0+ds-1)", False, False)],
)
def test_the_ram_of_an_earlier_release_resumes_on_halabs_qemu_or_else_on_the_hosts(
    workspace: Workspace, saved_under: str, resumes: bool, needs_packages: bool
) -> None:
    saved, backend = Host(EMBEDDED, "qemu", saved_under, ""), backend_of(workspace)
    assert (host.differs(saved, host.here(backend)) is None) is resumes
    assert host.needs_hosts_packages(saved, backend) is needs_packages


def test_no_python_stands_in_for_a_copy_in_a_folder_of_the_users(tmp_path: Path) -> None:
    with pytest.raises(RefusedError, match=r"is a copy of the host's Python; run \./halab test"):
        workbench._stand_in_for(tmp_path / ".venv/bin/python", print)
