"""The files of a stack's `images`, before anything of its cloud exists."""

from __future__ import annotations

import bz2
import gzip
import hashlib
import lzma
import struct
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.components.variant.guests import Guests
from halab.errors import HalabError, RefusedError
from halab.guests import files
from halab.guests.disks import Disk
from halab.project import ROOT
from halab.stack.workspace import Workspace
from halab.transport import streaming

GIB = 1024**3
URL = "https://images.example/debian.qcow2"


def qcow2(size: int = 3 * GIB, backing_file: int = 0) -> bytes:
    return struct.pack(">4sIQIIQ", b"QFI\xfb", 3, backing_file, 0, 16, size).ljust(512, b"\0")


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    return tmp_path / "cache/guests"


def stack(folder: Path, content: bytes, source: str = "my image", checksum: str = "") -> Workspace:
    (folder / "my image").write_bytes(content)
    images = Guests().read({"debian": {"source": source, "checksum": checksum or hashlib.sha256(content).hexdigest()}})
    return Workspace(folder, derive(replace(load(ROOT, "compact"), images=images)), folder / "s")


def obtain(workspace: Workspace, kind: NodeKind = NodeKind.CONTAINERS) -> list[files.File]:
    return files.obtain(workspace, kind, lambda line: None)


@pytest.mark.parametrize("pack", [bytes, gzip.compress, lzma.compress, bz2.compress])
@pytest.mark.parametrize(
    ("content", "disk"),
    [
        (qcow2(), Disk("qcow2", 3 * GIB)),
        (bytes(600), Disk("raw", 600)),
        (bytes(0x8001) + b"CD001", Disk("iso", 0x8006)),
    ],
    ids=["qcow2", "raw", "iso"],
)
def test_format_and_size_come_from_the_file_however_it_is_packed(
    tmp_path: Path, pack: Callable[[bytes], bytes], content: bytes, disk: Disk
) -> None:
    (file,) = obtain(stack(tmp_path, pack(content)))
    assert (file.disk, file.path.read_bytes()) == (disk, content)


def test_a_checksum_may_be_a_sha512_in_capitals_with_its_algorithm(tmp_path: Path) -> None:
    assert obtain(stack(tmp_path, qcow2(), checksum=f"sha512:{hashlib.sha512(qcow2()).hexdigest().upper()}"))


@pytest.mark.parametrize(
    ("content", "given", "said"),
    [
        (b"", {}, "source: 'my image': it is empty"),
        (qcow2(backing_file=512), {}, "it needs a backing file"),
        (b"KDMV...", {}, "it is a VMDK; a qcow2, raw or ISO image is needed"),
        (lzma.compress(qcow2())[:-9], {}, "it cannot be unpacked"),
        (qcow2(), {"source": "absent"}, "source: 'absent': a file is needed; a relative path starts at"),
        (qcow2(), {"checksum": 64 * "a"}, f"has the sha256 {hashlib.sha256(qcow2()).hexdigest()}"),
    ],
    ids=["empty", "backed", "vmdk", "cut", "absent", "checksum"],
)
def test_a_wrong_file_is_refused_with_the_reason(tmp_path: Path, content: bytes, given: dict, said: str) -> None:
    with pytest.raises(RefusedError, match=f"^images.debian.*{said}"):
        obtain(stack(tmp_path, content, **given))


def test_a_url_is_downloaded_once_and_a_failed_download_leaves_nothing(
    tmp_path: Path, cache: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers = iter([OSError("HTTP 404 Not Found"), b"a login page", qcow2()])

    def download(url: str, timeout: float) -> Iterator[bytes]:
        if isinstance(answer := next(answers), OSError):
            raise answer
        yield answer

    monkeypatch.setattr(streaming, "download", download)
    workspace = stack(tmp_path, qcow2(), URL)
    for said in (f"{URL}: HTTP 404", "has the sha256"):
        with pytest.raises(HalabError, match=said):
            obtain(workspace)
        assert list(cache.iterdir()) == []
    assert obtain(workspace) == obtain(workspace) != []


def test_an_image_that_the_cloud_has_needs_no_file(tmp_path: Path) -> None:
    workspace = stack(tmp_path, qcow2(), "absent")
    workspace.note(hypervisor="embedded", guests={"debian": workspace.topology.stack.images[0].checksum})
    assert obtain(workspace) == []


def test_the_disk_of_a_storage_vm_must_have_room_and_that_of_a_container_is_the_host_s(tmp_path: Path) -> None:
    workspace = stack(tmp_path, qcow2(9 * GIB))
    with pytest.raises(RefusedError, match=r"roles\.storage\.disk: 12: at least 14 GiB are needed"):
        obtain(workspace, NodeKind.KVM)
    assert obtain(workspace)
