"""Export and import of a snapshot with a real cloud's definitions, tiny images, and no running node."""

from __future__ import annotations

import io
import os
import struct
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pyrage
import pytest
import yaml

from halab import Cloud, RefusedError
from halab.cli.app import run
from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.variant import StackError, loading
from halab.components.variant.extension.note import NOTE
from halab.components.variant.loading import noting_defaults
from halab.embedded.engine.state import Resource
from halab.embedded.engine.storage.checkpoint import Loaded
from halab.host.files import write_text
from halab.image import cache
from halab.project import ROOT
from halab.provider import Secret, unwrap
from halab.snapshot import archive, manifest, state, store
from halab.snapshot.passphrase import VARIABLE
from halab.snapshot.storage import folders
from halab.snapshot.transfer import vetting
from halab.snapshot.transfer.unpack import ForeignError, Unpacker
from halab.stack.keys import Keys
from halab.stack.workspace import DERIVED, Workspace
from halab.verify import subjects
from tests.pure.support import extensions

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="snapshots need root")
FIXTURES = Path(__file__).parent / "fixtures"
HOST_PASSPHRASE = "of the exporting host"
DESCRIPTION = (ROOT / "stacks/Pulumi.collapsed.yaml").read_text() + "# The timer profile in effect: fast\n"
POOL, NODE = "/var/lib/libvirt/images/halab-collapsed", "halab-collapsed-controller-1"
MTIME = 1_700_000_000_123_456_789


def member(name: str, kind: bytes = tarfile.REGTYPE, **attributes: Any) -> tarfile.TarInfo:
    made = tarfile.TarInfo(name)
    for key, value in {"type": kind, **attributes}.items():
        setattr(made, key, value)
    return made


def tar_of(*members: tarfile.TarInfo) -> io.BytesIO:
    with tarfile.open(fileobj=(out := io.BytesIO()), mode="w") as tar:
        for item in members:
            tar.addfile(item, io.BytesIO(b"x" * item.size))
    return io.BytesIO(out.getvalue())


@dataclass
class Hosts:
    """The exporting host is in `folder`/a, the importing one in `folder`/b."""

    folder: Path

    @property
    def file(self) -> Path:
        return self.folder / "cloud.halab"

    def export(self, old: str = "", new: str = "", *members: tarfile.TarInfo, **changes: Any) -> None:
        """`old` becomes `new` in the definitions, and `members` join a node's files."""
        found, saved = manifest.read(FIXTURES / "snapshot-3"), store.named(self.folder / "a", "collapsed", "lab").folder
        found = replace(found, guests={"controller-1": (guest := found.guests["controller-1"])})
        (image,) = folders.images(found)
        tree = self.folder / "a/layers" / image.parent.name / "root"
        write_text(tree / "bin/ping", "program")
        os.chown(tree / "bin/ping", 7, 8)
        os.chmod(tree / "bin/ping", 0o4755)
        os.utime(tree / "bin/ping", ns=(MTIME, MTIME))
        (tree / "sbin").symlink_to("/bin")
        write_text(saved / "stack.yaml", DESCRIPTION)
        write_text(saved / state.SEED, (Keys.create("collapsed", self.folder / "a").folder / "seed.json").read_text())
        (saved / "pool").mkdir()
        (saved / f"pool/{NODE}.tar").write_bytes(tar_of(member("./upper", tarfile.DIRTYPE), *members).read())
        inputs = {"create": "/opt/halab fence-daemon start --stack collapsed", "delete": "true", "stdin": Secret("key")}
        urn = "urn:pulumi:collapsed::halab::command:local:Command::fencing"
        fencing = Resource(urn, "command:local:Command", True, id="f", inputs=inputs, outputs=inputs)
        state.write(saved, "collapsed", Loaded((fencing,)), HOST_PASSPHRASE)
        guests = {"controller-1": replace(guest, xml=guest.xml.replace(str(image), str(tree)).replace(old, new))}
        files = manifest.measure(saved, manifest.contents(saved))
        manifest.write(saved, replace(found, guests=guests, pool=found.pool.replace(old, new), files=files, **changes))
        Cloud(Workspace.load(ROOT, "collapsed", self.folder / "a")).export_snapshot("lab", self.file, "ours")

    def import_(self, passphrase: str = "ours", name: str | None = None) -> store.Snapshot:
        source = Cloud.import_snapshot(self.file, passphrase, name=name, restore=False).source
        assert source is not None
        return source.snapshot

    def refuses(self, reason: str, passphrase: str = "ours") -> None:
        before = self.files()
        with pytest.raises(RefusedError, match=reason):
            self.import_(passphrase)
        assert self.files() == before

    def files(self) -> set[Path]:
        return {path for path in self.folder.rglob("*") if path.is_symlink() or not path.is_dir()}


@pytest.fixture
def real(monkeypatch: pytest.MonkeyPatch) -> Iterator[Hosts]:
    with tempfile.TemporaryDirectory(prefix="hl") as folder:
        monkeypatch.setenv("HALAB_STATE", f"{folder}/b/state")
        monkeypatch.setenv("HALAB_CACHE", f"{folder}/b/cache")
        monkeypatch.delenv(VARIABLE, raising=False)
        yield Hosts(Path(folder))


