"""What halab needs of its host, as data: commands and files, the packages that bring them, and why.

Pure: `missing` takes what exists as a predicate. Package names are those of the archives of the releases in `Release`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import StrEnum

from halab import debug


class Release(StrEnum):
    """The hosts halab installs packages on; ID and VERSION_ID of os-release(5)."""

    DEBIAN_12 = "debian 12"
    DEBIAN_13 = "debian 13"
    UBUNTU_2404 = "ubuntu 24.04"


CODENAME = {Release.DEBIAN_12: "bookworm", Release.DEBIAN_13: "trixie", Release.UBUNTU_2404: "noble"}


class Need(StrEnum):
    """Who needs it: every stack, the embedded hypervisor, `networks.egress`, `halab test`, `halab test --all`."""

    ALWAYS = "always"
    EMBEDDED = "embedded"
    EGRESS = "egress"
    TEST = "test"
    ALL_TESTS = "all tests"


@dataclass(frozen=True, slots=True)
class Requirement:
    """One thing the host must have.

    `anyof`: command names (searched on PATH and in the sbin folders), absolute globs, or "user:" and a user's name; one
    hit satisfies it.
    `packages`: what brings it; `on` overrides that per release, with nothing where it has none.
    `backports`: releases on which it comes from the backports archive.
    `optional`: it is installed with the rest, but a stack can run without it.
    """

    name: str
    why: str
    anyof: tuple[str, ...]
    packages: tuple[str, ...]
    need: Need = Need.ALWAYS
    on: tuple[tuple[Release, tuple[str, ...]], ...] = ()
    backports: tuple[Release, ...] = ()
    optional: bool = False

    def packages_on(self, release: Release) -> tuple[str, ...]:
        return dict(self.on).get(release, self.packages)


QEMU_MINIMUM = (8, 2)
"""Older software emulation crashes guests (7.2 did in three of five runs). With KVM it is only a warning."""

QEMU_TESTED = (10, 0)

_OLD = (Release.DEBIAN_12,)
_DRIVER = "/usr/lib/*/libvirt/connection-driver/libvirt_driver_{}.so"


def _libvirt(name: str, why: str, path: str, package: str, ubuntu: str = "", *, optional: bool = False) -> Requirement:
    """A part of the embedded hypervisor. `ubuntu` is its package there, if that differs."""
    on = ((Release.UBUNTU_2404, (ubuntu,)),) if ubuntu else ()
    return Requirement(name, why, (path,), (package,), Need.EMBEDDED, on, _OLD, optional)


def _driver(name: str, why: str, ubuntu: str = "", *, optional: bool = False) -> Requirement:
    path, package = _DRIVER.format(name.lower()), f"libvirt-daemon-driver-{name.lower()}"
    return _libvirt(f"libvirt's {name} driver", why, path, package, ubuntu, optional=optional)


REQUIREMENTS: tuple[Requirement, ...] = (
    Requirement(
        "qemu",
        "runs the VMs; Debian 12's own 7.2 crashes emulated guests, its backports have 10",
        ("qemu-system-x86_64",),
        ("qemu-system-x86",),
        backports=_OLD,
    ),
    Requirement("qemu-img", "makes disks", ("qemu-img",), ("qemu-utils",), backports=_OLD),
    _libvirt("libvirtd", "the embedded hypervisor's daemon", "libvirtd", "libvirt-daemon"),
    _libvirt("virtlogd", "keeps the nodes' console logs", "virtlogd", "libvirt-daemon-log", "libvirt-daemon"),
    _driver("qemu", "runs VMs for libvirtd, as the user libvirt-qemu"),
    _driver("LXC", "runs nodes as containers where there is no KVM", optional=True),
    _libvirt("libvirt's user", "runs QEMU", "user:libvirt-qemu", "libvirt-daemon-driver-qemu", "libvirt-daemon-system"),
    _driver("network", "creates the stack's bridges", "libvirt-daemon"),
    _driver("storage", "creates the stack's pool and volumes", "libvirt-daemon"),
    Requirement("virsh", "lets you inspect the nodes by hand", ("virsh",), ("libvirt-clients",), backports=_OLD),
    Requirement("fence_virtd", "fences nodes on the cluster's request", ("fence_virtd",), ("fence-virtd",)),
    Requirement(
        "fence_virtd's libvirt backend",
        "lets fence_virtd reach libvirtd",
        ("/usr/lib/*/fence-virt/*virt.so",),
        ("fence-virtd",),
    ),
    Requirement("mkisofs", "makes the seed ISOs", ("mkisofs",), ("genisoimage",)),
    Requirement("xsltproc", "the libvirt plugin edits domains with it", ("xsltproc",), ("xsltproc",)),
    Requirement("mmdebstrap", "builds the images", ("mmdebstrap",), ("mmdebstrap",)),
    Requirement(
        "the Debian archive's keys",
        "verify what the images are built from",
        ("/usr/share/keyrings/debian-archive-keyring.*",),
        ("debian-archive-keyring",),
    ),
    Requirement("mke2fs", "makes the images' file systems", ("mke2fs",), ("e2fsprogs",)),
    Requirement("zstd", "unpacks the VMs' kernel", ("zstd",), ("zstd",)),
    Requirement(
        "static busybox",
        "the initrd of images and of the probe guest",
        ("/bin/busybox", "/usr/bin/busybox"),
        ("busybox-static",),
    ),
    Requirement(
        "iptables",
        "libvirt's network driver needs it to start networks; its nftables backend needs more kernel features",
        ("iptables",),
        ("iptables",),
        Need.EMBEDDED,
    ),
    Requirement("mount", "the stack's mount namespace", ("mount",), ("mount",), Need.EMBEDDED),
    Requirement("ip", "network namespaces and bridges", ("ip",), ("iproute2",)),
    Requirement("ssh", "logs in to the nodes", ("ssh",), ("openssh-client",)),
    Requirement("ssh-keygen", "reads and creates SSH keys", ("ssh-keygen",), ("openssh-client",)),
    Requirement("dot", "draws the topology", ("dot",), ("graphviz",)),
    Requirement(
        "slirp4netns", "carries the traffic of networks.egress", ("slirp4netns",), ("slirp4netns",), Need.EGRESS
    ),
    Requirement("fence_xvm", "sends fence requests in tests", ("fence_xvm",), ("fence-virt",), Need.TEST),
    Requirement("haproxy", "checks the rendered haproxy.cfg", ("haproxy",), ("haproxy",), Need.TEST),
    Requirement("keepalived", "checks the rendered keepalived.conf", ("keepalived",), ("keepalived",), Need.TEST),
    Requirement("crm_verify", "checks the rendered CIB", ("crm_verify",), ("pacemaker-cli-utils",), Need.TEST),
    Requirement("corosync", "checks the rendered corosync.conf", ("corosync",), ("corosync",), Need.TEST),
    Requirement("nft", "checks the rendered firewall", ("nft",), ("nftables",), Need.TEST),
    Requirement("dnsmasq", "checks the rendered dnsmasq.conf", ("dnsmasq",), ("dnsmasq-base",), Need.TEST),
    Requirement("mariadbd", "checks the rendered Galera file", ("mariadbd",), ("mariadb-server-core",), Need.TEST),
    Requirement("ovsdb-server", "runs OVN's databases in tests", ("ovsdb-server",), ("openvswitch-common",), Need.TEST),
    Requirement(
        "locales", "lets tests run halab in other locales", ("/usr/share/i18n/locales/de_DE",), ("locales",), Need.TEST
    ),
    Requirement("sshd", "stands in for a node in tests", ("sshd",), ("openssh-server",), Need.TEST),
    Requirement(
        "chromium",
        "opens the dashboard's page; Ubuntu has it as a snap only",
        ("chromium", "chromium-headless-shell"),
        ("chromium-headless-shell",),
        Need.TEST,
        on=((Release.UBUNTU_2404, ()),),
    ),
    Requirement(
        "swift", "builds the rings", ("/usr/lib/python3/dist-packages/swift",), ("python3-swift",), Need.ALL_TESTS
    ),
    Requirement("ping", "measures the paths between lab hosts", ("ping",), ("iputils-ping",), Need.ALL_TESTS),
    Requirement("socat", "relays IPMI on lab hosts", ("socat",), ("socat",), Need.ALL_TESTS),
    Requirement("ipmitool", "asks the BMCs of lab hosts", ("ipmitool",), ("ipmitool",), Need.ALL_TESTS),
    Requirement(
        "pyghmi", "simulates a BMC", ("/usr/lib/python3/dist-packages/pyghmi",), ("python3-pyghmi",), Need.ALL_TESTS
    ),
    Requirement("rsync", "copies files to a node in tests", ("rsync",), ("rsync",), Need.ALL_TESTS),
    Requirement("go", "builds the Pulumi CLI", ("go",), ("golang-go",), Need.ALL_TESTS, backports=_OLD),
)

_DAEMONS = ("libvirtd", "virtlogd", "virtlockd", "virtqemud", "virtnetworkd", "virtstoraged", "virtproxyd")
UNWANTED_UNITS: tuple[str, ...] = (
    *(daemon + unit for daemon in _DAEMONS for unit in (".service", ".socket", "-ro.socket", "-admin.socket")),
    *(f"{name}.service" for name in ("fence_virtd", "libvirt-guests", "haproxy", "keepalived", "corosync", "nftables")),
    "ssh.service",
    "ssh.socket",
)
"""Units the packages above enable and halab does not use: disabled again when halab's install brought them."""


