"""What the host needs and how it is got: the parts that are data and text."""

from __future__ import annotations

import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

from halab.host import capacity, machine, pins, probe, rootless
from halab.host.budget import RESERVE
from halab.host.doctor import Verdict, judge_memory
from halab.host.pulumi_cli import PulumiCliError, checksum_of, cli_release, plugin_release


@pytest.mark.parametrize(
    ("total", "available", "verdict"),
    [
        (16000 + RESERVE - 1, 17000, Verdict.FAIL),
        (16000 + RESERVE, 15999, Verdict.WARN),
        (24000, 20000, Verdict.OK),
    ],
)
def test_memory_is_judged_by_what_the_vms_have_together(total: int, available: int, verdict: Verdict) -> None:
    assert judge_memory(16000, total, available).verdict is verdict


def test_the_pinned_cli_and_plugins_are_those_of_the_sdks() -> None:
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    assert f"pulumi=={pins.CLI}" in project["dependencies"]
    for plugin, version in pins.PLUGINS.items():
        assert f"pulumi-{plugin}=={version}" in project["dependencies"]


def test_releases_are_named_as_their_publisher_names_them() -> None:
    assert cli_release().archive_name == f"pulumi-v{pins.CLI}-linux-x64.tar.gz"
    assert plugin_release("libvirt").archive_name == "pulumi-resource-libvirt-v0.5.4-linux-amd64.tar.gz"


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (f"{'a' * 64}  pulumi.tar.gz", ("sha256", "a" * 64)),
        (f"{'B' * 40}  ./pulumi.tar.gz", ("sha1", "b" * 40)),
        (f"{'c' * 64} *pulumi.tar.gz", ("sha256", "c" * 64)),
    ],
)
def test_a_checksum_is_found_in_a_release_listing(line: str, expected: tuple[str, str]) -> None:
    assert checksum_of(f"{'0' * 64}  other-pulumi.tar.gz\n{line}\n", "pulumi.tar.gz") == expected


def test_a_file_that_its_release_does_not_list_is_refused() -> None:
    with pytest.raises(PulumiCliError, match="not in its release's list"):
        checksum_of(f"{'0' * 64}  other-pulumi.tar.gz\nshort  pulumi.tar.gz\n", "pulumi.tar.gz")


def test_the_boot_sector_is_a_boot_sector() -> None:
    assert len(probe.sector()) == 512
    assert probe.sector()[-2:] == b"\x55\xaa"


def test_the_initrd_is_a_cpio_archive_of_a_console_and_an_init(tmp_path: Path) -> None:
    cpio = shutil.which("cpio")
    names = [b"dev\0", b"dev/console\0", b"init\0", b"TRAILER!!!\0"]
    positions = [probe.initrd().index(name) for name in names]
    assert positions == sorted(positions)
    if cpio is not None:
        done = subprocess.run([cpio, "-t"], input=probe.initrd(), capture_output=True, check=True)
        assert done.stdout.split() == [b"dev", b"dev/console", b"init"]


@pytest.mark.skipif(shutil.which("as") is None or shutil.which("objcopy") is None, reason="needs binutils")
@pytest.mark.parametrize(("source", "code"), [("init.S", probe.INIT_CODE), ("sector.S", probe.SECTOR_CODE)])
def test_the_probe_guests_are_what_their_sources_assemble_to(source: str, code: bytes, tmp_path: Path) -> None:
    path = Path(probe.__file__).with_name("guest") / source
    subprocess.run(["as", "--64", "-o", tmp_path / "o", path], check=True)
    subprocess.run(["objcopy", "-O", "binary", "-j", ".text", tmp_path / "o", tmp_path / "bin"], check=True)
    built = (tmp_path / "bin").read_bytes()
    assert built[: len(code)] == code
    assert not built[len(code) :].rstrip(b"\x55\xaa").strip(b"\0")


@pytest.mark.parametrize(
    ("written", "expected"),
    [("4294967296\n", 4096), ("max\n", None), ("9223372036854771712\n", None), (None, None)],
    ids=["a limit", "none in v2", "none in v1", "no cgroups"],
)
def test_the_limit_of_the_control_group_counts_where_there_is_one(
    written: str | None, expected: int | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "memory.max"
    if written is not None:
        file.write_text(written)
    monkeypatch.setattr(machine, "_CGROUP_LIMITS", (str(tmp_path / "absent"), str(file)))
    assert machine.memory_limit() == (None if expected is None else (expected, str(file)))
    total = machine.meminfo("MemTotal")
    assert capacity.memory() == min(total, expected or total)


def test_ubuntu_s_ban_on_user_namespaces_is_named_with_its_switch(tmp_path: Path) -> None:
    ids, switch = "dev:100000:65536\n", "apparmor_restrict_unprivileged_userns"
    for name, text in {"etc/subuid": ids, "etc/subgid": ids, f"proc/sys/kernel/{switch}": "1\n"}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert f"sysctl kernel.{switch}=0" in str(rootless.why("dev", tmp_path))
    assert "--add-subuids 165536-231071" in str(rootless.why("other", tmp_path))
