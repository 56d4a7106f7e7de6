"""A veth pair from the host's network namespace to a bridge of the embedded hypervisor."""

from __future__ import annotations

from ipaddress import IPv4Interface
from pathlib import Path

from halab import children
from halab.backend.hypervisor.links import links
from halab.backend.hypervisor.namespaces import host_network, in_network
from halab.backend.hypervisor.paths import HypervisorError
from halab.host.processes import Process

#: The end on the bridge. Deleting it deletes the host's end too, so halab never deletes a link of the host by name.
PORT = "host-link"
_SETUP = Path(__file__).with_suffix(".sh")


def device(bridge: str) -> str:
    """The name of the pair's end on the host."""
    return f"{bridge}-in"


def connect(holder: Process, bridge: str, address: IPv4Interface) -> None:
    """Create the pair, and give the host's end the `address`, unless it is on its bridge. Raises HypervisorError."""
    if links(in_network(holder)).get(PORT) == bridge:
        return
    outside = host_network(holder)
    if not outside:
        raise HypervisorError("the host link cannot be made from inside the cloud's network; use an ordinary shell")
    disconnect(holder)
    arguments = [f"/proc/{holder.pid}/ns/net", bridge, PORT, device(bridge), str(address)]
    setup = children.ask(["nsenter", f"--net={outside}", "sh", str(_SETUP), *arguments])
    if setup.returncode:
        disconnect(holder)
        raise HypervisorError(f"the host link {device(bridge)} was not created: {setup.stderr.strip()}; see ip link")


def disconnect(holder: Process) -> None:
    """Delete the pair, if it exists."""
    children.ask([*in_network(holder), "ip", "link", "delete", PORT])
