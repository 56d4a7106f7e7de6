"""What proves that a libvirt object belongs to this stack's cloud, and not to another user's cloud of the same name.

A cloud's id is the UUID of its pool (components/identity.py). The keys, the record and the state each know it, so any
of them is enough. A cloud of halab 0.2.0 or earlier has a pool with a random UUID, which only its state knows. If that
state is lost or in another backend, the SSH key in the nodes' seeds is the proof.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass

from halab.components.identity import object_uuid
from halab.stack.deployed import NETWORK, POOL, Deployed
from halab.stack.keys import Keys, KeysError
from halab.stack.workspace import Record, Workspace


@dataclass(frozen=True, slots=True)
class Owner:
    """`ids`: of the cloud; there are two while a snapshot replaces it. `networks`: the UUIDs in its state.

    `ssh_key`: the public key in the seeds of a cloud without an id, else empty.
    """

    ids: frozenset[str] = frozenset()
    networks: frozenset[str] = frozenset()
    ssh_key: str = ""

    @classmethod
    def of(cls, workspace: Workspace, deployed: Deployed | None = None) -> Owner:
        """`deployed`: the state, if it is not the one in halab's backend."""
        deployed = deployed or Deployed.of(workspace)
        ids, ssh_key = {*deployed.ids(POOL), (workspace.record() or Record()).cloud_id}, ""
        with suppress(KeysError):
            if keys := Keys.load(workspace.stack, workspace.state):
                ids.add(keys.secrets.cloud_id)
                ssh_key = "" if keys.secrets.cloud_id else keys.secrets.ssh_public("client")
        return cls(frozenset(ids - {""}), deployed.ids(NETWORK), ssh_key)

    def uuids(self, name: str) -> frozenset[str]:
        """What the UUID of the cloud's domain or network with this name can be."""
        return frozenset(object_uuid(cloud_id, name) for cloud_id in self.ids)
