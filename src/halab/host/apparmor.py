"""What halab does about the host's AppArmor. On a host without it, every function does nothing."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from pathlib import Path

from halab.debug import ignoring

_KERNEL = Path("/sys/kernel/security/apparmor")
#: libvirt writes a profile for each VM here, and leaves it when the VM is undefined.
_PROFILES = Path("/etc/apparmor.d/libvirt")


def namespace(stack_folder: Path) -> Path:
    """The policy namespace of a stack's hypervisor, as the kernel shows it."""
    return _KERNEL / "policy/namespaces" / f"halab-{hashlib.sha256(bytes(stack_folder)).hexdigest()[:12]}"


def is_enabled() -> bool:
    return (_KERNEL / "policy/namespaces").is_dir()


def entering_namespace(stack_folder: Path) -> list[str]:
    """What to put before a command so that none of the host's profiles attaches to it or to its descendants.

    Profiles attach by path, also inside a container: the host's profile for uwsgi or dnsmasq would confine a node's
    service, and libvirtd could not kill it. The command runs in the stack's policy namespace, which this creates.
    """
    if not is_enabled():
        return []
    folder = namespace(stack_folder)
    folder.mkdir(exist_ok=True)
    return ["aa-exec", f"--namespace={folder.name}", "--profile=unconfined", "--"]


def remove_namespace(stack_folder: Path) -> None:
    with ignoring(OSError):
        namespace(stack_folder).rmdir()


def unused_profiles(uuids: Iterable[str]) -> list[Path]:
    """The files of the profiles of these VMs, except for profiles that confine a process now."""
    files = [file for uuid in uuids for file in _PROFILES.glob(f"libvirt-{uuid}*")]
    in_use = _labels() if files else set()
    return [file for file in files if file.stem not in in_use]


def remove_profile(file: Path) -> None:
    """Delete the file. A profile stays loaded if its QEMU ended while no libvirtd ran, so unload it too."""
    with ignoring(OSError):
        (_KERNEL / ".remove").write_text(file.stem)
    with ignoring(OSError):
        file.unlink()


def _labels() -> set[str]:
    found = set()
    for file in Path("/proc").glob("[0-9]*/attr/current"):
        with ignoring(OSError):
            found.add(file.read_text().partition(" ")[0])
    return found
