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
from functools import partial
from pathlib import Path
from typing import IO, Any

import pyrage  # type: ignore[import-untyped]
import zstandard

from halab.errors import HalabError, NewerError, RefusedError

FORMAT = 1
_FIRST_LINE = re.compile(rb"halab snapshot ([1-9][0-9]{0,5})\n")
_LINE_LIMIT = 4096
#: A window of 128 MiB finds most of what the nodes of one role have in common.
_COMPRESSION = zstandard.ZstdCompressionParameters.from_level(3, window_log=27, enable_ldm=True, threads=-1)


class _Copy:
    """Both ends of a stream through pyrage, which would report Ctrl-C or a full disk as an error of its own."""

    def __init__(self, source: IO[bytes], target: IO[bytes]) -> None:
        self.read, self.write, self.flush = (
            partial(self._call, do) for do in (source.read, target.write, target.flush)
        )
        self._error: BaseException | None = None

    def through(self, cipher: Any, key: object) -> bool:
        """Whether pyrage accepted the stream. It runs in a thread, where no signal is raised."""
        with ThreadPoolExecutor(1) as beside:
            try:
                refusal = beside.submit(cipher, self, self, [key]).exception()
            except KeyboardInterrupt as interrupt:
                self._error = interrupt
        if self._error:
            raise self._error
        return refusal is None

    def _call(self, method: Any, *arguments: object) -> Any:
        if self._error:
            raise OSError("cancelled")
        try:
            return method(*arguments)
        except Exception as error:
            self._error = error
            raise


def write(out: IO[bytes], tar: IO[bytes], passphrase: str) -> None:
    identity = pyrage.x25519.Identity.generate()
    key = base64.b64encode(pyrage.passphrase.encrypt(f"{identity}\n".encode(), passphrase))
    out.write(b"halab snapshot %d\n%s\n" % (FORMAT, key))
    compressed = zstandard.ZstdCompressor(compression_params=_COMPRESSION).stream_reader(tar)
    if not _Copy(compressed, out).through(pyrage.encrypt_io, identity.to_public()):
        raise HalabError("the encryption failed; no file was written")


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
        except pyrage.DecryptError, pyrage.IdentityError, ValueError, OSError:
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
            except tarfile.TarError, zstandard.ZstdError:
                raise self._damaged() from None

    def _decrypt(self, to: str | int) -> None:
        with open(to, "wb") as out, self.path.open("rb") as file:
            file.seek(self._start)
            if not _Copy(file, out).through(pyrage.decrypt_io, self._identity):
                raise self._damaged()

    def _damaged(self) -> RefusedError:
        return RefusedError(f"{self.path}: damaged or truncated; nothing was written; copy or export it again")
