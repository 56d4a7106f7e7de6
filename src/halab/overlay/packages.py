"""Downloads a role's packages on the host, because nodes cannot reach a mirror. apt resolves them for the role's image.

The download is cached, so that a replaced node gets the same versions as its peers.
"""

from __future__ import annotations

import re
import tempfile
from collections.abc import Callable
from pathlib import Path

from halab import children, image
from halab.components.model.images import Images, Tree
from halab.components.model.topology import Topology
from halab.components.variant.own import Bundle, Contents
from halab.errors import HalabError, RefusedError
from halab.host.equipment import own_tools
from halab.image import archives, spec
from halab.overlay import bundles
from halab.overlay.bundles import Entry, downloaded
from halab.overlay.reading import NAMES


def download(topology: Topology, images: Images, say: Callable[[str], None]) -> None:
    """Download the packages that are not in the cache yet.

    Raises RefusedError if apt cannot install them, and HalabError if it cannot reach its archives.
    """
    image_names = {f"roles.{node.role}.packages": node.image for node in topology.nodes}
    for bundle in (topology.stack.contents or Contents()).bundles:
        if bundle.key not in image_names:
            continue
        name = image_names[bundle.key]
        booted = images[name]
        stored = downloaded(bundle.digest, booted)
        if bundles.cached(stored):
            continue
        say(f"downloading {bundle.key}")
        tree = booted.folder if isinstance(booted, Tree) else image.build([spec.root(name)])[0] / "root"
        with tempfile.TemporaryDirectory() as scratch:
            bundles.pack(_Apt(bundle, tree, Path(scratch)).download(), stored)


class _Apt:
    """apt, set up with the package lists, sources and keys of an image's `tree`, and the host's proxies."""

    def __init__(self, bundle: Bundle, tree: Path, scratch: Path) -> None:
        self._bundle = bundle
        self._tree = tree
        self._scratch = scratch
        own_tools.require()
        way = archives.way_out()
        for folder in ("etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "original"):
            (scratch / folder).mkdir(parents=True)
        (scratch / "etc/apt/sources.list").write_text(way["SOURCES"] or (tree / "etc/apt/sources.list").read_text())
        options = {
            "Dir": scratch,
            "Dir::State::status": tree / "var/lib/dpkg/status",
            "Dir::Etc::TrustedParts": tree / "etc/apt/trusted.gpg.d",
            "APT::Install-Recommends": "false",
            "APT::Architectures": "amd64",
            "APT::Sandbox::User": "root",
            "Acquire::Languages": "none",
            "Debug::NoLocking": "true",
        }
        text = "".join(f'{key} "{value}";\n' for key, value in options.items()) + way["ACQUIRE"]
        (scratch / "apt.conf").write_text(text)
        self._variables = children.environment(**way, APT_CONFIG=str(scratch / "apt.conf"))

    def download(self) -> dict[str, Entry]:
        """The packages to add, in install/, and the image's versions of those that they replace, in original/."""
        key = self._bundle.key
        asked = bundles.unpacked(self._bundle.digest)
        names = asked.pop(NAMES).decode().split()
        for name, content in asked.items():
            (self._scratch / name).write_bytes(content)
        own = [self._scratch / name for name in asked]
        if error := self._run("update", "--error-on=any"):
            raise HalabError(f"{key}: apt did not get Debian's index: {error}; check HALAB_MIRROR and run it again")
        only = ("--download-only", "--no-remove", "--allow-downgrades", "-oAPT::Cmd::Pattern-Only=true")
        if error := self._run("install", *only, *names, *map(str, own)):
            raise RefusedError(f"{key}: apt cannot add them to the image: {error}")
        to_install = {_name(deb): deb for deb in (*self._scratch.glob("var/cache/apt/archives/*.deb"), *own)}
        status = (self._tree / "var/lib/dpkg/status").read_text()
        installed = re.findall(r"^Package: (.+)\n(?:.+\n)*?Version: (.+)", status, re.MULTILINE)
        # Debian removes a version from its archive after an update. Its present version is then the way back.
        for name, version in installed:
            if name not in to_install:
                continue
            if self._run("download", f"{name}={version}") and (error := self._run("download", name)):
                raise HalabError(f"{key}: Debian's own {name} is needed to undo this, but: {error}; run it again")
        debs = {f"original/{_name(deb)}.deb": deb for deb in self._scratch.glob("original/*.deb")}
        debs |= {f"install/{name}.deb": deb for name, deb in to_install.items()}
        return {name: Entry(deb.read_bytes()) for name, deb in debs.items()}

    def _run(self, *arguments: str) -> str:
        """Run apt-get. Returns "" if it succeeds, and otherwise its errors."""
        apt = children.ask(["apt-get", "-q", "-y", *arguments], env=self._variables, cwd=self._scratch / "original")
        errors = re.findall(
            r"^(?:E: | (?=.*(?:Depends|Conflicts|Breaks): ))(.*)", apt.stdout + apt.stderr, re.MULTILINE
        )
        if not apt.returncode:
            return ""
        return "; ".join(map(str.strip, errors[:3])) or f"exit code {apt.returncode}"


def _name(deb: Path) -> str:
    return children.ask(["dpkg-deb", "--field", deb, "Package"]).stdout.strip()
