"""Downloads from a Debian mirror. Nothing leaves this module unless Debian's keys vouch for it."""

from __future__ import annotations

import hashlib
import http.client
import lzma
import os
import re
import ssl
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from urllib.error import HTTPError, URLError

from . import SetupError, packages, signature
from .packages import Package

#: The keys of the archives of Debian 12 and 13, and of their security updates, from the package debian-archive-keyring.
DEBIAN_KEYS = Path(__file__).with_name("keys.asc")
_INDEX = "main/binary-amd64/Packages.xz"
#: Where distributions keep the authorities that they trust. Debian's Python looks only where Debian has them.
_AUTHORITIES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")
_TIMEOUT = 60
_TRIES = 3
_DISTRUSTED = "nothing of it is used; run the command again, or name another mirror in HALAB_MIRROR"


class _AbsentError(SetupError):
    """The mirror answers that it has no such file."""


@dataclass(frozen=True)
class Mirror:
    #: The address of the folder that has dists/ and pool/.
    url: str
    keyring: Path = DEBIAN_KEYS

    @classmethod
    def configured(cls) -> Mirror:
        """The mirror of $HALAB_MIRROR. Raises SetupError if that names none."""
        url = os.environ.get("HALAB_MIRROR", "")
        if not re.match(r"https?://[^/]|(file|copy):/", url):
            raise SetupError(
                f"HALAB_MIRROR: {_without_login(url)!r}: this host gets halab's tools from a Debian mirror, whose "
                "address is needed, like http://HOST/debian (docs/install.md)"
            )
        return cls(re.sub(r"^(file|copy):/+", "file:///", url).rstrip("/"))

    def packages(self, suite: str) -> dict[str, Package]:
        """The suite's packages by name, with its security updates if they are in or beside the mirror."""
        found = list(self._index(self.url, suite))
        for archive in (f"{self.url}-security", self.url):
            try:
                found += self._index(archive, f"{suite}-security")
            except _AbsentError:
                continue
            break
        return packages.newest(found)

    def _index(self, archive: str, suite: str) -> Iterator[Package]:
        url = f"{archive}/dists/{suite}/InRelease"
        release = signature.signed_text(_fetch(url), signature.keys(self.keyring.read_bytes()))
        if release is None:
            raise SetupError(f"{_without_login(url)} has no valid signature of Debian's; {_DISTRUSTED}")
        listed = re.search(rf"^ ([0-9a-f]{{64}}) +\d+ {_INDEX}$", release, re.MULTILINE)
        if f"Codename: {suite}" not in release.splitlines() or listed is None:
            raise SetupError(f"{_without_login(url)} does not describe {suite} for amd64; {_DISTRUSTED}")
        index = _fetch_checked(f"{archive}/dists/{suite}/{_INDEX}", listed[1])
        return packages.read(lzma.decompress(index).decode(), archive)


def download(package: Package, folder: Path) -> bytes:
    """The package's file. A copy stays in the folder, and spares the next call its download."""
    file = folder / f"{package.sha256}.deb"
    if file.exists():
        content = file.read_bytes()
        if hashlib.sha256(content).hexdigest() == package.sha256:
            return content
    content = _fetch_checked(package.url, package.sha256)
    file.write_bytes(content)
    return content


def _fetch_checked(url: str, sha256: str) -> bytes:
    content = _fetch(url)
    if hashlib.sha256(content).hexdigest() != sha256:
        raise SetupError(f"{_without_login(url)} is damaged: Debian has signed another checksum; {_DISTRUSTED}")
    return content


def _fetch(url: str) -> bytes:
    """urllib takes its proxies from the environment."""
    for _ in range(_TRIES):
        try:
            with urllib.request.urlopen(url, timeout=_TIMEOUT, context=_tls()) as answer:
                return bytes(answer.read())
        except (OSError, ValueError, http.client.HTTPException) as error:
            reason = error.reason if isinstance(error, URLError) else error
            is_absent = isinstance(reason, FileNotFoundError) or (isinstance(error, HTTPError) and error.code < 500)
            if is_absent:
                break
    failure = _AbsentError if is_absent else SetupError
    raise failure(f"{_without_login(url)}: {reason}; check HALAB_MIRROR and the proxy, then run the command again")


@cache
def _tls() -> ssl.SSLContext:
    context = ssl.create_default_context()
    for bundle in filter(os.path.exists, _AUTHORITIES):
        context.load_verify_locations(bundle)
    return context


def _without_login(url: str) -> str:
    return re.sub(r"//[^/]*@", "//", url)
