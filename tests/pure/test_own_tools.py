"""What changes on a host that is not Debian, where halab brings its own tools."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from halab import children, tools
from halab.cli.app import run
from halab.errors import HalabError, RefusedError
from halab.host import doctor
from halab.host.doctor import Verdict
from halab.host.packages import own_tools
from halab.host.packages.requirements import Need
from halab.project import ROOT
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from tests.foreign.host import OS_RELEASE
from tests.pure.support.debian_mirror import publish
from tests.pure.support.own_files import put


@pytest.fixture(autouse=True)
def foreign(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tools, "in_use", lambda: True)
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("HALAB_MIRROR", raising=False)


@pytest.mark.parametrize(
    ("release", "is_like_debian"),
    [("ID=debian\n", True), ('ID=linuxmint\nID_LIKE="ubuntu"\n', True), (OS_RELEASE, False), ("", False)],
)
def test_only_debian_and_its_relatives_use_their_own_packages(release: str, is_like_debian: bool) -> None:
    assert tools.is_like_debian(release) is is_like_debian


def test_the_doctor_accepts_the_system_and_asks_for_the_tools() -> None:
    system = doctor.judge_system(OS_RELEASE)
    assert (system.verdict, system.seen) == ("ok", "Rocky Linux 9.6 (Blue Onyx), on which halab brings its own tools")
    assert doctor.judge_tools(own_tools.versions()).verdict is Verdict.FAIL
    assert doctor.lacks([Need.ALWAYS]) == [doctor.OWN_TOOLS]


def test_without_a_mirror_the_set_up_is_refused_and_creates_nothing(tmp_path: Path) -> None:
    with pytest.raises(RefusedError, match=r"^HALAB_MIRROR: '': "):
        own_tools.ensure(print)
    assert not (tmp_path / "cache").exists()


def test_a_mirror_that_debian_has_not_signed_gives_no_tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    publish(tmp_path / "debian", "trixie")
    monkeypatch.setenv("HALAB_MIRROR", f"file:{tmp_path}/debian")
    with pytest.raises(HalabError, match="has no valid signature of Debian's"):
        own_tools.ensure(print)
    assert tools.made_folders() == []


def test_the_tools_of_another_version_serve_until_the_wanted_ones_are_made() -> None:
    older = tools.wanted_folder().with_name("debian-0")
    older.mkdir(parents=True)
    assert children.search().startswith(f"{older}/bin:")
    tools.wanted_folder().mkdir()
    assert children.search().startswith(f"{tools.wanted_folder()}/bin:")


@pytest.mark.parametrize(("uri", "user"), [("system", 0), ("auto", 1000)])
def test_a_cloud_needs_root_and_the_embedded_hypervisor(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, uri: str, user: int
) -> None:
    stack = (ROOT / "stacks/Pulumi.collapsed.yaml").read_text()
    put(tmp_path, {"stacks/Pulumi.mine.yaml": f"{stack}    hypervisor: {{uri: {uri}, domain_type: qemu}}\n"})
    monkeypatch.setattr(os, "geteuid", lambda: user)
    with pytest.raises(RefusedError, match="on this system only the embedded hypervisor runs clouds"):
        hypervisors.expected(Workspace.load(tmp_path, "mine", Path("/var/tmp/no-halab-state")))


def test_the_tests_are_refused(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["test", "--fast"]) == 2
    assert "the tests need Debian's packages" in capsys.readouterr().err
