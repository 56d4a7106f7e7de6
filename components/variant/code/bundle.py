"""What halab records of the user's code beside its digest."""

from __future__ import annotations

from dataclasses import dataclass

from halab.components.variant.own import Bundle


@dataclass(frozen=True, slots=True)
class Library:
    """A library that the user's code requires, and that the nodes lack or have in a version that does not fit."""

    name: str
    version: str
    #: The version that the nodes have, or "".
    replaces: str


@dataclass(frozen=True, slots=True)
class Code(Bundle):
    """A bundle of code that comes from git, or brings libraries along, or both."""

    #: For code from git: its value in the stack file, and the commit.
    source: str = ""
    commit: str = ""
    libraries: tuple[Library, ...] = ()
    #: A digest of the requirements and the release for which the libraries were chosen.
    chosen_for: str = ""
