"""Package lists, keys and the cache of the guest images: everything about them that needs no build."""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path

import pytest

from halab.backend.kinds import NodeKind
from halab.components.services import heat
from halab.components.variant.releases import shipped
from halab.image import cache, spec
from halab.image.kernel import KernelError, zstd_payload


@pytest.fixture
def sources(tmp_path: Path) -> Path:
    copy = tmp_path / "sources"
    shutil.copytree(spec.SOURCES, copy)
    return copy


def keys(sources: Path) -> dict[str, str]:
    return {name: spec.image_key(name, sources) for name in spec.NAMES}


def changed(before: dict[str, str], after: dict[str, str]) -> set[str]:
    return {name for name in before if before[name] != after[name]}


def test_keys_are_the_same_for_the_same_sources(sources: Path) -> None:
    assert keys(sources) == keys(spec.SOURCES)
    assert len(set(keys(sources).values())) == len(spec.NAMES)


def test_a_package_added_to_one_image_changes_only_its_key(sources: Path) -> None:
    before = keys(sources)
    with (sources / "gateway.list").open("a") as file:
        file.write("tmux\n")
    assert changed(before, keys(sources)) == {"gateway"}


def test_a_package_added_to_the_base_changes_every_key(sources: Path) -> None:
    before = keys(sources)
    with (sources / "base.list").open("a") as file:
        file.write("tmux\n")
    assert changed(before, keys(sources)) == set(spec.NAMES)


def test_a_comment_or_another_order_in_a_list_changes_no_key(sources: Path) -> None:
    before = keys(sources)
    path = sources / "compute.list"
    path.write_text("# reordered\n\n" + "\n".join(reversed(spec.packages("compute", sources))) + "\n")
    assert changed(before, keys(sources)) == set()


@pytest.mark.parametrize("file", ["finish.sh", "assemble.sh", "initrd/init", "files/etc/ssh/sshd_config"])
def test_a_change_of_a_shared_file_builds_every_image_but_installs_no_package_again(sources: Path, file: str) -> None:
    before = keys(sources)
    layers = {name: spec.installed(name, sources).key(sources) for name in spec.NAMES}
    with (sources / file).open("a") as opened:
        opened.write("\n# changed\n")
    assert changed(before, keys(sources)) == set(spec.NAMES)
    assert layers == {name: spec.installed(name, sources).key(sources) for name in spec.NAMES}


def test_a_new_or_a_newly_executable_file_changes_the_keys(sources: Path) -> None:
    before = keys(sources)
    added = sources / "files" / "etc" / "motd"
    added.write_text("hello\n")
    with_file = keys(sources)
    added.chmod(0o755)
    assert changed(before, with_file) == set(spec.NAMES)
    assert changed(with_file, keys(sources)) == set(spec.NAMES)


def test_the_controllers_own_script_concerns_the_controllers_only(sources: Path) -> None:
    before = keys(sources)
    with (sources / "controller.sh").open("a") as file:
        file.write("# changed\n")
    assert changed(before, keys(sources)) == {"controller", "controller-full", "compute-apis"}


@pytest.mark.parametrize(
    ("file", "images"),
    [
        ("heat/image/fill_keystone.py", {"controller", "controller-full", "compute-apis"}),
        ("gnocchi/image/fill_gnocchi.py", {"controller-full", "compute-apis"}),
        ("barbican/image/build.sh", {"controller-full", "compute-apis"}),
        ("barbican/__init__.py", set()),
        ("barbican/barbican.sh", set()),
    ],
)
def test_of_a_service_only_its_share_of_the_build_is_in_a_key_wherever_it_is_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str, images: set[str]
) -> None:
    before = keys(spec.SOURCES)
    services = shutil.copytree(spec.BUILT_IN, tmp_path / "services")
    monkeypatch.setattr(spec, "BUILT_IN", services)
    with (services / file).open("a") as opened:
        opened.write("# changed\n")
    assert changed(before, keys(spec.SOURCES)) == images


def test_the_guest_for_instances_concerns_the_images_that_have_one(sources: Path) -> None:
    before = keys(sources)
    with (sources / "guest" / "init").open("a") as file:
        file.write("# changed\n")
    assert changed(before, keys(sources)) == spec.WITH_GUEST


