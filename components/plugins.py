"""Which plugins the Pulumi CLI loads. Pure.

pulumi-libvirt cannot make containers, and pulumi-command cannot reach into their network namespace. Pulumi.yaml lists
halab's own providers as plugins of the same names. A provider resource selects them by asking for their version.
"""

from __future__ import annotations

from collections.abc import Mapping

OWN: Mapping[str, str] = {"libvirt": "0.5.4-halab", "command": "1.2.1-halab"}


def version(package: str, uri: str) -> str | None:
    """The plugin version for a cloud at this libvirt URI; None leaves the choice to the package's SDK."""
    return OWN[package] if uri.startswith("lxc") else None