def release_of(os_release: str) -> Release | None:
    """The release an os-release(5) text names, None when halab does not install packages there."""
    pairs = (line.split("=", 1) for line in os_release.splitlines() if "=" in line)
    values = {key.strip(): value.strip().strip("\"'") for key, value in pairs}
    try:
        return Release(f"{values.get('ID', '')} {values.get('VERSION_ID', '')}")
    except ValueError:
        debug.handled()
        return None


def wanted(needs: Iterable[Need]) -> list[Requirement]:
    """The requirements of these needs, in the order of the list."""
    chosen = set(needs)
    return [requirement for requirement in REQUIREMENTS if requirement.need in chosen]


def missing(exists: Callable[[str], bool], needs: Iterable[Need]) -> list[Requirement]:
    """The requirements of these needs of which nothing in `anyof` exists."""
    return [requirement for requirement in wanted(needs) if not any(exists(one) for one in requirement.anyof)]


@dataclass(frozen=True, slots=True)
class Packages:
    """What to install: `backports` from the backports archive, `plain` from the release itself; sorted, no repeats."""

    plain: tuple[str, ...]
    backports: tuple[str, ...]

    def __bool__(self) -> bool:
        return bool(self.plain or self.backports)


def packages_for(requirements: Iterable[Requirement], release: Release) -> Packages:
    """What to install on that release; a package that is wanted from backports is not taken from the release too."""
    plain: set[str] = set()
    backports: set[str] = set()
    for requirement in requirements:
        (backports if release in requirement.backports else plain).update(requirement.packages_on(release))
    return Packages(tuple(sorted(plain - backports)), tuple(sorted(backports)))
