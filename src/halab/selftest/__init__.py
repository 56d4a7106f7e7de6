"""halab's own tests, tier by tier, with one line at the end that counts them all."""

from __future__ import annotations

from halab.components.variant import Variant
from halab.errors import RefusedError

#: Environment: the architectures that the lab tries, with commas between.
CHOICE = "HALAB_TEST_VARIANT"


def variants(asked: str) -> tuple[Variant, ...]:
    """The architectures of a value of CHOICE. Raises RefusedError for an unknown name."""
    names = [name.strip() for name in asked.split(",")] if asked not in ("", "all") else list(Variant)
    for name in names:
        if name not in set(Variant):
            raise RefusedError(f"{CHOICE}: {name!r}: there are {', '.join(sorted(Variant))}, and all")
    return tuple(map(Variant, names))
