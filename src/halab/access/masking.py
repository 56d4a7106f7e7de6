"""Removes secrets from text that leaves this host."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable

from halab.components.model.secrets import FERNET, KEYS, NAMED, Secrets
from halab.components.recipes.steps import StepGraph
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

_REPLACEMENT = b"[secret]"
#: Private keys and tokens of any origin.
_PATTERNS = (
    re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL),
    re.compile(rb"(?<=X-Auth-Token: )\S+", re.IGNORECASE),
    re.compile(rb"(?<=X-Subject-Token: )\S+", re.IGNORECASE),
    re.compile(rb"gAAAAA[A-Za-z0-9_=-]{60,}"),
)


class Mask:
    """A function that replaces secrets in a text by "[secret]". `hits` counts its replacements."""

    def __init__(self, values: Iterable[bytes]) -> None:
        longest_first = sorted({value for value in values if len(value) >= 12}, key=len, reverse=True)
        self._values = re.compile(b"|".join(map(re.escape, longest_first))) if longest_first else None
        self.hits = 0

    @classmethod
    def of(cls, secrets: Secrets | None, plan: StepGraph) -> Mask:
        """A mask for the secrets that the plan's steps use.

        Without `secrets`, it masks only private keys and tokens.
        """
        if secrets is None:
            return cls(())
        names = set().union(*(step.secrets for step in plan.steps)) | {*KEYS, *FERNET}
        values: set[bytes] = set()
        for name in names - NAMED:
            value = secrets.value(name)
            pieces = [value]
            if name.startswith(tuple(KEYS)):  # A key is long, and a line of a log may have only a part of it.
                pieces = [value[start : start + 60] for start in range(0, len(value), 60)]
            values.update(piece.encode() for piece in pieces)
            values.update(base64.b64encode(piece.encode()) for piece in pieces)
        values.update(line.encode() for line in secrets.ssh_private("client").splitlines()[1:-1])
        values.add(secrets.seed.hex().encode())
        return cls(values)

    @classmethod
    def of_stack(cls, workspace: Workspace) -> Mask:
        """A mask for the stack's secrets. After `down` has deleted those, it masks only private keys and tokens."""
        keys = Keys.load(workspace.stack, workspace.state)
        return cls.of(keys.secrets if keys else None, workspace.known_plan)

    def __call__(self, content: bytes) -> bytes:
        patterns = (self._values, *_PATTERNS) if self._values else _PATTERNS
        for pattern in patterns:
            content, replacements = pattern.subn(_REPLACEMENT, content)
            self.hits += replacements
        return content

    def text(self, content: str) -> str:
        return self(content.encode(errors="replace")).decode(errors="replace")
