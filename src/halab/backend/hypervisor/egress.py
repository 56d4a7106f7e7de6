"""A stack's egress router: a network namespace on the outer bridge, whose uplink is slirp4netns.

slirp4netns turns packets into ordinary sockets of the host, so the host's routes, firewall and forwarding stay as
they are.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass
from pathlib import Path

from halab import children
from halab.backend.hypervisor.links import links
from halab.backend.hypervisor.namespaces import host_network, in_network, own_network, tail
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.processes import Process, end, processes_with
from halab.host.waiting import wait_for

PROGRAM = "slirp4netns"
_SETUP = Path(__file__).with_suffix(".sh")


@dataclass(frozen=True, slots=True)
class EgressConfig:
    """The router's `address` on the `bridge`, and the network of its uplink (`transit`).

    `cloud` is the nodes' network, which instances must not reach by way of the host.
    """

    bridge: str
    address: str
    transit: str
    cloud: str

    @property
    def port(self) -> str:
        return f"{self.bridge}-out"


@dataclass(frozen=True, slots=True)
class Egress:
    """One stack's router. Its methods raise HypervisorError.

    `holder` is the process that holds the embedded hypervisor's namespaces, or None if the bridge is on the host.
    """

    paths: Paths
    holder: Process | None = None

    @property
    def _link(self) -> Path:
        """slirp4netns finds the router's namespace by this path, which thus identifies the process."""
        return self.paths.etc / "egress"

    @property
    def enabled(self) -> bool:
        """Whether it was started and not removed since. This outlasts a reboot of the host."""
        return self._link.is_symlink()

    def processes(self) -> list[Process]:
        return processes_with(PROGRAM, str(self._link))

    def links(self) -> dict[str, str | None]:
        return links(in_network(self.holder) if self.holder else ())

    def start(self, config: EgressConfig) -> None:
        """Start the router, unless it already runs and is attached to its bridge."""
        if self.processes() and self.links().get(config.port) == config.bridge:
            return
        namespaces = {
            "INSIDE": f"/proc/{self.holder.pid}/ns/net" if self.holder else own_network(),
            "OUTSIDE": self.outside(),
        }
        if not namespaces["OUTSIDE"]:
            raise HypervisorError(
                f"the egress router of stack {self.paths.stack} cannot be started from inside the cloud's network; "
                "run the command from an ordinary shell"
            )
        self.stop()
        # The kernel deletes a namespace in the background.
        wait_for(lambda: config.port not in self.links(), 30.0, awaited="the old router's port to go")
        for folder in (self.paths.etc, self.paths.log):
            folder.mkdir(exist_ok=True, mode=0o700)
        values = {name.upper(): value for name, value in asdict(config).items()}
        environment = children.daemons() | namespaces | values | {"LINK": str(self._link), "PORT": config.port}
        # Without a mount namespace, the tmpfs of slirp4netns's sandbox could propagate to the host's /tmp.
        apart = ["unshare", "--net", "--mount", "--propagation", "slave", "--"]
        command = [*children.detached(f"egress of {self.paths.stack}"), *apart, str(_SETUP)]
        log = self.paths.log / "egress.log"
        with log.open("wb") as out:
            launch = children.run(command, stdout=out, stderr=out, env=environment, cwd="/")
        if launch.returncode or not self.processes():
            self.stop()
            raise HypervisorError(f"the egress router of stack {self.paths.stack} did not start: {tail(log)}")

    def outside(self) -> str:
        """The path of the host's network namespace, or "" if it is unknown."""
        return host_network(self.holder) if self.holder else own_network()

    def stop(self) -> None:
        if left := end(self.processes, grace=2.0):
            raise HypervisorError(f"{PROGRAM} of stack {self.paths.stack}: pid {left[0].pid} does not exit")

    def remove(self) -> None:
        self.stop()
        self._link.unlink(missing_ok=True)
