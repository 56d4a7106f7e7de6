"""Checks the signature of an archive's InRelease, which is a cleartext message of OpenPGP (RFC 9580). Pure.

No library or program for that can be trusted before this check has passed. So it does the least that Debian needs:
signatures of version 4 by RSA keys, where every key of the keyring is trusted as it stands.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

_MESSAGE = re.compile(
    rb"-----BEGIN PGP SIGNED MESSAGE-----\n(?:Hash: [\w, ]+\n)*\n(.*)\n(-----BEGIN PGP SIGNATURE-----\n.*)", re.DOTALL
)
_ARMOR = re.compile(rb"^-----BEGIN PGP [A-Z ]+-----\n(?:.+\n)*\n([A-Za-z0-9+/\n]+={0,2})$", re.MULTILINE)
_SIGNATURE_PACKET = 2
_KEY_PACKETS = (6, 14)
_VERSION = 4
_RSA = 1
_OF_TEXT = 1
#: By OpenPGP's number of a hash: its name, and what precedes its digest in a signature (RFC 8017, section 9.2).
_HASHES = {
    8: ("sha256", bytes.fromhex("3031300d060960864801650304020105000420")),
    10: ("sha512", bytes.fromhex("3051300d060960864801650304020305000440")),
}


@dataclass(frozen=True)
class Key:
    modulus: int
    exponent: int


def keys(keyring: bytes) -> list[Key]:
    """The RSA keys and subkeys of an armored keyring."""
    found = []
    for kind, body in _packets(keyring):
        if kind in _KEY_PACKETS and body[0] == _VERSION and body[5] == _RSA:
            modulus, rest = _number(body[6:])
            exponent, _ = _number(rest)
            found.append(Key(modulus, exponent))
    return found


def signed_text(message: bytes, trusted: Sequence[Key]) -> str | None:
    """The text of the message if one of these keys has signed it, and otherwise None."""
    parts = _MESSAGE.fullmatch(message)
    if parts is None:
        return None
    lines = [line.removeprefix(b"- ").rstrip(b" \t\r") for line in parts[1].split(b"\n")]
    as_signed = b"\r\n".join(lines)
    try:
        signatures = [body for kind, body in _packets(parts[2]) if kind == _SIGNATURE_PACKET]
        is_signed = any(_signs(signature, key, as_signed) for signature in signatures for key in trusted)
    except (IndexError, ValueError):
        return None
    return b"\n".join(lines).decode(errors="replace") if is_signed else None


def _signs(signature: bytes, key: Key, text: bytes) -> bool:
    if signature[:3] != bytes([_VERSION, _OF_TEXT, _RSA]) or signature[3] not in _HASHES:
        return False
    hash_name, prefix = _HASHES[signature[3]]
    hashed_end = 6 + int.from_bytes(signature[4:6], "big")
    unhashed_end = hashed_end + 2 + int.from_bytes(signature[hashed_end : hashed_end + 2], "big")
    value, _ = _number(signature[unhashed_end + 2 :])
    trailer = bytes([_VERSION, 0xFF]) + hashed_end.to_bytes(4, "big")
    content = b"\x00" + prefix + hashlib.new(hash_name, text + signature[:hashed_end] + trailer).digest()
    size = (key.modulus.bit_length() + 7) // 8
    padded = b"\x00\x01" + content.rjust(size - 2, b"\xff")
    return pow(value, key.exponent, key.modulus) == int.from_bytes(padded, "big")


def _number(data: bytes) -> tuple[int, bytes]:
    """The multiprecision integer at the beginning, and what follows it."""
    end = 2 + (int.from_bytes(data[:2], "big") + 7) // 8
    return int.from_bytes(data[2:end], "big"), data[end:]


def _packets(armored: bytes) -> Iterator[tuple[int, bytes]]:
    """The type and the body of each packet."""
    for block in _ARMOR.findall(armored):
        data = base64.b64decode(block)
        while data:
            kind, start, length = _header(data)
            yield kind, data[start : start + length]
            data = data[start + length :]


def _header(data: bytes) -> tuple[int, int, int]:
    """The first packet's type, where its body starts, and the length of that."""
    is_legacy = not data[0] & 0x40
    if is_legacy:
        start = 1 + (1 << (data[0] & 3))
        return data[0] >> 2 & 0x0F, start, int.from_bytes(data[1:start], "big")
    kind = data[0] & 0x3F
    if data[1] < 192:
        return kind, 2, data[1]
    if data[1] < 224:
        return kind, 3, (data[1] - 192 << 8) + data[2] + 192
    return kind, 6, int.from_bytes(data[2:6], "big")
