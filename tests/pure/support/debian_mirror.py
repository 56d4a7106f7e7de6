"""A small Debian mirror in a folder, signed with a key of its own."""

from __future__ import annotations

import base64
import hashlib
import io
import lzma
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from halab.tools.debian.mirror import Mirror

INDEX = "main/binary-amd64/Packages.xz"


@dataclass(frozen=True)
class Deb:
    name: str
    version: str = "1"
    #: By a path: its content, or "-> " and the target of a link.
    files: Mapping[str, str] = field(default_factory=dict)
    #: Further lines of its paragraph in the index.
    fields: str = ""

    def content(self) -> bytes:
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w:xz") as archive:
            for path, text in self.files.items():
                member = tarfile.TarInfo(f"./{path}")
                member.mode = 0o4777
                if text.startswith("-> "):
                    member.type = tarfile.SYMTYPE
                    member.linkname = text.removeprefix("-> ")
                else:
                    member.size = len(text)
                archive.addfile(member, io.BytesIO(text.encode()))
        return b"!<arch>\n" + _ar("debian-binary", b"2.0") + _ar("data.tar.xz", data.getvalue())


def _ar(name: str, content: bytes) -> bytes:
    return f"{name:<48}{len(content):<10}`\n".encode() + content + b"\n" * (len(content) % 2)


@cache
def private_key(owner: str) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, 2048)


def _number(value: int) -> bytes:
    return value.bit_length().to_bytes(2) + value.to_bytes((value.bit_length() + 7) // 8)


def _armored(title: str, kind: int, body: bytes) -> str:
    packet = bytes([0xC0 | kind, 255]) + len(body).to_bytes(4) + body
    return f"-----BEGIN PGP {title}-----\n\n{base64.encodebytes(packet).decode()}-----END PGP {title}-----\n"


def keyring(owner: str) -> str:
    public = private_key(owner).public_key().public_numbers()
    return _armored("PUBLIC KEY BLOCK", 6, bytes([4, 0, 0, 0, 0, 1]) + _number(public.n) + _number(public.e))


def signed(text: str, owner: str) -> str:
    head = bytes([4, 1, 1, 8, 0, 0])
    covered = text.replace("\n", "\r\n").encode() + head + b"\x04\xff" + len(head).to_bytes(4)
    value = private_key(owner).sign(covered, padding.PKCS1v15(), hashes.SHA256())
    signature = _armored("SIGNATURE", 2, head + bytes(4) + _number(int.from_bytes(value)))
    return f"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n{text}\n{signature}"


def publish(folder: Path, suite: str, *debs: Deb, signer: str = "debian") -> Mirror:
    """The mirror trusts the key of the owner `debian`."""
    (folder / "pool").mkdir(parents=True, exist_ok=True)
    paragraphs = []
    for deb in debs:
        content = deb.content()
        name = f"pool/{deb.name}_{deb.version}.deb"
        (folder / name).write_bytes(content)
        about = f"Filename: {name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}"
        paragraphs.append(f"Package: {deb.name}\nVersion: {deb.version}\n{about}\n{deb.fields}".strip())
    index = folder / "dists" / suite / INDEX
    index.parent.mkdir(parents=True, exist_ok=True)
    index.write_bytes(lzma.compress("\n\n".join(paragraphs).encode()))
    release = f"Codename: {suite}\nSHA256:\n {hashlib.sha256(index.read_bytes()).hexdigest()} 1 {INDEX}"
    (folder / "dists" / suite / "InRelease").write_text(signed(release, signer))
    (folder / "keys.asc").write_text(keyring("debian"))
    return Mirror(folder.as_uri(), folder / "keys.asc")
