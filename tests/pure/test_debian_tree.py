"""A tree of Debian's packages is made from a mirror, of which nothing is used unless Debian has signed it."""

from __future__ import annotations

import itertools
import lzma
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from halab.tools.debian import SetupError, hosts_apt, packages, signature, tree
from halab.tools.debian.mirror import DEBIAN_KEYS, Mirror
from tests.pure.support.debian_mirror import INDEX, Deb, keyring, publish, signed

DEBS = (
    Deb(
        "tool",
        files={"bin/tool": "old", "usr/bin/alias": "-> /bin/tool", "usr/share/man/man1/tool.1": "page"},
        fields="Pre-Depends: library:any (>= 1)\nDepends: absent | editor, scripts, rival | library",
    ),
    Deb("library", files={"usr/lib/library.so": "code"}),
    Deb("vi", fields="Provides: editor (= 2), pager"),
    Deb("rival"),
    Deb("scripts", fields="Depends: rival"),
)


def make(tmp_path: Path, mirror: Mirror, *wanted: str) -> Path:
    recipe = tree.Recipe("trixie", wanted or ("tool",), ("scripts",), lambda unfinished, folder: None)
    tree.make(recipe, tmp_path / "cache/tree", mirror, lambda line: None)
    return tmp_path / "cache/tree"


@pytest.fixture
def mirror(tmp_path: Path) -> Mirror:
    return publish(tmp_path / "debian", "trixie", *DEBS)


def test_a_tree_has_the_wanted_packages_and_what_they_depend_on(tmp_path: Path, mirror: Mirror) -> None:
    folder = make(tmp_path, mirror)
    assert (folder / tree.LISTING).read_text() == "library 1\ntool 1\nvi 1\n"
    assert not (folder / "root/usr/share/man").exists()
    assert sorted(path.name for path in folder.parent.iterdir()) == [".lock", "tree"]


def test_no_file_is_set_uid_or_open_to_others_and_no_link_leaves_the_tree(tmp_path: Path, mirror: Mirror) -> None:
    root = make(tmp_path, mirror) / "root"
    assert (root / "usr/bin/tool").stat().st_mode & 0o7777 == 0o755
    assert (root / "usr/bin/alias").resolve() == root / "usr/bin/tool"


@pytest.mark.parametrize("archive", ["debian", "debian-security"])
@pytest.mark.parametrize(("version", "content"), [("1+deb13u1", "new"), ("1~old", "old")])
def test_a_newer_security_update_in_or_beside_the_mirror_is_taken(
    tmp_path: Path, mirror: Mirror, archive: str, version: str, content: str
) -> None:
    publish(tmp_path / archive, "trixie-security", Deb("tool", version, {"bin/tool": "new"}))
    assert (make(tmp_path, mirror) / "root/bin/tool").read_text() == content


def edit_release(folder: Path) -> None:
    file = folder / "dists/trixie/InRelease"
    file.write_text(file.read_text().replace("SHA256:", "Label: mine\nSHA256:"))


def offer_another_suite(folder: Path) -> None:
    publish(folder, "bookworm", *DEBS)
    shutil.copytree(folder / "dists/bookworm", folder / "dists/trixie", dirs_exist_ok=True)