def test_only_the_disks_of_emulated_vms_need_a_compiled_kernel(tmp_path: Path) -> None:
    def compiles(layer: spec.Layer) -> bool:
        return spec.guest_kernel() in cache.to_build([layer], tmp_path)

    assert not any(compiles(spec.root(name)) for name in spec.NAMES)
    assert {name for name in spec.DISKS if compiles(spec.disk(name))} == set(spec.EMULATED.values())


@pytest.mark.parametrize(("kind", "suffix"), [("kvm", ""), ("lxc", "-root"), ("qemu", "-emulated")])
def test_a_stack_gets_the_image_for_its_kind_of_node(kind: str, suffix: str, tmp_path: Path) -> None:
    layer = NodeKind(kind).images.layer("controller-full")
    assert layer.name == f"controller-full{suffix}"


def test_every_file_under_images_is_in_some_key(sources: Path) -> None:
    def every() -> dict[str, str]:
        others = (spec.installed("tempest", sources), spec.installed("tests", sources), spec.guest_kernel(sources))
        others += (spec.root(shipped("2026.1").of_image("controller"), sources),)
        return keys(sources) | {layer.name: layer.key(sources) for layer in others}

    files = [path for path in sources.rglob("*") if path.is_file() and path.name != "apt.sh"]  # only the way there
    before = every()
    for path in files:
        original = path.read_bytes()
        path.write_bytes(original + b"\nxz-utils\n")
        assert changed(before, every()), f"{path.relative_to(sources)} is in no key"
        path.write_bytes(original)


@pytest.mark.parametrize("name", spec.NAMES)
def test_no_package_is_listed_twice_in_an_image(name: str) -> None:
    listed = [*spec.packages("base"), *spec.packages(name)]
    assert sorted(listed) == sorted(set(listed))


@pytest.mark.parametrize("name", spec.NAMES)
def test_pacemaker_and_pacemaker_remote_are_never_in_one_image(name: str) -> None:
    assert not {"pacemaker", "pacemaker-remote"} <= {*spec.packages("base"), *spec.packages(name)}


@pytest.mark.parametrize("name", spec.NAMES)
def test_no_image_lists_a_package_that_breaks_a_lab(name: str) -> None:
    # fence-agents-all drags in 1.7 GB; sbd blocks pacemaker.service; cron jobs and upgrades disturb measurements.
    assert not {"fence-agents-all", "sbd", "unattended-upgrades", "cron"} & set(spec.packages(name))


def test_nothing_that_nfs_the_cluster_or_a_login_needs_is_masked() -> None:
    masked = set(spec.entries((spec.SOURCES / "masked-units.list").read_text()))
    needed = {
        "run-rpc_pipefs.mount",
        "proc-fs-nfsd.mount",
        "systemd-tmpfiles-setup.service",
        "systemd-sysctl.service",
        "systemd-modules-load.service",
        "systemd-udevd.service",
        "dbus.socket",
        "dbus.service",
        "ssh.service",
        "networking.service",
        "halab-console.service",
        "remote-fs.target",
        "nfs-client.target",
    }
    assert not masked & needed
    assert "systemd-fstab-generator" not in spec.entries((spec.SOURCES / "masked-generators.list").read_text())


def test_entries_leave_out_comments_and_empty_lines() -> None:
    assert spec.entries("# one\n\na\n  b \n#c\n") == ("a", "b")


def built(root: Path, name: str) -> Path:
    """A directory as a build leaves it, with small files."""
    directory = cache.image_directory(name, root)
    directory.mkdir(parents=True)
    for file in cache.FILES:
        (directory / file).write_bytes(file.encode() * 100)
    cache.write_manifest(directory, name, spec.image_key(name), {"base-files": "13.8"})
    return directory


def test_a_built_image_is_found_with_its_key_digest_and_packages(tmp_path: Path) -> None:
    directory = built(tmp_path, "gateway")
    assert cache.built(spec.disk("gateway"), tmp_path) == directory
    manifest = cache.read_manifest(directory)
    assert manifest is not None
    assert manifest.key == spec.image_key("gateway")
    assert manifest.files["root.qcow2"].sha256 == cache.file_digest(directory / "root.qcow2")
    assert manifest.packages == {"base-files": "13.8"}
    assert cache.built(spec.disk("storage"), tmp_path) is None


def test_a_truncated_file_makes_the_image_damaged_and_says_which(tmp_path: Path) -> None:
    directory = built(tmp_path, "gateway")
    (directory / "root.qcow2").write_bytes(b"short")
    assert cache.built(spec.disk("gateway"), tmp_path) is None
    assert "root.qcow2 has 5 bytes" in str(cache.damage(directory))


