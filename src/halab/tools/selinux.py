"""Labels QEMU in halab's tools for the host's SELinux. It changes no policy, and nothing outside the cache."""

from __future__ import annotations

import os
from pathlib import Path

from halab import debug, tools

_KERNEL = Path("/sys/fs/selinux/enforce")
_ATTRIBUTE = "security.selinux"
_MAY_RUN_ITS_OWN_CODE = b"system_u:object_r:unconfined_execmem_exec_t:s0\0"


def is_enabled() -> bool:
    return _KERNEL.exists()


def label_qemu() -> None:
    """Let QEMU run code that it has translated, which the reference policy forbids to other unconfined programs.

    libvirt tries that even where VMs get KVM. A policy that does not know the label refuses it, and then nothing
    changes. `restorecon` takes the label away, so each start of a hypervisor calls this.
    """
    if not is_enabled():
        return
    qemu = tools.root() / "usr/bin/qemu-system-x86_64"
    with debug.ignoring(OSError):
        # Any change of the file makes libvirt ask QEMU anew what it can.
        if os.getxattr(qemu, _ATTRIBUTE) != _MAY_RUN_ITS_OWN_CODE:
            os.setxattr(qemu, _ATTRIBUTE, _MAY_RUN_ITS_OWN_CODE)
