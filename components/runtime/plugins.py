"""Which plugins the Pulumi CLI loads.

pulumi-libvirt cannot create containers, and pulumi-command cannot reach the embedded hypervisor's network namespace.
halab's own providers are plugins of the same names, and a provider resource selects them by their version. halab's
Pulumi.yaml lists them. For other projects, `install` adds them to Pulumi's plugin cache.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping
from pathlib import Path

OWN: Mapping[str, str] = {"libvirt": "0.5.4-halab", "command": "1.2.1-halab"}


def version(package: str, uri: str, cloud: str) -> str | None:
    """The plugin version for a cloud at this libvirt URI; None leaves the choice to the package's SDK."""
    return OWN[package] if is_embedded(uri, cloud) else None


def is_embedded(uri: str, cloud: str) -> bool:
    """Whether the URI is that of the cloud's embedded hypervisor."""
    return uri.startswith("lxc") or uri.endswith(f"/stacks/{cloud}/run/libvirt/libvirt-sock")


def folder(home: Path, package: str) -> Path:
    """Where the cache in `home` ($PULUMI_HOME) has halab's plugin for that package."""
    return home / "plugins" / f"resource-{package}-v{OWN[package]}"


def install(home: Path, project: Path, halab: str) -> None:
    """Add the plugins to the cache in `home` ($PULUMI_HOME). For `project` they will run the shell words `halab`."""
    key = hashlib.sha256(os.fsencode(f"{project.resolve()}\n")).hexdigest()[:16]
    for package in OWN:
        plugin = folder(home, package)
        plugin.mkdir(parents=True, exist_ok=True)
        for name in (f"halab-{key}", "halab"):
            _write_script(plugin / name, f'#!/bin/sh\nexec {halab} "$@"\n')
        _write_script(plugin / f"pulumi-resource-{package}", Path(__file__).with_name("plugin.sh").read_text())


def _write_script(file: Path, text: str) -> None:
    """Write an executable file atomically, because another Pulumi may be starting it."""
    new = file.with_name(f".{file.name}.{os.getpid()}")
    new.write_text(text)
    new.chmod(0o755)
    new.replace(file)
