"""What the host's apt knows of the way to Debian's archives. On a host without apt, that is nothing."""

from __future__ import annotations

import re
import subprocess
from functools import cache
from pathlib import Path
from urllib.parse import urlsplit

_SUITES = ("bullseye", "bookworm", "trixie", "forky", "oldstable", "stable", "testing", "unstable", "sid")
#: python-apt's description of Debian's archives. Ubuntu has it too, and no source of Debian's.
_TEMPLATE = Path("/usr/share/python-apt/templates/Debian.info")
#: Proxies, and whether a mirror may be an old copy.
_ACQUIRE = re.compile(
    r'^(Acquire::(?:https?::Proxy(?:::\S+)?|Check-Valid-Until)) "(.+)";$', re.MULTILINE | re.IGNORECASE
)


def mirrors() -> list[str]:
    """The archives that may be Debian's, with the host's own first. Only their signatures can tell."""
    own = [url for suite, url in _sources() if suite in _SUITES]
    template = _TEMPLATE.read_text(errors="replace") if _TEMPLATE.exists() else ""
    # A caching proxy passes no TLS, and Debian's signatures do not need it.
    default = [f"http://{place}" for place in re.findall(r"^BaseURI: https?://(\S+?)/?$", template, re.MULTILINE)]
    return list(dict.fromkeys(own + default[:1]))


def security_archives() -> list[str]:
    """The archives from which the host takes its own security updates."""
    return list(dict.fromkeys(url for suite, url in _sources() if suite.endswith("-security")))


@cache
def settings() -> dict[str, str]:
    """Those options of apt.conf that a download of Debian's packages must heed."""
    return dict(_ACQUIRE.findall(_output("apt-config", "dump")))


def settings_as_text() -> str:
    """The same as lines for another apt's apt.conf. They may have a proxy's password."""
    return "\n".join(f'{option} "{value}";' for option, value in settings().items())


def proxy_for(url: str) -> str | None:
    """The proxy that apt.conf names for this URL, "" if it says to use none, and None if it says nothing."""
    parts = urlsplit(url)
    options = {name.lower(): value for name, value in settings().items()}
    schemes = [f"acquire::{scheme}::proxy" for scheme in (parts.scheme, "http")]
    names = [name for general in schemes for name in (f"{general}::{parts.hostname}", general)]
    proxy = next((options[name] for name in names if name in options), None)
    return "" if proxy in ("DIRECT", "false") else proxy


def _sources() -> list[tuple[str, str]]:
    """The suite and the URL of each source that has the component main."""
    listing = ["apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)"]
    lines = _output(*listing, "Identifier: Packages", "Component: main").splitlines()
    return [(suite, url) for suite, _, uri in (line.partition(" ") for line in lines) for url in _urls(uri)]


def _urls(uri: str) -> list[str]:
    """Debian's cloud images name a file with a list of mirrors (apt-transport-mirror(1))."""
    text = uri
    if uri.startswith("mirror+file:"):
        listing = Path(uri.partition(":")[2])
        text = listing.read_text(errors="replace") if listing.exists() else ""
    return [url.rstrip("/") for url in re.findall(r"^(?:https?|file):\S+", text, re.MULTILINE)]


def _output(program: str, *arguments: str) -> str:
    """halab's tools have an apt too, so PATH is not searched."""
    path = Path("/usr/bin", program)
    if not path.exists():
        return ""
    command = [str(path), *arguments]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout
