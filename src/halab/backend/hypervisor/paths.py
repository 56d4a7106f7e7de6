"""The folders and files of a stack's embedded hypervisor."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path

from halab.errors import HalabError

#: The name of this backend, in stack files and in records.
EMBEDDED = "embedded"
#: The most bytes in the path of a unix socket (`sun_path` of unix(7), less its final zero).
SOCKET_PATH_LIMIT = 107
#: What `Paths.pool` is called inside the namespaces. It is also where a system libvirtd has its pools.
INSIDE_POOL = Path("/var/lib/libvirt/images")

_STACK = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")


class HypervisorError(HalabError):
    """A failure of the embedded hypervisor. The message says what was awaited and seen, and where the log is."""


def state_folder() -> Path:
    """`$HALAB_STATE`, else /var/lib/halab for root and ~/.local/state/halab for others. Not created here."""
    if chosen := os.environ.get("HALAB_STATE"):
        return Path(os.path.expanduser(chosen)).absolute()
    return Path("/var/lib/halab") if os.geteuid() == 0 else Path.home() / ".local/state/halab"


@dataclass(frozen=True, slots=True)
class Paths:
    """The folders of one stack, as seen from outside its namespaces. All but `cache` are below `root`.

    Inside, they are mounted at libvirt's usual places: `run` at /run, `lib` at /var/lib/libvirt, `etc` at /etc/libvirt,
    and so on. So a saved domain has the same paths in every stack.
    """

    stack: str
    root: Path

    @classmethod
    def of(cls, stack: str, state: Path | None = None) -> Paths:
        """Raises HypervisorError for a stack name that is no file name, or a socket path too long for the kernel."""
        if _STACK.fullmatch(stack) is None or len(stack) > 64:
            raise HypervisorError(
                f"stack name {stack!r}: 1 to 64 letters, digits, '.', '_' or '-', the first a letter or digit"
            )
        paths = cls(stack, (state or state_folder()) / "stacks" / stack)
        for covered in (
            "/run",
            "/var/run",
            "/var/lib/libvirt",
            "/etc/libvirt",
            "/var/cache/libvirt",
            "/var/log/libvirt",
        ):
            if paths.root.is_relative_to(covered):
                raise HypervisorError(
                    f"{paths.root} would be hidden inside the stack's namespaces: set HALAB_STATE to another folder"
                )
        excess = len(os.fsencode(paths.socket)) - SOCKET_PATH_LIMIT
        if excess > 0:
            raise HypervisorError(
                f"{paths.socket} is {excess} bytes too long for a socket: set HALAB_STATE to a shorter path"
            )
        return paths

    @property
    def state(self) -> Path:
        """The folder of all stacks."""
        return self.root.parent.parent

    @property
    def leaving(self) -> Path:
        """A file that lists the lab hosts from which an unfinished `down` has already removed the cloud.

        It is deleted together with the stack's record.
        """
        return self.root / ".halab.json.leaving"

    @property
    def run(self) -> Path:
        return self.root / "run"

    @property
    def lib(self) -> Path:
        return self.root / "lib"

    @property
    def etc(self) -> Path:
        return self.root / "etc"

    @property
    def log(self) -> Path:
        return self.root / "log"

    @property
    def cache(self) -> Path:
        """Where libvirt caches what QEMU can do. All stacks share it, because asking QEMU takes 12 s."""
        return self.state / "cache" / "libvirt"

    @property
    def pool(self) -> Path:
        return self.root / "pool"

    @property
    def keys(self) -> Path:
        return self.root / "keys"

    @property
    def fence(self) -> Path:
        return self.root / "fence"

    @property
    def socket(self) -> Path:
        """libvirtd's read-write socket."""
        return self.run / "libvirt" / "libvirt-sock"

    @property
    def lock(self) -> Path:
        """Locked while the hypervisor starts or stops.

        It lies outside `root`, which `down` deletes.
        """
        return self.root.parent / f".{self.stack}.lock"

    @property
    def own_tools(self) -> Path:
        """If this file exists, the stack's hypervisor is that of halab's tools (programs.py)."""
        return self.etc / "own-tools"

    @property
    def hosts_packages(self) -> Path:
        """If this file exists instead, it is that of the host's packages."""
        return self.etc / "hosts-packages"

    @property
    def lxc_conf(self) -> Path:
        """The configuration of libvirt's LXC driver. Only a stack of containers has this file."""
        return self.etc / "lxc.conf"

    @property
    def unconfined(self) -> Path:
        """If this file exists, a hypervisor of the host's packages gives the stack's VMs no AppArmor profile."""
        return self.etc / "unconfined"

    @property
    def has_containers(self) -> bool:
        """Whether the stack's hypervisor was set up for containers. It stays so until it is removed."""
        return os.path.exists(self.lxc_conf)

    @property
    def driver(self) -> str:
        """The libvirt driver that runs the stack's nodes: "lxc" or "qemu"."""
        return "lxc" if self.has_containers else "qemu"

    @property
    def uri(self) -> str:
        """The connection URI that works from outside the namespaces."""
        return f"{self.driver}+unix:///system?socket={self.socket}"

    def domains(self) -> list[Path]:
        """The definitions of the stack's nodes."""
        return [path for driver in ("qemu", "lxc") for path in (self.etc / driver).glob("*.xml")]

    def serve(self, uri: str) -> bool:
        """Whether `uri` leads to this stack's own libvirtd, with either driver."""
        return uri.endswith(f"+unix:///system?socket={self.socket}")

    def backend_name(self, uri: str) -> str:
        """What the stack's record calls the libvirt at that URI."""
        return EMBEDDED if self.serve(uri) else uri

    @property
    def folders(self) -> tuple[Path, ...]:
        """The hypervisor's folders below `root`. The other files there belong to the rest of halab."""
        return (self.run, self.lib, self.etc, self.log, self.pool, self.keys, self.fence)
