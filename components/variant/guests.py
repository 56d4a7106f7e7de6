"""`images`: the guests that `up` puts into glance, and the rule that reads them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from halab.components.variant.hosts import Fault, Fields, faults_of
from halab.components.variant.values import Text, Whole, Wrong

MOST = 32
#: The names of halab's own images and flavors are taken.
NAME = Text(
    re.compile(r"(?!(tiny|tiny-kernel|tiny-initrd|small|medium|large)$)[A-Za-z0-9][A-Za-z0-9._-]{0,62}"),
    "a name of at most 63 letters, digits, '.', '_' and '-', other than tiny, small, medium and large,",
)
_URL = r"https?://[^\x00-\x20\x7f@/]{1,255}/[^\x00-\x20\x7f]{1,2000}"
GUEST = Fields(
    {
        "source": Text(
            re.compile(rf"{_URL}|(?![A-Za-z][A-Za-z0-9+.-]*://)[^\x00-\x1f\x7f]{{1,1000}}"),
            "a path, or an http or https URL without a login,",
        ),
        "checksum": Text(
            re.compile(r"(sha256:)?[0-9a-fA-F]{64}|(sha512:)?[0-9a-fA-F]{128}"),
            "the hexadecimal digits that sha256sum or sha512sum prints",
        ),
    },
    {"memory": Whole(64, 1_048_576, "MiB")},
)


@dataclass(frozen=True, slots=True)
class Guest:
    """An image, and a flavor of the same name with `memory` MiB. `checksum` is in lower case, without its algorithm."""

    name: str
    source: str
    checksum: str
    memory: int = 512

    @property
    def key(self) -> str:
        return f"images.{self.name}"

    @property
    def algorithm(self) -> str:
        return "sha256" if len(self.checksum) == 64 else "sha512"

    @property
    def is_url(self) -> bool:
        return re.fullmatch(_URL, self.source) is not None


@dataclass(frozen=True, slots=True)
class Guests:
    """The rule of `images`."""

    def __str__(self) -> str:
        return "a mapping of names to images"

    def read(self, value: object) -> tuple[Guest, ...]:
        if faults := list(self._faults(value)):
            raise Wrong(*((seen, rule) for _, seen, rule in faults), below=[path for path, _, _ in faults])
        return self.recall(value)

    def recall(self, value: Any) -> tuple[Guest, ...]:
        try:
            return tuple(
                Guest(name, **{**given, "checksum": given["checksum"].rpartition(":")[2].lower()})
                for name, given in sorted((value or {}).items())
            )
        except AttributeError, KeyError, TypeError:
            raise ValueError(value) from None

    def _faults(self, value: object) -> Iterator[Fault]:
        if not isinstance(value, Mapping | None):
            yield (), value, f"{self} is needed, like {{debian: {{source: debian.qcow2, checksum: DIGITS}}}}"
        elif value and len(value) > MOST:
            yield (), len(value), f"at most {MOST} images are possible"
        else:
            for name, given in (value or {}).items():
                yield from faults_of(NAME, (name,), name)
                yield from GUEST.faults((name,), given)
