"""The providers that the embedded engine runs in its own process."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

from halab.embedded.providers.libvirt import LibvirtProvider
from halab.provider import Provider


def providers(
    libvirt_uri_default: str | None = None, folder: Path | None = None, environment: Mapping[str, str] | None = None
) -> Mapping[str, Callable[[], Provider]]:
    """Package name → a new, unconfigured provider. The URI is for libvirt providers that name none.

    `folder`: where local commands run, the project's as under Pulumi; None: this process's.
    `environment` is added to theirs.
    """

    def command_provider() -> Provider:
        from halab.embedded.providers.command import CommandProvider  # asyncssh is slow to import

        return CommandProvider(folder, environment)

    return {"libvirt": lambda: LibvirtProvider(libvirt_uri_default), "command": command_provider}
