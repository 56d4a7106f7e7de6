"""Finds what halab has put on this host for this user, apart from the running clouds, and deletes it."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from halab import children
from halab.components.runtime import plugins
from halab.errors import HalabError
from halab.host import pulumi_cli, rootless
from halab.screen.text import listed

#: Earlier releases added this file on Debian 12.
BACKPORTS_FILE = Path("/etc/apt/sources.list.d/halab-backports.sources")
#: What halab and its tests put into the state's folder and the cache's.
_OWN_NAMES = frozenset(
    {
        *("bench", "cache", "faults", "golden", "history", "log", "passphrase", "probe.json", "pulumi", "snapshots"),
        *("stacks", "upgrades"),
        *("build-seconds.json", "checkouts", "debs", "git", "guests", "image-build.lock", "images", "imported"),
        *("layers", "locks", "logs", "own", "pip", "projects", "pycache", "pytest", "tempest.lock", "tools", "venv"),
        *("work", "foreign-host", "policy", "pulumi-cli", "stock-host", "stock-host-suspended", "tests-learned"),
        *("stock-host-guarded", "tests-learned.lock"),
    }
)


@dataclass(frozen=True, slots=True)
class Trace:
    path: Path
    #: What it holds, in a few words.
    holds: str
    #: Why halab does not delete it; "" if it does.
    why_kept: str = ""


def find(project: Path, state: Path, cache: Path, other_clouds: Sequence[str]) -> list[Trace]:
    """The cache comes last, because this Python may be in it. `other_clouds` run from other state folders."""
    traces = list(_beside_other_programs(project))
    if state.is_dir():
        traces.append(_folder(state, "snapshots, results, logs and keys"))
    if cache.is_dir():
        holds = "images, tools and halab's Python"
        users = [*other_clouds, *_users_elsewhere(cache, state)]
        traces.append(Trace(cache, holds, f"{users[0]} needs it") if users else _folder(cache, holds))
    return traces


def _beside_other_programs(project: Path) -> Iterator[Trace]:
    if (project / ".venv/halab-environment").exists() and not (project / ".venv").is_symlink():
        yield Trace(project / ".venv", "the Python environment for Pulumi")
    for package, version in plugins.OWN.items():
        folder = plugins.folder(pulumi_cli.home(), package)
        if folder.exists():
            yield Trace(folder, f"halab's Pulumi plugin {package} {version}")
    for path in pulumi_cli.fetched():
        yield Trace(path, "of the Pulumi CLI that halab has fetched")
    if os.geteuid() == 0 and BACKPORTS_FILE.exists():
        why = "the packages that an earlier release has installed stay, and get their updates from it"
        yield Trace(BACKPORTS_FILE, "a source for apt", why)


def _folder(folder: Path, holds: str) -> Trace:
    """A folder that the user has named may have further files. Then even those with halab's names may be the user's."""
    strangers = sorted(entry.name for entry in folder.iterdir() if entry.name not in _OWN_NAMES)
    if strangers:
        return Trace(folder, holds, f"halab has not made {listed(strangers[:3])} in it")
    return Trace(folder, holds)


def _users_elsewhere(cache: Path, state: Path) -> list[Path]:
    """The nodes and snapshots of other state folders that need an image of the cache."""
    pins = (*cache.glob("*/*/users/*"), *cache.glob("imported/*/*/users/*"))
    users = {pin.resolve() for pin in pins if pin.exists()}
    return sorted(user for user in users if not user.is_relative_to(state.resolve()))


def delete(trace: Trace) -> None:
    """Raises HalabError. Of a link to a folder, both go."""
    command = ["rm", "-rf", "--one-file-system", "--", str(trace.path.resolve()), str(trace.path)]
    if os.geteuid() != 0 and not rootless.lacking():  # The images' files belong to the user's subordinate ids.
        command = ["unshare", *rootless.OPTIONS, *command]
    done = children.ask(command)
    is_emptied_mount = trace.path.is_mount() and not any(trace.path.iterdir())
    if done.returncode and not is_emptied_mount:
        problem = done.stderr.partition("\n")[0]
        raise HalabError(f"{trace.path} is not wholly deleted: {problem}; fix that, and run the command again")
