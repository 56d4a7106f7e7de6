"""The Pulumi CLI and its plugins at the pinned versions: what is there, and fetching them, verified by checksum.

Checksums are those the publisher puts beside each release (`*checksums.txt`), fetched at the same time: they prove the
download whole and the one the publisher lists, not more. Their algorithm is told by their length; the libvirt plugin's
release has been seen to list SHA-1.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from halab import children
from halab.debug import ignoring
from halab.errors import HalabError
from halab.host import files, pins

GITHUB = "https://github.com/pulumi"
_ALGORITHMS = {40: "sha1", 64: "sha256", 128: "sha512"}
#: An empty file of this name in a folder says that halab has fetched the programs there.
_MARK = ".fetched-by-halab"
_TIMEOUT = 20.0


class PulumiCliError(HalabError):
    """The CLI or a plugin could not be fetched, verified or installed."""


@dataclass(frozen=True, slots=True)
class Release:
    """One archive of a release and the file that lists its checksum; URLs below `base`."""

    name: str
    archive: str
    checksums: str

    @property
    def archive_name(self) -> str:
        return self.archive.rpartition("/")[2]


def cli_release() -> Release:
    """The CLI of the pinned version, for x86_64."""
    version = pins.CLI
    folder = f"pulumi/releases/download/v{version}"
    return Release(
        f"pulumi {version}",
        f"{folder}/pulumi-v{version}-linux-x64.tar.gz",
        f"{folder}/pulumi-{version}-checksums.txt",
    )


def plugin_release(plugin: str) -> Release:
    """The plugin of the pinned version, for x86_64. Raises KeyError for one that is not pinned."""
    version = pins.PLUGINS[plugin]
    folder = f"pulumi-{plugin}/releases/download/v{version}"
    return Release(
        f"plugin {plugin} {version}",
        f"{folder}/pulumi-resource-{plugin}-v{version}-linux-amd64.tar.gz",
        f"{folder}/pulumi-{plugin}_{version}_checksums.txt",
    )


def home() -> Path:
    """Pulumi's own folder: $PULUMI_HOME or ~/.pulumi."""
    return Path(os.environ.get("PULUMI_HOME") or Path.home() / ".pulumi")


def cli() -> Path | None:
    """The `pulumi` to run: where its installer puts it, and `install` a newer one than PATH may have; else on PATH."""
    found = shutil.which("pulumi", path=str(home() / "bin")) or shutil.which("pulumi")
    return Path(found) if found else None


def lacking(*, plugins: bool = True) -> list[str]:
    """What is not there of CLI and plugins at usable versions, a few words each; empty: the CLI engine can be used."""
    path = cli()
    if path is None:
        return ["no pulumi CLI"]
    problems = []
    version = _version(path)
    if _is_too_old(version):
        oldest = ".".join(map(str, pins.OLDEST_CLI))
        problems.append(f"pulumi {version or 'of unknown version'}, older than {oldest}")
    if plugins:
        problems += [f"no plugin {plugin} {pinned}" for plugin, pinned in pins.PLUGINS.items() if not _has(plugin)]
    return problems


def _version(path: Path) -> str:
    return children.ask([path, "version"], env=children.environment(PULUMI_SKIP_UPDATE_CHECK="true")).stdout.strip()


def _is_too_old(version: str) -> bool:
    return tuple(map(int, re.findall(r"\d+", version)[:3])) < pins.OLDEST_CLI


def _has(plugin: str) -> bool:
    return (_folder_of(plugin) / f"pulumi-resource-{plugin}").is_file()


def _folder_of(plugin: str) -> Path:
    return home() / "plugins" / f"resource-{plugin}-v{pins.PLUGINS[plugin]}"


def fetched() -> list[Path]:
    """The programs and the plugins' folders that `install` has put there, and that nobody has replaced since."""
    found = [folder for folder in map(_folder_of, pins.PLUGINS) if (folder / _MARK).exists()]
    mark = home() / "bin" / _MARK
    if not mark.exists():
        return found
    programs = sorted(mark.parent.glob("pulumi*"))
    is_replaced = any(program.lstat().st_ctime_ns > mark.stat().st_mtime_ns for program in programs)
    return [*found, *(() if is_replaced else programs), mark]


