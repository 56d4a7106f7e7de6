"""Downloads from a Debian mirror. Nothing leaves this module unless Debian's keys vouch for it."""

from __future__ import annotations

import base64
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
from urllib.parse import unquote, urlsplit

from . import SetupError, hosts_apt, packages, signature
from .packages import Package

#: The keys of the archives of Debian 12 and 13, and of their security updates, from the package debian-archive-keyring.
DEBIAN_KEYS = Path(__file__).with_name("keys.asc")
_INDEX = "main/binary-amd64/Packages.xz"
#: Where distributions keep the authorities that they trust. Debian's Python looks only where Debian has them.
_AUTHORITIES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")
_TIMEOUT = 60
_TRIES = 3
#: Seconds for an archive that may or may not be a mirror to answer.
_TRIAL_TIMEOUT = 15
_DISTRUSTED = "nothing of it is used; run the command again, or name another mirror in HALAB_MIRROR"


class _AbsentError(SetupError):
    """The mirror answers that it has no such file."""


@dataclass(frozen=True)
class Mirror:
    #: The address of the folder that has dists/ and pool/.
    url: str
    keyring: Path = DEBIAN_KEYS
    #: Further archives that may have the security updates.
    security: tuple[str, ...] = ()

    @classmethod
    def configured(cls, suite: str) -> Mirror:
        """The mirror of $HALAB_MIRROR, or else the first that the host's apt knows and that has the suite.

        Raises SetupError if there is none.
        """
        url = os.environ.get("HALAB_MIRROR", "")
        if re.match(r"https?://[^/]|(file|copy):/", url):
            return cls(re.sub(r"^(file|copy):/+", "file:///", url).rstrip("/"))
        seen = "this host's apt knows none"
        for candidate in () if url else hosts_apt.mirrors():
            try:
                cls(candidate)._release(candidate, suite, is_trial=True)
            except SetupError as error:
                seen = str(error).partition("; ")[0]
                continue
            return cls(candidate, security=tuple(hosts_apt.security_archives()))
        rule = f"the address of a Debian mirror with {suite} is needed, like http://HOST/debian"
        raise SetupError(f"HALAB_MIRROR: {_without_login(url)!r}: {rule}" + ("" if url else f" ({seen})"))

    def packages(self, suite: str) -> dict[str, Package]:
        """The suite's packages by name, with its security updates if an archive has them."""
        found = list(self._index(self.url, suite))
        for archive in (f"{self.url}-security", self.url, *self.security):
            try:
                found += self._index(archive, f"{suite}-security")
            except _AbsentError:
                continue
            break
        return packages.newest(found)

    def _release(self, archive: str, suite: str, *, is_trial: bool = False) -> str:
        """The suite's description, which Debian has signed."""
        url = f"{archive}/dists/{suite}/InRelease"
        message = _fetch(url, 1, _TRIAL_TIMEOUT) if is_trial else _fetch(url)
        release = signature.signed_text(message, signature.keys(self.keyring.read_bytes()))
        if release is None:
            raise SetupError(f"{_without_login(url)} has no valid signature of Debian's; {_DISTRUSTED}")
        return release

    def _index(self, archive: str, suite: str) -> Iterator[Package]:
        release = self._release(archive, suite)
        listed = re.search(rf"^ ([0-9a-f]{{64}}) +\d+ {_INDEX}$", release, re.MULTILINE)
        if f"Codename: {suite}" not in release.splitlines() or listed is None:
            raise SetupError(f"{_without_login(archive)} does not describe {suite} for amd64; {_DISTRUSTED}")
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


def _fetch(url: str, tries: int = _TRIES, timeout: float = _TIMEOUT) -> bytes:
    for _ in range(tries):
        try:
            with _opener(url).open(_request(url), timeout=timeout) as answer:
                return bytes(answer.read())
        except (OSError, ValueError, http.client.HTTPException) as error:
            reason = error.reason if isinstance(error, URLError) else error
            is_absent = isinstance(reason, FileNotFoundError) or (isinstance(error, HTTPError) and error.code < 500)
            if is_absent:
                break
    failure = _AbsentError if is_absent else SetupError
    raise failure(f"{_without_login(url)}: {reason}; check HALAB_MIRROR and the proxy, then run the command again")


def _opener(url: str) -> urllib.request.OpenerDirector:
    """As for apt, a proxy in apt.conf goes before one in the environment."""
    of_apt = hosts_apt.proxy_for(url)
    proxies = urllib.request.getproxies()
    if of_apt is not None:
        proxies = {"http": of_apt, "https": of_apt} if of_apt else {}
    tls = urllib.request.HTTPSHandler(context=_tls())
    return urllib.request.build_opener(urllib.request.ProxyHandler(proxies), tls)


def _request(url: str) -> urllib.request.Request:
    request = urllib.request.Request(_without_login(url))
    login = unquote(urlsplit(url).netloc.rpartition("@")[0])
    if login:
        request.add_unredirected_header("Authorization", f"Basic {base64.b64encode(login.encode()).decode()}")
    return request


@cache
def _tls() -> ssl.SSLContext:
    context = ssl.create_default_context()
    for bundle in filter(os.path.exists, _AUTHORITIES):
        context.load_verify_locations(bundle)
    return context


def _without_login(url: str) -> str:
    return re.sub(r"//[^/]*@", "//", url)
