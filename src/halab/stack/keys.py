"""A stack's keys on this host: the seed of all its secrets, and the files that clients need, derived from it."""

from __future__ import annotations

import json
import secrets as random
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from halab import debug
from halab.backend.hypervisor.paths import Paths
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.errors import HalabError, RefusedError
from halab.host.files import write_text
from halab.stack.workspace import Workspace

_SEED = "seed.json"


class KeysError(HalabError):
    """The stack's keys cannot be read."""


def read_seed(path: Path) -> Secrets:
    """Raises OSError, and ValueError, KeyError or TypeError for a damaged file."""
    stored = json.loads(path.read_text())
    return Secrets(bytes.fromhex(stored["seed"]), datetime.fromisoformat(stored["made"]), int(stored.get("version", 1)))


@dataclass(frozen=True)
class Keys:
    """A stack's secrets, and the private folder that has their files."""

    folder: Path
    secrets: Secrets

    @property
    def client(self) -> Path:
        """The private key that logs in as root on every node of the stack."""
        return self.folder / "id_ed25519"

    @property
    def known_hosts(self) -> Path:
        return self.folder / "known_hosts"

    @property
    def ca(self) -> Path:
        """The certificate of the authority that signed the endpoints' certificates."""
        return self.folder / "ca.pem"

    @classmethod
    def load(cls, stack: str, state: Path | None = None) -> Keys | None:
        """The stack's keys, None before its first up. Raises KeysError when the seed is damaged."""
        folder = Paths.of(stack, state).keys
        path = folder / _SEED
        try:
            return cls(folder, read_seed(path))
        except FileNotFoundError:
            debug.handled()
            return None
        except PermissionError as error:
            raise KeysError(
                f"{path}: {error.strerror}: only the user who brought stack {stack} up can read it"
            ) from error
        except (OSError, ValueError, KeyError, TypeError) as error:
            damaged = f"{path}: the keys of stack {stack} are damaged ({error})"
            raise KeysError(f"{damaged}; run ./halab down --stack {stack}") from error

    @classmethod
    def of(cls, workspace: Workspace) -> Keys:
        """The keys of a stack that is up, with their files written. Raises RefusedError if there are none."""
        stack = workspace.stack
        keys = cls.load(stack, workspace.state)
        if keys is None:
            raise RefusedError(f"{stack}: no keys, so it is not up; run ./halab up --stack {stack}")
        keys.write_files(workspace.topology)
        return keys

    @classmethod
    def ephemeral(cls, stack: str, state: Path | None = None) -> Keys:
        """Keys that are not stored, for a preview before the first up."""
        made = datetime.now(UTC).replace(microsecond=0)
        return cls(Paths.of(stack, state).keys, Secrets(random.token_bytes(32), made))

    @classmethod
    def create(cls, stack: str, state: Path | None = None) -> Keys:
        """The stack's keys, created if there are none. Concurrent callers get the same keys."""
        existing = cls.load(stack, state)
        if existing is not None:
            return existing
        keys = cls.ephemeral(stack, state)
        keys.folder.mkdir(parents=True, exist_ok=True)
        keys.folder.chmod(0o700)
        seed = {"version": keys.secrets.version, "seed": keys.secrets.seed.hex(), "made": keys.secrets.made.isoformat()}
        write_text(keys.folder / _SEED, json.dumps(seed), overwrite=False)
        stored = cls.load(stack, state)
        assert stored is not None, "the seed was there a moment ago"
        return stored

    def write_files(self, topology: Topology) -> None:
        """Write the SSH key, the known hosts and the CA certificate, where they are missing or differ."""
        known = (
            f"{node.name},{node.name}.{topology.domain},{node.ip} {self.secrets.ssh_public(node.name)}\n"
            for node in topology.nodes
        )
        contents = {
            self.client: self.secrets.ssh_private("client"),
            self.known_hosts: "".join(known),
            self.ca: self.secrets.ca_pem,
        }
        for path, text in contents.items():
            if not (path.exists() and path.read_text() == text and path.stat().st_mode & 0o777 == 0o600):
                write_text(path, text)