def checksum_of(listing: str, name: str) -> tuple[str, str]:
    """The algorithm and hex digest that a `*sums` listing gives for a file. Raises PulumiCliError without one."""
    for line in listing.splitlines():
        words = line.split()
        if len(words) == 2 and words[1].lstrip("*").removeprefix("./") == name:
            algorithm = _ALGORITHMS.get(len(words[0]))
            if algorithm is not None:
                return algorithm, words[0].lower()
    raise PulumiCliError(f"{name} is not in its release's list of checksums: not installed")


def reachable(base: str = GITHUB) -> bool:
    """Whether the releases can be fetched from here."""
    from halab.transport import streaming  # httpx is slow to import.

    with ignoring(OSError, ValueError):
        list(streaming.download(f"{base}/{cli_release().checksums}", timeout=5, method="HEAD"))
        return True
    return False


def install(say: Callable[[str], None], base: str = GITHUB) -> None:
    """Fetch, verify and install what `lacking` lists, into `home()`. Raises PulumiCliError."""
    with tempfile.TemporaryDirectory(prefix="halab-pulumi-") as folder:
        work = Path(folder)
        installed = cli()
        if installed is None or _is_too_old(_version(installed)):
            archive = fetch(cli_release(), work, base, say)
            _unpack_cli(archive, home() / "bin")
            (home() / "bin" / _MARK).touch()
            say(f"installed {home() / 'bin' / 'pulumi'}")
        for plugin in pins.PLUGINS:
            if not _has(plugin):
                _install_plugin(plugin, fetch(plugin_release(plugin), work, base, say), say)
                (_folder_of(plugin) / _MARK).touch()


def fetch(release: Release, work: Path, base: str, say: Callable[[str], None]) -> Path:
    """Download a release's archive into `work` and verify it. Raises PulumiCliError."""
    listing = b"".join(_blocks(f"{base}/{release.checksums}")).decode(errors="replace")
    algorithm, expected = checksum_of(listing, release.archive_name)
    path = work / release.archive_name
    digest = hashlib.new(algorithm, usedforsecurity=False)
    with path.open("wb") as out:
        for block in _blocks(f"{base}/{release.archive}"):
            digest.update(block)
            out.write(block)
    if digest.hexdigest() != expected:
        raise PulumiCliError(
            f"{release.name}: {algorithm} of the download is {digest.hexdigest()}, its release lists {expected}: "
            "not installed"
        )
    say(f"{release.name}: the {algorithm} checksum matches")
    return path


def _blocks(url: str) -> Iterator[bytes]:
    from halab.transport import streaming  # httpx is slow to import.

    try:
        yield from streaming.download(url, timeout=_TIMEOUT)
    except (OSError, ValueError) as error:
        raise PulumiCliError(f"{url}: {error}; without internet access, use the embedded engine") from None


def _unpack_cli(archive: Path, folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive) as tar:
        for member in tar:
            name = Path(member.name).name
            source = tar.extractfile(member) if member.isreg() else None
            if source is not None and name.startswith("pulumi"):
                files.write(folder / name, source.read(), 0o755)
    if not (folder / "pulumi").is_file():
        raise PulumiCliError(f"{archive.name} does not contain pulumi")


def _install_plugin(plugin: str, archive: Path, say: Callable[[str], None]) -> None:
    path = cli()
    if path is None:
        raise PulumiCliError("no pulumi CLI to install its plugins with")
    command = [str(path), "plugin", "install", "resource", plugin, pins.PLUGINS[plugin], "--file", str(archive)]
    done = children.ask(command, env=children.environment(PULUMI_SKIP_UPDATE_CHECK="true"))
    if done.returncode:
        raise PulumiCliError(f"{' '.join(command)} failed: {done.stderr.strip()}")
    say(f"installed plugin {plugin} {pins.PLUGINS[plugin]}")
