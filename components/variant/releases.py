"""The releases of OpenStack that a cloud can run, and everything that differs between them.

Debian's packages are the default. Any other release is installed from upstream's wheels, by its lock in locks/.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path, PurePosixPath

#: The projects that a release covers, in the order of their upgrade, each with the name of its wheel.
CORE: Mapping[str, str] = {
    "keystone": "keystone",
    "glance": "glance",
    "placement": "openstack-placement",
    "neutron": "neutron",
    "cinder": "cinder",
    "nova": "nova",
}
#: The folder of a node that has a virtual environment for each build.
FOLDER = PurePosixPath("/usr/local/lib/halab/releases")
LOCKS = Path(__file__).resolve().with_name("locks")
_WITH_BUILD = re.compile(r"(.+)-([0-9]{4}\.[0-9])-([0-9a-f]{8})")


@dataclass(frozen=True, slots=True)
class Launch:
    """How a unit starts upstream's code, where that is more than the program of the same name in another folder."""

    #: For uwsgi: the module with the application.
    module: str = ""
    #: The program that takes the place of halab's launcher.
    program: str = ""
    #: The unit's Type (systemd.service(5)), if it is not the usual one.
    kind: str = ""
    #: Variables of its environment. Here and in `options`, {folder} is the build's folder.
    variables: Mapping[str, str] = field(default_factory=dict)
    #: By SECTION.OPTION. They outrank the files that halab writes, but not the user's settings.
    options: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Release:
    name: str
    #: The releases from which a running cloud can reach this one in one upgrade.
    follows: tuple[str, ...] = ()
    #: The major version of each project of CORE; empty for Debian's packages.
    majors: Mapping[str, int] = field(default_factory=dict)
    #: A renewed lock takes no library that is newer than this day, as upstream's stable branches do not.
    libraries_of: str = ""
    #: Libraries that its projects import, but do not require.
    undeclared: tuple[str, ...] = ()
    #: By project: options for all its units, like those of `Launch`.
    options: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    #: By SECTION.OPTION: the least value that it accepts, where halab's files may have a lower one.
    minimums: Mapping[str, int] = field(default_factory=dict)
    #: By unit.
    launches: Mapping[str, Launch] = field(default_factory=dict)
    #: The commands of upgrade/procedures.py that an upgrade to this release leaves out.
    broken_commands: tuple[str, ...] = ()
    #: Seconds for which its oslo.messaging sleeps before it looks for the reply to a call again.
    reply_poll: float = 0.5
    #: Whether its neutron overwrites OVN's timers of BFD with those of its own options.
    times_bfd: bool = False
    #: MiB that a compute's daemons take. Upstream's metadata agent has three helpers, each nearly as large as itself.
    compute_daemons: int = 720

    @property
    def lock(self) -> Path:
        return LOCKS / f"{self.name}.lock"


_NOVA_FILES = {"OS_NOVA_CONFIG_FILES": "{folder}/etc/nova/api-paste.ini;nova.conf"}
_LAUNCHES = {
    "keystone": Launch(module="keystone.wsgi.api"),
    "glance-api": Launch(
        module="glance.wsgi.api", options={"paste_deploy.config_file": "{folder}/etc/glance/glance-api-paste.ini"}
    ),
    "placement-api": Launch(module="placement.wsgi.api"),
    "neutron-api": Launch(
        module="neutron.wsgi.api", options={"DEFAULT.api_paste_config": "{folder}/etc/neutron/api-paste.ini"}
    ),
    # Upstream's agent does not tell systemd when it is up. It runs as root, so its helpers need no sudo.
    "neutron-ovn-metadata-agent": Launch(
        program="neutron-ovn-metadata-agent", kind="exec", options={"agent.root_helper": "env"}
    ),
    "cinder-api": Launch(
        module="cinder.wsgi.api", options={"DEFAULT.api_paste_config": "{folder}/etc/cinder/api-paste.ini"}
    ),
    "nova-api": Launch(module="nova.wsgi.osapi_compute", variables=_NOVA_FILES),
    "nova-metadata": Launch(module="nova.wsgi.metadata", variables=_NOVA_FILES),
}
_CINDER = {"DEFAULT.rootwrap_config": "{folder}/etc/cinder/rootwrap.conf"}
_NOVA = {
    "DEFAULT.rootwrap_config": "{folder}/etc/nova/rootwrap.conf",
    # The RPC pin: a process speaks the version of the oldest compute that it finds when it starts.
    "upgrade_levels.compute": "auto",
}