@pytest.fixture
def hosts(real: Hosts, monkeypatch: pytest.MonkeyPatch) -> Hosts:
    """Without scrypt, which takes a second by design."""
    monkeypatch.setattr(pyrage, "passphrase", SimpleNamespace(encrypt=lambda key, _: key, decrypt=lambda key, _: key))
    return real


def test_a_stored_file_of_format_1_is_imported_only_with_its_passphrase(real: Hosts) -> None:
    real.file.write_bytes((FIXTURES / "export-1.halab").read_bytes())
    real.refuses("wrong passphrase", "theirs")
    store.check(snapshot := real.import_(), store.read(snapshot))
    assert state.fencing(state.decrypt(snapshot.folder, "")[0]) == "key"


def test_the_stack_file_and_the_images_arrive_unchanged_and_the_images_go_with_the_snapshot(hosts: Hosts) -> None:
    hosts.export()
    snapshot = hosts.import_()
    assert (snapshot.folder / "stack.yaml").read_text() == DERIVED + DESCRIPTION
    (image,) = folders.images(store.read(snapshot))
    status = (image / "bin/ping").stat()
    assert (status.st_uid, status.st_gid, status.st_mode & 0o7777, status.st_mtime_ns) == (7, 8, 0o4755, MTIME)
    assert (image / "sbin").readlink() == Path("/bin")
    assert [path.name for path in cache.cache_root().iterdir()] == ["imported"]
    store.remove(snapshot)
    assert list(cache.cache_root().glob("*/*")) == []


def test_the_file_does_not_hold_the_host_s_passphrase(hosts: Hosts) -> None:
    hosts.export()
    with archive.Archive.unlock(hosts.file, "ours").members() as tar:
        contents = b"".join(tar.extractfile(item).read() for item in tar if item.isreg())
    assert b"ciphertext" in contents
    assert HOST_PASSPHRASE.encode() not in contents


def test_the_imported_state_has_no_commands_for_this_host_but_halab_s_own(hosts: Hosts) -> None:
    hosts.export()
    (fencing,) = state.decrypt(hosts.import_(name="other").folder, "")[0].resources
    expected = {"create": "./halab fence-daemon start --stack other", "stdin": "key"}
    assert {key: unwrap(value) for key, value in fencing.outputs.items()} == expected


def test_an_import_replaces_no_snapshot_or_stack_and_never_becomes_golden(hosts: Hosts) -> None:
    hosts.export(golden="ab" * 32)
    assert hosts.import_().folder == hosts.folder / "b/state/snapshots/collapsed/imported"
    hosts.refuses("its snapshot imported exists")
    Workspace.load(ROOT, "collapsed").note(hypervisor="embedded")
    hosts.refuses("this host has a stack of that name")


@pytest.mark.parametrize("hidden", ["", "# \r{note}\n", "{note}"], ids=["plain", "after a CR", "without a line end"])
def test_an_imported_snapshot_keeps_its_extension_s_service_but_names_no_code(
    hosts: Hosts, monkeypatch: pytest.MonkeyPatch, hidden: str
) -> None:
    folder = hosts.folder / "theirs"
    text = extensions.stack_text(extensions.write(folder))
    described = noting_defaults(text, loading.described("collapsed", text.encode(), "stack"))
    (note,) = (line for line in described.splitlines() if line.startswith(NOTE))
    monkeypatch.setattr(f"{__name__}.DESCRIPTION", described + hidden.format(note=note))
    hosts.export()
    description = hosts.import_().folder / "stack.yaml"
    description.write_text(description.read_text() + "\n")

    stack = loading.load_deployed("collapsed", description)
    assert stack.brought == ("notes",)
    assert [(one.source, one.folder) for one in stack.extensions] == [("", "")]
    assert description.read_text().count(NOTE) == 1
    assert yaml.safe_load(description.read_text())["config"]["halab:stack"]["extensions"] == []
    with pytest.raises(StackError, match="notes came with an imported snapshot"):
        plan(derive(loading.described("collapsed", description.read_bytes(), "stack")))
    assert subjects.checks_of(derive(stack))
    with pytest.raises(StackError, match="notes came with an imported snapshot"):
        subjects.checks_of(derive(stack), ["notes"])
    assert not (folder / extensions.RAN).exists()


