"""`halab upload`: copies the bundles of the user's changes to a node, so that their content stays out of the state."""

from __future__ import annotations

from collections.abc import Iterable

from halab import children
from halab.access import ssh
from halab.components.own import FOLDER
from halab.errors import HalabError
from halab.overlay import bundles
from halab.stack import pinned
from halab.stack.connection import running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

_BUNDLES = f"{FOLDER}/bundles"
#: gzip reads to the end, so a transfer that was cut off never gets the bundle's name.
_RECEIVE = "umask 077; mkdir -p {folder} && cd {folder} && cat >.new && gzip -t <.new && sync .new && mv .new {name}"
_PATIENCE = ("-oConnectTimeout=120", "-oServerAliveInterval=30")


def run(workspace: Workspace, node_name: str, digests: Iterable[str]) -> None:
    """Upload those of the bundles that the node lacks. Raises HalabError."""
    node = ssh.node(workspace.topology, node_name)
    program, *login = ssh.command(Keys.of(workspace), node)
    advice = f"run ./halab up --stack {workspace.stack} again"
    with running(workspace).inside():
        for digest in digests:
            # A bundle that only names packages stands for the one with their downloads.
            with_downloads = bundles.downloaded(digest, pinned.recorded(workspace.paths)[node.image])
            name = with_downloads if bundles.cached(with_downloads) else digest
            if not bundles.cached(name):
                raise HalabError(f"{bundles.path(digest)} is missing from the cache; {advice}")
            script = f"test -e {_BUNDLES}/{digest} || {{ {_RECEIVE.format(folder=_BUNDLES, name=digest)}; }}"
            with bundles.path(name).open("rb") as file:
                reply = children.ask([program, *_PATIENCE, *login, script], stdin=file)
            if reply.returncode:
                raise HalabError(f"{node_name}: the upload failed: {reply.stderr.strip()}; {advice}")
