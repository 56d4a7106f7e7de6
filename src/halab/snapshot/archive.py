"""The file of an exported snapshot: a tar archive, compressed with zstd and encrypted with age.

Line 1 names the format. Line 2 is an age identity, encrypted with the passphrase, in base64. The rest is an age file
for that identity. pyrage streams only for an identity, not for a passphrase.
"""

from __future__ import annotations

import base64
import os
import re
import tarfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

import pyrage  # type: ignore[import-untyped]
import zstandard

from halab.errors import NewerError, RefusedError

FORMAT = 1
_FIRST_LINE = re.compile(rb"halab snapshot ([1-9][0-9]{0,5})\n")
_LINE_LIMIT = 4096
#: A window of 128 MiB finds most of what the nodes of one role have in common.
_COMPRESSION = zstandard.ZstdCompressionParameters.from_level(3, window_log=27, enable_ldm=True, threads=-1)
_UNDECRYPTABLE = (pyrage.DecryptError, pyrage.IdentityError, ValueError, OSError)


class _Watched:
    """A file that keeps its exception. pyrage would report Ctrl-C or a full disk as an error of its own."""

    def __init__(self, file: Any) -> None:
        self._file = file
        self._error: BaseException | None = None

    def read(self, size: int) -> Any:
        return self._call(self._file.read, size)

    def write(self, data: bytes) -> Any:
        return self._call(self._file.write, data)

    def flush(self) -> None:
        self._call(self._file.flush)

    def _call(self, method: Any, *arguments: object) -> Any:
        try:
            return method(*arguments)
        except BaseException as error:
            self._error = error
            raise

    def __enter__(self) -> _Watched:
        return self

    def __exit__(self, *_: object) -> None:
        if self._error:
            raise self._error from None


def write(out: IO[bytes], tar: IO[bytes], passphrase: str) -> None:
    identity = pyrage.x25519.Identity.generate()
    key = base64.b64encode(pyrage.passphrase.encrypt(f"{identity}\n".encode(), passphrase))
    out.write(b"halab snapshot %d\n%s\n" % (FORMAT, key))
    compressed = zstandard.ZstdCompressor(compression_params=_COMPRESSION).stream_reader(tar)
    with _Watched(compressed) as source, _Watched(out) as target:
        pyrage.encrypt_io(source, target, [identity.to_public()])


def header(path: Path) -> tuple[bytes, int]:
    """The second line, and the position after it. Raises RefusedError for any other kind of file."""
    if not path.is_file():
        raise RefusedError(f"FILE: {str(path)!r}: a file from ./halab snapshot export is needed; there is no such file")
    with path.open("rb") as file:
        if not (first := _FIRST_LINE.fullmatch(file.readline(_LINE_LIMIT))):
            raise RefusedError(f"FILE: {str(path)!r}: a file from ./halab snapshot export is needed; this is not one")
        if int(first[1]) > FORMAT:
            raise NewerError(path, int(first[1]), FORMAT)
        return file.readline(_LINE_LIMIT), file.tell()


@dataclass(frozen=True, slots=True)
class Archive:
    """Every method raises RefusedError for a damaged file."""

    path: Path
    _start: int
    _identity: Any = field(repr=False)

    @classmethod
    def unlock(cls, path: Path, passphrase: str) -> Archive:
        line, start = header(path)
        try:
            key = pyrage.passphrase.decrypt(base64.b64decode(line.removesuffix(b"\n"), validate=True), passphrase)
            return cls(path, start, pyrage.x25519.Identity.from_str(key.decode().strip()))
        except _UNDECRYPTABLE:
            raise RefusedError(f"{path}: wrong passphrase, or a damaged header; nothing was written") from None

    def verify(self) -> None:
        """Authenticate every byte, and the end of the file."""
        self._decrypt(os.devnull)

    @contextmanager
    def members(self) -> Iterator[tarfile.TarFile]:
        """The archive, which can only be read forwards."""
        read_end, write_end = os.pipe()
        with ThreadPoolExecutor(1) as beside, open(read_end, "rb") as pipe:
            beside.submit(self._decrypt, write_end)  # Its failure shows as an early end.
            try:
                with tarfile.open(fileobj=zstandard.ZstdDecompressor().stream_reader(pipe), mode="r:") as tar:
                    yield tar
            except (tarfile.TarError, zstandard.ZstdError):
                raise self._damaged() from None

    def _decrypt(self, to: str | int) -> None:
        with open(to, "wb") as out, self.path.open("rb") as file, _Watched(file) as source, _Watched(out) as target:
            file.seek(self._start)
            try:
                pyrage.decrypt_io(source, target, [self._identity])
            except _UNDECRYPTABLE:
                raise self._damaged() from None

    def _damaged(self) -> RefusedError:
        return RefusedError(f"{self.path}: damaged or truncated; nothing was written; copy or export it again")
