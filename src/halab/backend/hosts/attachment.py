"""Sets up a stack's tunnels and fence daemon on each of its lab hosts, and removes them.

An `Attachment` has these settings for one host. Each is stored among the stack's keys, so that `up` can apply it again
after the host has rebooted.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from halab.backend.hosts import shell
from halab.backend.hypervisor import FenceConfig, FenceGroup
from halab.backend.hypervisor.fence import render
from halab.backend.hypervisor.paths import Paths
from halab.components.documents.hosts import CLIENT, SERVER, VERSION, Attachment
from halab.components.variant.hosts import is_remote
from halab.debug import ignoring
from halab.errors import HalabError, NewerError
from halab.host.files import write_text


def parse(text: str, source: object) -> Attachment:
    """Read the JSON that the Pulumi program writes. Raises HalabError, which names `source`, for anything else."""
    try:
        document = json.loads(text)
        if document["version"] > VERSION:
            raise NewerError(source, document["version"], VERSION)
        return Attachment(**document)
    except (ValueError, KeyError, TypeError) as error:
        raise HalabError(f"{source}: not the attachment of a host ({type(error).__name__})") from None


def _file(paths: Paths, host: str) -> Path:
    return paths.keys / "hosts" / f"{host}.json"


def stored(paths: Paths) -> list[Attachment]:
    return [parse(file.read_text(), file) for file in sorted((paths.keys / "hosts").glob("*.json"))]


def resolved(attachment: Attachment) -> Attachment:
    """Replace the placeholders for this machine's and the remote host's addresses by those of an SSH connection.

    Only a stack with a remote `hypervisor.uri` has them, since its file names no addresses.
    """
    if attachment.address not in (CLIENT, SERVER):
        return attachment
    words = shell.command(attachment.via, 'echo "$SSH_CONNECTION"').split()
    if len(words) != 4 or ":" in words[0]:
        raise shell.HostError(f"the tunnels need IPv4, but SSH connects by {' '.join(words) or 'unknown addresses'}")
    ends = {CLIENT: words[0], SERVER: words[2]}
    peers = {name: ends[address] for name, address in attachment.peers.items()}
    return replace(attachment, address=ends[attachment.address], peers=peers)


def run(attachment: Attachment, action: str, **variables: object) -> str:
    """Run a function of host.sh on the attachment's host, and return its output. Raises HostError."""
    common = {
        "CLOUD": attachment.cloud,
        "BRIDGES": " ".join(f"{bridge}={address}" for bridge, address in attachment.bridges.items()),
        "OWN_BRIDGES": "" if attachment.uri else "yes",
        "PORT": attachment.port,
    }
    try:
        return shell.run(attachment.uri, action, **{**common, **variables})
    except shell.HostError as error:
        raise error.naming(attachment.host) from None


def attach(paths: Paths, attachment: Attachment) -> None:
    """Store the attachment, and apply it on its host.

    That changes only what differs, and also undoes an injected cut.
    """
    write_text(_file(paths, attachment.host), attachment.json())
    given = resolved(attachment)
    folder = Path("/run/halab", attachment.cloud)
    groups = tuple(FenceGroup(*group) for group in given.groups)
    fence = FenceConfig(next(iter(given.bridges)), b"", groups, given.fence_port)
    run(
        given,
        "attach",
        ADDRESS=given.address,
        PEERS=" ".join(given.peers.values()),
        MTU=given.mtu,
        FENCE_PORT=given.fence_port,
        FENCE_KEY=given.fence_key,
        FENCE_CONFIG=render(fence, folder / "key", given.libvirt, Path("@MODULES@")),
        RELAYS=" ".join(f"{port}={target}" for port, target in given.relays),
    )


def detach(paths: Paths, attachment: Attachment) -> list[str]:
    """Remove the tunnels and the fence daemon from the host. Returns a line for each thing that is left."""
    left = run(attachment, "detach").splitlines()
    _file(paths, attachment.host).unlink(missing_ok=True)
    return left


def resume(paths: Paths) -> None:
    """Apply the stored attachments again. A host whose bridge is gone is skipped: the program will recreate both."""

    def repeat(attachment: Attachment) -> None:
        with ignoring(shell.NoBridgeError):
            attach(paths, attachment)

    shell.each(repeat, stored(paths))


def stop_fencing(attachments: Iterable[Attachment]) -> None:
    """Stop the hosts' fence daemons and their relays to the BMCs. A host that does not answer is skipped.

    Call it before nodes are deleted, or their cluster might power their hosts off.
    """

    def stop(attachment: Attachment) -> None:
        with ignoring(shell.UnreachableError):
            run(attachment, "stop_fencing")

    shell.each(stop, attachments)


def largest_packets(attachment: Attachment, addresses: dict[str, str], size: int) -> dict[str, int]:
    """For each name, the largest packet of up to `size` bytes that its address answers; 0 if it answers none."""
    lines = run(attachment, "paths", PEERS=" ".join(addresses.values()), SIZE=size).split()
    sizes = dict(line.split("=") for line in lines)
    return {name: int(sizes[address]) for name, address in addresses.items()}


def require_tunnels(paths: Paths) -> None:
    """Raises HalabError unless full-size packets pass between all machines inside the cloud's network."""

    def problems(attachment: Attachment) -> list[str]:
        sizes = largest_packets(attachment, attachment.neighbours, attachment.mtu)
        return [
            f"the tunnel from {attachment.host} to {name} carries {size} of {attachment.mtu} bytes: "
            + ("lower hypervisor.mtu" if size else f"let UDP {attachment.port} pass between the hosts")
            for name, size in sizes.items()
            if size < attachment.mtu
        ]

    # A host that was removed from the stack is detached only after this test.
    attachments = stored(paths)
    wanted = {
        name for candidate in attachments if not is_remote(candidate.uri) for name in (candidate.host, *candidate.peers)
    }
    attached = [candidate for candidate in attachments if candidate.host in wanted]
    if failures := [line for lines in shell.each(problems, attached) for line in lines]:
        raise HalabError("\n".join([*failures, f"then run ./halab up --stack {paths.stack} again"]))