@pytest.mark.parametrize(
    ("harm", "said"),
    [
        (lambda folder: publish(folder, "trixie", *DEBS, signer="stranger"), "InRelease has no valid signature"),
        (lambda folder: publish(folder, "trixie-security", signer="stranger"), "InRelease has no valid signature"),
        (edit_release, "InRelease has no valid signature"),
        (lambda folder: (folder / "dists/trixie/InRelease").write_text("<html>Log in"), "has no valid signature"),
        (offer_another_suite, "debian does not describe trixie"),
        (lambda folder: (folder / "dists/trixie" / INDEX).write_bytes(lzma.compress(b"")), "Packages.xz is damaged"),
        (lambda folder: (folder / "pool/tool_1.deb").write_bytes(DEBS[1].content()), "tool_1.deb is damaged"),
        (lambda folder: (folder / "pool/vi_1.deb").unlink(), "vi_1.deb: .*No such file"),
    ],
)
def test_a_mirror_that_cannot_be_trusted_ends_the_set_up_with_one_line_and_no_tree(
    tmp_path: Path, mirror: Mirror, harm: Callable[[Path], object], said: str
) -> None:
    harm(tmp_path / "debian")
    with pytest.raises(SetupError, match=rf"^[^\n]*{said}[^\n]*HALAB_MIRROR[^\n]*$"):
        make(tmp_path, mirror)
    assert not (tmp_path / "cache/tree").exists()
    assert DEBS[1].content() not in [file.read_bytes() for file in tmp_path.glob("cache/*/root/bin/tool")]


def test_a_package_that_the_mirror_lacks_is_named(tmp_path: Path, mirror: Mirror) -> None:
    with pytest.raises(SetupError, match="the mirror has no package absent"):
        make(tmp_path, mirror, "absent")


def test_a_set_up_that_has_stopped_goes_on_with_its_sound_downloads(tmp_path: Path, mirror: Mirror) -> None:
    pool = tmp_path / "debian/pool"
    (pool / "vi_1.deb").unlink()
    with pytest.raises(SetupError):
        make(tmp_path, mirror)
    publish(tmp_path / "debian", "trixie", *DEBS)
    (pool / "tool_1.deb").unlink()
    (library,) = (file for file in tmp_path.glob("cache/*/*.deb") if file.read_bytes() == DEBS[1].content())
    library.write_bytes(b"cut short")
    assert (make(tmp_path, mirror) / "root/lib/library.so").read_text() == "code"


def test_only_the_signed_part_of_a_message_counts() -> None:
    trusted = signature.keys(keyring("debian").encode())
    message = signed("Codename: trixie", "debian")
    assert signature.signed_text(message.encode(), trusted) == "Codename: trixie"
    assert signature.signed_text(f"{message}Codename: sid\n".encode(), trusted) == "Codename: trixie"
    assert signature.signed_text(f"Codename: sid\n{message}".encode(), trusted) is None
    assert signature.signed_text(f"{signed('Codename: sid', 'stranger')}{message}".encode(), trusted) is None


def test_a_signature_that_is_cut_short_anywhere_is_not_valid() -> None:
    trusted = signature.keys(keyring("debian").encode())
    message = signed("Codename: trixie", "debian").encode()
    end = message.index(b"-----END") - len("===\n")
    assert {signature.signed_text(message[:length], trusted) for length in range(end)} == {None}


def test_debians_four_keys_and_their_subkeys_are_read() -> None:
    assert [key.modulus.bit_length() for key in signature.keys(DEBIAN_KEYS.read_bytes())] == [4096] * 8


def test_versions_have_debians_order() -> None:
    rising = ["1.0~rc1", "1.0", "1.0-1~deb13u1", "1.0-1", "1.0-1+deb13u2", "1.0-1+deb13u10", "1.0a", "1.0+ds", "1:0.1"]
    for older, newer in itertools.combinations(rising, 2):
        assert packages.is_newer(newer, older), (newer, older)
        assert not packages.is_newer(older, newer), (older, newer)
    assert not packages.is_newer("0:1.00-0", "1.0")


@pytest.mark.parametrize("value", ["", "mirror.example.org/debian", "ftp://me:hunter2@mirror.example.org/debian"])
def test_a_mirror_that_is_no_address_is_refused_without_its_password(
    monkeypatch: pytest.MonkeyPatch, value: str
) -> None:
    monkeypatch.setenv("HALAB_MIRROR", value)
    monkeypatch.setattr(hosts_apt, "mirrors", list)
    with pytest.raises(SetupError, match=r"^HALAB_MIRROR: '.*like http://HOST/debian") as refusal:
        Mirror.configured("trixie")
    assert "hunter2" not in str(refusal.value)
