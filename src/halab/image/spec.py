"""What an image is made of, and the keys that follow from it. Pure apart from reading those files.

The files are in `images/`, and in the folder image/ of each service that has a share in the build.

An image is built in layers, each a folder that is cached by its own key: Debian, the common packages, the image's own
packages, the root that a container runs on, and from that root and the kernel the disk that a VM boots. A change of a
script that only assembles does not install packages again.

The name of an image may end in that of a build of OpenStack, which is then one more layer on its root.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path

from halab import project
from halab.components.variant import Service
from halab.components.variant.releases import Build, split_image
from halab.components.variant.service import BUILT_IN

SOURCES = project.ROOT / "images"
NAMES = ("controller", "compute", "storage", "gateway", "controller-full", "compute-full", "compute-apis", "ceph")
#: The disks that emulated VMs boot in the place of an image that puts the guest into glance. Their guest has a compiled
#: kernel, because it is emulated twice.
EMULATED: Mapping[str, str] = {name: f"{name}-emulated" for name in ("controller-full", "compute-apis")}
DISKS = (*NAMES, *EMULATED.values())
#: Images with all packages of another one, and more.
EXTENDS: Mapping[str, str] = {
    "controller-full": "controller",
    "compute-full": "compute",
    "compute-apis": "controller-full",
}
#: Images that also have the services of an image that they do not extend.
_ALSO_RUNS: Mapping[str, tuple[str, ...]] = {"compute-apis": ("compute-full",)}
SUITE = "trixie"
#: Virtual size of the root disk, bytes: overlays of at least this size fit, larger ones are grown into at boot.
ROOT_SIZE = 8 << 30
#: Raised when this package changes what it does with the same sources.
BUILDER = "2"

_ROOT_SOURCES = (
    "tree.sh",
    "finish.sh",
    "masked-units.list",
    "masked-generators.list",
    "masked-udev-rules.list",
    "files",
)
#: What the scripts of single images call.
_CALLED: Mapping[str, tuple[str, ...]] = {
    "controller": ("start",),
    "controller-full": ("controller.sh", "controller", "start"),
    "compute-full": ("start",),
    "compute-apis": ("controller-full.sh", "controller.sh", "controller", "compute-full.sh", "start"),
}
#: The images that have the tiny guest for instances.
WITH_GUEST = frozenset({"controller-full", "compute-full", "compute-apis"})


@dataclass(frozen=True, slots=True)
class Layer:
    """A folder that `script` makes. Its environment has `settings`, and the folder of each layer in `below`.

    `reads`: what the script takes from `images/`, but for apt.sh: the way to a package does not change the package.
    The setting SHARES lists what it takes from the services' folders, which are in the folder SERVICES.
    `build`: the build of OpenStack whose wheels the script installs.
    """

    name: str
    script: str
    reads: tuple[str, ...] = ()
    settings: Mapping[str, str] = field(default_factory=dict)
    below: Mapping[str, Layer] = field(default_factory=dict)
    build: Build | None = None

    @property
    def is_disk(self) -> bool:
        return split_image(self.name)[0] in DISKS

    def key(self, sources: Path = SOURCES) -> str:
        """A hash over everything it is built from: 64 hex digits. Raises FileNotFoundError."""
        below = [layer.key(sources) for layer in self.below.values()]
        # Where halab is installed does not change an image.
        values = [value for name, value in self.settings.items() if name != "SERVICES"]
        files = _contents(sources, (self.script, *self.reads))
        shares = _contents(BUILT_IN, self.settings.get("SHARES", "").split())
        return _digest([BUILDER, *below, *values, *files, *shares])

    def package_count(self) -> int:
        """How many packages this layer and those below it ask for."""
        return len(self.settings.get("PACKAGES", "").split()) + sum(map(Layer.package_count, self.below.values()))


DEBIAN = Layer("debian", "layer-debian.sh", settings={"SUITE": SUITE})


def entries(text: str) -> tuple[str, ...]:
    """The entries of a list file: one per line, `#` lines and empty lines left out."""
    lines = (line.strip() for line in text.splitlines())
    return tuple(line for line in lines if line and not line.startswith("#"))


def own_packages(name: str, sources: Path = SOURCES) -> tuple[str, ...]:
    """Debian packages of an image of NAMES and its services, or of another tree. Raises FileNotFoundError."""
    images = (name, *_ALSO_RUNS.get(name, ()))
    of_services = (service.facts.packages for service in Service if service.facts.image in images)
    return (*entries((sources / f"{name}.list").read_text()), *chain.from_iterable(of_services))


def packages(name: str, sources: Path = SOURCES) -> tuple[str, ...]:
    """The same with those of the image that it extends."""
    return tuple(package for layer in layers(name) for package in own_packages(layer, sources))


def layers(name: str) -> tuple[str, ...]:
    """The images whose packages an image has, in the order in which they are installed; its own come last."""
    return (*layers(EXTENDS[name]), name) if name in EXTENDS else (name,)


def installed(name: str, sources: Path = SOURCES) -> Layer:
    """The tree with the packages of images/NAME.list. Raises FileNotFoundError."""
    below = installed(EXTENDS.get(name, "base"), sources) if name in NAMES else DEBIAN
    listed = " ".join(sorted(own_packages(name, sources)))
    return Layer(f"{name}-packages", "layer-install.sh", ("tree.sh",), {"PACKAGES": listed}, {"BELOW": below})


def _kernel(sources: Path) -> Layer:
    base = installed("base", sources)
    return Layer("kernel", "layer-kernel.sh", ("tree.sh", "kernel.sh", "initrd"), below={"BELOW": base})


def guest(sources: Path = SOURCES) -> Layer:
    """The guest for instances, with Debian's kernel."""
    below = {"BELOW": installed("guest", sources), "KERNEL": _kernel(sources)}
    return Layer("guest", "layer-guest.sh", ("tree.sh", "guest"), below=below)


