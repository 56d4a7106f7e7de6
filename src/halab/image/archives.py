"""Where a build takes its packages from, and the host's way there."""

from __future__ import annotations

import os
import re
import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from halab import children
from halab.components.variant.problems import shown
from halab.errors import RefusedError
from halab.image.spec import SUITE
from halab.tools.debian import hosts_apt

SECURITY = f"{SUITE}-security"


def way_out() -> dict[str, str]:
    """The `environment` for $HALAB_MIRROR. Raises RefusedError if that is not a mirror."""
    mirror = os.environ.get("HALAB_MIRROR", "")
    found = sources(mirror) if mirror else {}
    if mirror and not found:
        raise RefusedError(f"HALAB_MIRROR: {shown(mirror, 200)}: a mirror with dists/{SUITE}/InRelease is needed")
    if mirror and SECURITY not in found:
        print(f"note: no {SECURITY} in or beside HALAB_MIRROR: images lack security updates", file=sys.stderr)
    return environment(found)


def sources(mirror: str) -> dict[str, str]:
    """Archive by suite, of the suites that are to be had with this mirror; nothing where it has no release of SUITE.

    Security updates are an archive of their own: in the mirror, beside it, or where the host takes its own from.
    """
    # With file: apt would leave the packages outside the tree that installs them.
    mirror = re.sub(r"^(file|copy):/+", "copy:/", mirror).rstrip("/")
    hosts = hosts_apt.security_archives()
    places = {SUITE: [mirror], f"{SUITE}-updates": [mirror], SECURITY: [f"{mirror}-security", mirror, *hosts]}
    found = {}
    for suite, archives in places.items():
        if archive := _first(archives, suite):
            found[suite] = archive
        elif suite == SUITE:
            break
    return found


def _first(archives: Iterable[str], suite: str) -> str:
    fetch = ["apt-helper", "-o", "Acquire::Retries=0", "-o", "Acquire::http::Timeout=10"]
    with tempfile.TemporaryDirectory() as folder:
        settings = Path(folder, "apt.conf")
        settings.write_text(hosts_apt.settings_as_text())
        fetch += ["-c", str(settings), "download-file"]
        for archive in archives:
            if not children.ask([*fetch, f"{archive}/dists/{suite}/InRelease", Path(folder, "release")]).returncode:
                return archive
    return ""


def environment(archives: Mapping[str, str]) -> dict[str, str]:
    """What images/apt.sh is told. Without `archives` a tree has Debian's own, or keeps those it has."""
    spelt = {name: os.environ.get(name.upper(), "") for name in ("http_proxy", "https_proxy", "no_proxy")}
    return {
        **{name: value for name, value in spelt.items() if value and name not in os.environ},
        "SOURCES": "\n".join(f"deb {archive} {suite} main" for suite, archive in archives.items()),
        "ACQUIRE": hosts_apt.settings_as_text(),
    }
