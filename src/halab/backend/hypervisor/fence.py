"""A stack's fence_virtd. It powers a node off or on when another node asks for that with the stack's key."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from halab import children, debug, tools
from halab.backend.hypervisor.namespaces import tail
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.equipment import own_tools
from halab.host.files import write
from halab.host.processes import Process, end, processes_with
from halab.host.waiting import wait_for

MULTICAST = "225.0.0.12"
PORT = 1229  # fence_virtd's own, and that of every cloud which halab 0.1.0 made
KEY_BYTES = 512
START_LIMIT = 60.0


@dataclass(frozen=True, slots=True)
class FenceGroup:
    """Requests from the IPv4 `addresses` may fence the `domains`, which are names or UUIDs. Others are refused."""

    name: str
    addresses: tuple[str, ...]
    domains: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FenceConfig:
    """The daemon listens for multicast requests on `bridge`. Only this stack's nodes know the 512 bytes of `key`."""

    bridge: str
    key: bytes
    groups: tuple[FenceGroup, ...]
    port: int = PORT


def render(config: FenceConfig, key_file: Path, uri: str, module_path: Path) -> str:
    """The text of fence_virt.conf(5). Raises ValueError for a value that this format cannot quote."""
    lines = [
        "fence_virtd {",
        '\tlistener = "multicast";',
        '\tbackend = "libvirt";',
        f"\tmodule_path = {_quoted(module_path)};",
        "}",
        "listeners {",
        "\tmulticast {",
        f"\t\tkey_file = {_quoted(key_file)};",
        f'\t\taddress = "{MULTICAST}";',
        f'\t\tport = "{config.port}";',
        f"\t\tinterface = {_quoted(config.bridge)};",
        '\t\tfamily = "ipv4";',
        "\t}",
        "}",
        "backends {",
        "\tlibvirt {",
        f"\t\turi = {_quoted(uri)};",
        "\t}",
        "}",
        "groups {",
    ]
    for group in config.groups:
        lines += ["\tgroup {", f"\t\tname = {_quoted(group.name)};"]
        lines += [f"\t\tip = {_quoted(address)};" for address in group.addresses]
        lines += [f"\t\tuuid = {_quoted(domain)};" for domain in group.domains]
        lines.append("\t}")
    return "\n".join([*lines, "}", ""])


def _quoted(value: object) -> str:
    text = str(value)
    if any(character in text for character in '"\\\n'):
        raise ValueError(f"{text!r} is not a valid value in fence_virt.conf")
    return f'"{text}"'


def _target(link: Path) -> str:
    try:
        return os.readlink(link)
    except OSError:
        debug.handled()
        return ""


@dataclass(frozen=True, slots=True)
class Fence:
    """The fence daemon of one stack, which fences through the libvirtd at `uri`.

    In its methods, `prefix` has the words that run a command beside that libvirtd and its bridge. It is empty if those
    are in the host's own namespaces.
    """

    paths: Paths
    uri: str = "qemu:///system"

    @property
    def key_file(self) -> Path:
        return self.paths.keys / "fence_xvm.key"

    @property
    def config_file(self) -> Path:
        return self.paths.fence / "fence_virt.conf"

    @property
    def log(self) -> Path:
        return self.paths.log / "fence_virtd.log"

    @property
    def _held(self) -> Path:
        return self.paths.fence / "held"

    @property
    def held(self) -> bool:
        """Whether `hold` forbids starting the daemon. Even a repair of the hypervisor respects that."""
        return self._held.exists()

    def hold(self) -> None:
        """Stop the daemon, and keep it stopped until `release`, also if this process dies."""
        self._held.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._held.touch(mode=0o600)
        self.stop()

    def release(self, prefix: Sequence[str]) -> None:
        """Undo `hold`: start the daemon if it was ever configured."""
        self._held.unlink(missing_ok=True)
        if self.config_file.exists() and not self.listening():
            self.start(prefix)

    def processes(self) -> list[Process]:
        """The daemon's processes, which are recognized by this stack's configuration file on their command line."""
        return processes_with("fence_virtd", str(self.config_file))

    def setting(self, name: str) -> str | None:
        """The "interface" or "port" of the written configuration, None without one."""
        try:
            match = re.search(rf'\t{name} = "([^"]*)"', self.config_file.read_text())
        except OSError:
            debug.handled()
            return None
        return match[1] if match else None

    def configure(self, config: FenceConfig) -> None:
        """Write the key (0600) and the configuration. Raises ValueError for a key that is not 512 bytes."""
        if len(config.key) != KEY_BYTES:
            raise ValueError(f"fence key of stack {self.paths.stack}: {len(config.key)} bytes, not {KEY_BYTES}")
        self.paths.root.mkdir(parents=True, exist_ok=True, mode=0o700)
        for folder in (self.paths.keys, self.paths.fence, self.paths.log):
            folder.mkdir(exist_ok=True, mode=0o700)
        write(self.key_file, config.key)
        write(self.config_file, render(config, self.key_file, self.uri, Path("/", tools.FENCE_MODULES)).encode())

    def start(self, prefix: Sequence[str]) -> None:
        """Start or restart the daemon with the files that `configure` has written. Returns when it listens."""
        self.stop()
        if "--mount" not in prefix:
            own_tools.require()
            self._name_modules(tools.root() / tools.FENCE_MODULES)
        detached = children.detached(f"fencing of {self.paths.stack}")
        command = [*detached, *prefix, "setsid", "--fork", "fence_virtd", "-F", "-f", str(self.config_file)]
        command += ["-p", str(self.paths.fence / "pid")]
        with self.log.open("wb") as out:
            self.log.chmod(0o600)
            launch = children.run(command, stdout=out, stderr=out, env=children.daemons(), cwd="/")
        if launch.returncode:
            raise HypervisorError(f"fence_virtd of stack {self.paths.stack} did not start: {tail(self.log)}")
        if not wait_for(self.listening, START_LIMIT, awaited="fence_virtd to listen"):
            seen = "it runs but does not listen" if self.processes() else "it exited"
            self.stop()
            awaited = f"waited {START_LIMIT:.0f} s for udp/{self.setting('port')}"
            raise HypervisorError(f"fence_virtd of stack {self.paths.stack}: {awaited}, {seen}: {tail(self.log)}")

    def _name_modules(self, folder: Path) -> None:
        """Outside the tools' tree, the path of the daemon's modules changes with the version of halab."""
        line = f"module_path = {_quoted(folder)};"
        write(self.config_file, re.sub(r"module_path = .*", lambda _: line, self.config_file.read_text()).encode())

    def listening(self) -> bool:
        """Whether the daemon's own socket is bound; others in its network namespace may have one on the same port."""
        for process in self.processes():
            try:
                table = Path(f"/proc/{process.pid}/net/udp").read_text()
                files = list(Path(f"/proc/{process.pid}/fd").iterdir())
            except OSError:
                debug.handled()
                continue
            rows = (line.split() for line in table.splitlines()[1:])
            bound = {f"socket:[{row[9]}]" for row in rows}
            if any(_target(file) in bound for file in files):
                return True
        return False

    def stop(self) -> None:
        """End the daemon; its key and configuration stay. Raises HypervisorError when it cannot be ended."""
        if left := end(self.processes, grace=2.0):
            raise HypervisorError(f"fence_virtd of stack {self.paths.stack}: pid {left[0].pid} does not exit")

    def remove(self) -> None:
        """End the daemon and delete its key and configuration."""
        self.stop()
        for path in (self.key_file, self.config_file, self.paths.fence / "pid", self._held):
            path.unlink(missing_ok=True)