def test_a_file_changed_in_place_is_damage_but_a_touched_one_is_not(tmp_path: Path) -> None:
    directory = built(tmp_path, "gateway")
    path = directory / "vmlinux"
    os.utime(path, (1, 1))
    assert cache.damage(directory) is None
    path.write_bytes(b"x" * path.stat().st_size)
    os.utime(path, (2, 2))
    assert "vmlinux" in str(cache.damage(directory))


def test_a_manifest_that_cannot_be_read_is_damage(tmp_path: Path) -> None:
    directory = built(tmp_path, "gateway")
    (directory / "manifest.json").write_text("{")
    assert "manifest.json" in str(cache.damage(directory))
    (directory / "manifest.json").write_text(json.dumps({"name": "gateway"}))
    assert cache.built(spec.disk("gateway"), tmp_path) is None


def missing(root: Path, *layers: spec.Layer, fresh: bool = False) -> list[str]:
    return [layer.name for layer in cache.to_build(layers, root, fresh=fresh)]


def test_packages_go_on_top_of_those_of_the_image_below_and_each_layer_is_made_once(tmp_path: Path) -> None:
    found = missing(tmp_path, spec.installed("controller-full"), spec.installed("controller"))
    assert found == ["debian", "base-packages", "controller-packages", "controller-full-packages"]


def test_a_build_goes_on_above_the_last_whole_layer_and_only_vms_get_kernel_and_disk(tmp_path: Path) -> None:
    for name in ("base", "gateway"):
        Path(f"{cache.layer_directory(spec.installed(name), tmp_path)}-1").mkdir(parents=True)
    assert missing(tmp_path, spec.root("gateway")) == ["gateway-root"]
    assert missing(tmp_path, spec.disk("gateway")) == ["gateway-root", "kernel", "gateway"]
    assert missing(tmp_path, spec.root("gateway"), fresh=True)[0] == "debian"


def test_an_old_layer_stays_for_as_long_as_a_stack_or_snapshot_that_runs_on_it(tmp_path: Path) -> None:
    layer, user = tmp_path / "layers" / "gateway-root-0-1", tmp_path / "stack"
    layer.mkdir(parents=True)
    user.mkdir()
    cache.pin(layer / "root", user)
    os.utime(layer, (0, 0))
    assert cache.unused(tmp_path) == []
    user.rmdir()
    assert cache.unused(tmp_path) == [layer]


def bzimage(payload: bytes, protocol: int = 0x20F) -> bytes:
    image = bytearray(2048)
    image[0x1F1] = 1
    image[0x202:0x206] = b"HdrS"
    image[0x206:0x208] = protocol.to_bytes(2, "little")
    image[0x248:0x24C] = (64).to_bytes(4, "little")
    image[0x24C:0x250] = (len(payload) + 4).to_bytes(4, "little")
    image[1024 + 64 : 1024 + 64 + len(payload) + 4] = payload + b"SIZE"
    return bytes(image)


def test_the_kernels_payload_is_found_by_its_header() -> None:
    frame = b"\x28\xb5\x2f\xfd" + b"frame"
    assert zstd_payload(bzimage(frame)) == frame


def test_a_kernel_of_another_compression_or_no_kernel_is_refused() -> None:
    with pytest.raises(KernelError, match="not compressed with zstd"):
        zstd_payload(bzimage(b"\x1f\x8b gzip"))
    with pytest.raises(KernelError, match="not a bzImage"):
        zstd_payload(bytes(4096))


def test_keystone_has_the_admin_of_heat_s_users_ready() -> None:
    fill = (heat.SERVICE.folder / "image/fill_keystone.py").read_text()
    assert f'"{heat.STACK_ADMIN.name}"' in fill
    assert f'"{heat.STACK_ADMIN.domain}"' in fill


def test_what_nothing_has_used_for_two_weeks_goes(tmp_path: Path) -> None:
    image, layer, used = built(tmp_path, "gateway"), tmp_path / "layers" / "base.tar.zst", built(tmp_path, "storage")
    layer.parent.mkdir()
    layer.touch()
    for path in (image, layer, used):
        os.utime(path, (0, 0))
    cache.note_use(used)
    assert cache.unused(tmp_path) == [image, layer]
