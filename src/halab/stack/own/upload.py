"""Copies bundles to a node. Their content stays out of Pulumi's state."""

from __future__ import annotations

from collections.abc import Iterable

from halab import children
from halab.components.own import FOLDER
from halab.errors import HalabError
from halab.stack import pinned, ssh
from halab.stack.connection import network, running
from halab.stack.own import bundles
from halab.stack.workspace import Workspace

#: gzip reads to the end, so a transfer that was cut off never gets the bundle's name.
_RECEIVE = "umask 077; mkdir -p {folder} && cd {folder} && cat >.new && gzip -t <.new && sync .new && mv .new {name}"


def run(workspace: Workspace, name: str, digests: Iterable[str]) -> None:
    """Skips the bundles that the node has. Raises HalabError."""
    node, folder = ssh.node(workspace, name), f"{FOLDER}/bundles"
    login, again = ssh.command(workspace, node), f"run ./halab up --stack {workspace.stack} again"
    login[1:1] = ("-oConnectTimeout=120", "-oServerAliveInterval=30")
    with network(running(workspace)):
        for digest in digests:
            names = (bundles.downloaded(digest, pinned.recorded(workspace)[node.image]), digest)
            if not (found := next(filter(bundles.cached, names), "")):
                raise HalabError(f"{bundles.path(digest)} is missing from the cache; {again}")
            script = f"test -e {folder}/{digest} || {{ {_RECEIVE.format(folder=folder, name=digest)}; }}"
            with bundles.path(found).open("rb") as file:
                done = children.ask([*login, script], stdin=file)
            if done.returncode:
                raise HalabError(f"{name}: the upload failed: {done.stderr.strip()}; {again}")