DEBIAN = Release("2025.1", compute_daemons=400)
RELEASES: Mapping[str, Release] = {
    release.name: release
    for release in (
        DEBIAN,
        Release(
            "2026.1",
            follows=("2025.1",),
            majors={"keystone": 29, "glance": 32, "placement": 15, "neutron": 28, "cinder": 28, "nova": 33},
            libraries_of="2026-04-01",
            # Its workers sleep for that many seconds at every stop, whether they have work or not.
            options={"cinder": _CINDER, "nova": {**_NOVA, "DEFAULT.manager_shutdown_timeout": "3"}},
            launches=_LAUNCHES,
            times_bfd=True,
        ),
        Release(
            "2026.2",
            follows=("2026.1",),
            majors={"keystone": 30, "glance": 33, "placement": 16, "neutron": 29, "cinder": 29, "nova": 34},
            libraries_of="2026-10-02",
            undeclared=("pyroute2",),
            # Its workers wait only while they have work. systemd kills them after 60 s.
            options={"cinder": _CINDER, "nova": {**_NOVA, "DEFAULT.manager_shutdown_timeout": "45"}},
            # With threads instead of eventlet, nova-compute no longer tells systemd when it is up.
            launches={**_LAUNCHES, "nova-compute": Launch(kind="exec")},
            minimums={"DEFAULT.send_events_interval": 1},
            # In glance 33.0.0 it reads enabled_backends without registering that option, and crashes.
            broken_commands=("glance-status upgrade check",),
            reply_poll=0.0,
            times_bfd=True,
        ),
    )
}
#: What a lock needs beside the projects: the drivers that halab configures, and the SQLAlchemy that upstream tests.
ALSO_LOCKED = ("PyMySQL", "pymemcache", "python-memcached", "SQLAlchemy<2.1")
#: What it leaves out. The first four have no wheels and come from Debian; the last serves one backup driver only.
NOT_LOCKED = ("ncclient", "ovs", "simplegeneric", "testresources", "google-api-python-client")


@dataclass(frozen=True, slots=True)
class Build:
    """A release with the digest of the lock that it is installed from. Debian's has no lock."""

    release: str = DEBIAN.name
    lock: str = ""

    @property
    def name(self) -> str:
        return f"{self.release}-{self.lock}" if self.lock else self.release

    @property
    def folder(self) -> PurePosixPath:
        return FOLDER / self.name

    def of_image(self, image: str) -> str:
        """The name of the image that has this build on top of `image`."""
        return f"{image}-{self.name}" if self.lock else image


def split_image(name: str) -> tuple[str, Build]:
    """The reverse of `Build.of_image`."""
    match = _WITH_BUILD.fullmatch(name)
    return (match[1], Build(match[2], match[3])) if match else (name, Build())


def requirements(lock: str) -> list[str]:
    """The entries of a lock's text, each on one line, without comments."""
    lines = re.sub(r"(?m)(^|\s)#.*", "", lock).replace("\\\n", " ").splitlines()
    return [" ".join(line.split()) for line in lines if line.strip()]


def lock_digest(lock: str) -> str:
    return hashlib.sha256("\n".join(sorted(requirements(lock))).encode()).hexdigest()[:8]


@cache
def shipped(release: str) -> Build:
    """The release's build by the lock that comes with halab."""
    if release == DEBIAN.name:
        return Build()
    return Build(release, lock_digest(RELEASES[release].lock.read_text()))


def way(start: str, goal: str) -> tuple[str, ...]:
    """The fewest releases that lead from `start` to `goal`, both included; empty if no upgrades lead there."""
    if start == goal:
        return (start,)
    ways = [way(start, before) for before in RELEASES[goal].follows]
    shortest = min(filter(None, ways), key=len, default=())
    return (*shortest, goal) if shortest else ()


def why_not(start: str, goal: str) -> str:
    """Why a running cloud cannot go from one release to the other in one upgrade, with the allowed path; or ""."""
    path = way(start, goal)
    if not path:
        later = [name for name, release in RELEASES.items() if start in release.follows]
        allowed = f"from there it can go to {' or '.join(later)}" if later else "that is the newest release"
        return f"the cloud runs {start}, and OpenStack has no downgrade; {allowed}; to go back, restore a snapshot"
    if len(path) > 2:
        return f"the cloud runs {start}, and OpenStack does not support this jump; the path is {' → '.join(path)}"
    return ""