def guest_kernel(sources: Path = SOURCES) -> Layer:
    """The guest's kernel for emulated VMs."""
    below = {"BELOW": installed("toolchain", sources)}
    return Layer("guest-kernel", "layer-guest-kernel.sh", ("tree.sh", "guest-kernel"), below=below)


def release(build: Build, sources: Path = SOURCES) -> Layer:
    """A build of OpenStack as a virtual environment. Its folder's name has the digest of its lock."""
    settings = {"FOLDER": str(build.folder)}
    below = {"BELOW": installed("base", sources)}
    return Layer(f"release-{build.name}", "layer-release.sh", ("tree.sh", "release"), settings, below, build)


def root(name: str, sources: Path = SOURCES) -> Layer:
    """The root file system of an image."""
    plain, build = split_image(name)
    if not build.lock:
        return _plain_root(name, sources)
    reads = ("tree.sh", "release-schemas.sh", "controller")
    below = {"BELOW": _plain_root(plain, sources), "RELEASE": release(build, sources)}
    return Layer(f"{name}-root", "add-release.sh", reads, {"FOLDER": str(build.folder)}, below)


def _plain_root(name: str, sources: Path) -> Layer:
    """That of an image of NAMES."""
    own = [own for own in (f"{name}.sh", name, *_CALLED.get(name, ())) if (sources / own).exists()]
    settings = {"NAME": name, **_from_services(name)}
    made = Layer(f"{name}-root", "assemble.sh", (*_ROOT_SOURCES, *own), settings, {"BELOW": installed(name, sources)})
    if name not in WITH_GUEST:
        return made
    below = {"BELOW": replace(made, name=f"{name}-assembled"), "GUEST": guest(sources)}
    return Layer(made.name, "add-guest.sh", ("tree.sh",), below=below)


def _from_services(name: str) -> dict[str, str]:
    """What the script of an image of NAMES needs to know of the services, as variables of assemble.sh."""
    settings = {}
    if "start" in _CALLED.get(name, ()):
        packages = (service.facts.start_package for service in Service)
        settings["START_PACKAGES"] = " ".join(filter(None, packages))
    if "controller" not in layers(name):
        return settings
    from halab.components.services.openstack import apis

    settings["CATALOG"] = " ".join(f"{api.user}:{kind}" for api in apis() for kind in api.paths)
    settings["OVERSEERS"] = " ".join(service for service in Service if service.facts.overseer)
    shares = list(BUILT_IN.glob("*/image/fill_keystone.py"))
    if "controller-full" in layers(name):
        shares = [file for file in BUILT_IN.glob("*/image/*") if file.is_file()]
        for lane, variable in enumerate(("FIRST_LANE", "SECOND_LANE"), start=1):
            settings[variable] = " ".join(one.folder.name for one in Service if one.facts.image_lane == lane)
    settings["SERVICES"] = str(BUILT_IN)
    settings["SHARES"] = " ".join(sorted(str(file.relative_to(BUILT_IN)) for file in shares))
    return settings


def disk(name: str, sources: Path = SOURCES) -> Layer:
    """What a VM boots. `name` is one of DISKS, with or without a build."""
    plain, build = split_image(name)
    below = {"BELOW": root(build.of_image(plain.removesuffix("-emulated")), sources), "KERNEL": _kernel(sources)}
    if plain in EMULATED.values():
        below["GUEST_KERNEL"] = guest_kernel(sources)
    return Layer(name, "disk.sh", (), {"SIZE": str(ROOT_SIZE)}, below)


def image_key(name: str, sources: Path = SOURCES) -> str:
    """Key of a bootable image: 64 hex digits. Raises FileNotFoundError."""
    return disk(name, sources).key(sources)


def _contents(sources: Path, names: Iterable[str]) -> Iterable[str]:
    for name in names:
        top = sources / name
        files = sorted(path for path in top.rglob("*") if path.is_file()) if top.is_dir() else [top]
        # pip compiles what it installs
        for path in (path for path in files if path.suffix != ".pyc"):
            executable = bool(path.stat().st_mode & 0o100)
            yield f"{path.relative_to(sources)} {executable} {hashlib.sha256(path.read_bytes()).hexdigest()}"


def _digest(parts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(parts).encode()).hexdigest()