def test_an_import_marks_the_code_that_its_stack_file_names(hosts: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    tree = yaml.safe_load(DESCRIPTION)
    tree["config"]["halab:stack"]["code"] = ["git+file:///nova@master", "keystone"]
    monkeypatch.setattr(f"{__name__}.DESCRIPTION", yaml.safe_dump(tree))
    hosts.export()
    stack = loading.load_deployed("collapsed", hosts.import_().folder / "stack.yaml")
    assert stack.code == ("imported:git+file:///nova@master", "imported:keystone")


def test_a_full_disk_is_reported_as_that_and_not_as_a_failed_encryption(hosts: Hosts) -> None:
    with pytest.raises(OSError, match="No space left"), open("/dev/full", "wb") as full:
        archive.write(full, io.BytesIO(os.urandom(1 << 20)), "ours")


DAMAGES: dict[str, tuple[Callable[[bytes], bytes], str]] = {
    "empty": (lambda data: b"", "this is not one"),
    "a plain archive": (lambda data: tar_of(member("a")).read(), "this is not one"),
    "newer": (lambda data: data.replace(b"snapshot 1", b"snapshot 2", 1), "made by a newer halab"),
    "cut in the header": (lambda data: data[:40], "damaged header"),
    "one byte short": (lambda data: data[:-1], "damaged or truncated"),
    "one byte more": (lambda data: data + b"\n", "damaged or truncated"),
    "one bit flipped": (lambda data: data[:-99] + bytes([data[-99] ^ 1]) + data[-98:], "damaged or truncated"),
}


def test_a_damaged_file_is_refused_before_any_folder_is_made(hosts: Hosts) -> None:
    noise = member("./upper/noise", pax_headers={"comment": os.urandom(1 << 20).hex()})
    hosts.export("", "", noise)
    whole = hosts.file.read_bytes()
    for damage, reason in DAMAGES.values():
        hosts.file.write_bytes(damage(whole))
        hosts.refuses(reason)
        assert not (hosts.folder / "b").exists()


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (f"<path>{POOL}<", f"<path>{POOL}/../other<", "its pool is elsewhere"),
        (f"dir='{POOL}/halab-collapsed-shared'", "dir='/nowhere'", "'/nowhere' is outside"),
        (f"dir='{POOL}/halab-collapsed-shared'", f"dir='{POOL}/halab-collapsed-shared/root'", "is outside"),
        ("/etc/libvirt/container/start.sh", f"{POOL}/program", "is outside"),
        ("target='1879048192'", "target='0'", "the host's user ids"),
        ("<interface type='network'>", "<interface type='ethernet'>", "has the device"),
        ("<devices>", "<x:namespace xmlns:x='urn:x'/><devices>", "has the extension"),
        (f"<name>{NODE}<", "<name>other<", "is misnamed"),
    ],
)
def test_a_definition_that_names_something_else_of_the_host_is_refused(
    hosts: Hosts, old: str, new: str, reason: str
) -> None:
    hosts.export(old, new)
    hosts.refuses(reason)


def test_a_container_whose_root_is_a_link_is_refused_and_what_was_unpacked_is_removed(hosts: Hosts) -> None:
    hosts.export("", "", member("./root", tarfile.SYMTYPE, linkname=str(hosts.folder)))
    hosts.refuses("is not a folder")


@pytest.mark.parametrize(
    "members",
    [
        [member("./../outside")],
        [member("./..", tarfile.DIRTYPE)],
        [member("{folder}/outside")],
        [member("./link", tarfile.SYMTYPE, linkname=".."), member("./link/outside")],
        [member("./link", tarfile.SYMTYPE, linkname="../outside"), member("./link")],
        [member("./link", tarfile.SYMTYPE, linkname=".."), member("./link", tarfile.DIRTYPE)],
        [member("./link", tarfile.LNKTYPE, linkname="../outside")],
        [member("./disk", tarfile.BLKTYPE)],
        [member("./large", size=11)],
    ],
)
def test_no_member_is_written_outside_of_its_folder_or_beyond_the_limit(
    tmp_path: Path, members: list[tarfile.TarInfo]
) -> None:
    (outside := tmp_path / "outside").write_text("mine")
    (tmp_path / "inside").mkdir()
    members[0].name = members[0].name.format(folder=tmp_path)
    with tarfile.open(fileobj=tar_of(*members)) as tar, pytest.raises(ForeignError):
        list(map(Unpacker(tar, {".": tmp_path / "inside"}, 10).add, tar))
    assert (outside.read_text(), outside.stat().st_nlink) == ("mine", 1)


@pytest.mark.parametrize(("backing", "features"), [(b"/nowhere", 0), (b"", 4)])
def test_a_disk_with_a_backing_or_data_file_of_the_host_is_refused(
    tmp_path: Path, backing: bytes, features: int
) -> None:
    (tmp_path / "pool").mkdir()
    (tmp_path / "pool/a").write_bytes(struct.pack(">4sIQI52xQ", b"QFI\xfb", 3, 80, len(backing), features) + backing)
    with pytest.raises(ForeignError, match="refers to a file of the host"):
        vetting.machines(tmp_path, manifest.read(FIXTURES / "snapshot-3"))


def test_the_commands_need_a_passphrase_and_overwrite_no_file(hosts: Hosts, capsys: pytest.CaptureFixture[str]) -> None:
    hosts.export()
    command, secret = ["snapshot", "import", str(hosts.file), "--no-restore", "-s", "other"], hosts.folder / "secret"
    assert run(command) == 2
    assert VARIABLE in capsys.readouterr().err
    assert run([*command, "--passphrase-file", str(secret)]) == 2
    secret.write_text("ours\n")
    assert run([*command, "--passphrase-file", str(secret)]) == 0
    assert run(["snapshot", "export", "lab", str(secret), "-s", "other", "--passphrase-file", str(secret)]) == 2
    assert "it exists" in capsys.readouterr().err
