"""Puts the options of a folder's files into the text of a stack file."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from halab.admission import edit
from halab.admission.native import choosing, files, listing
from halab.admission.native.option import Option
from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, Variant, document
from halab.components.variant.problems import shown
from halab.components.variant.timers import Profile, Timers
from halab.errors import RefusedError

#: Bytes of the stack file that stay free for its first line, its networks and the user's further keys.
_SPARE = 2048


@dataclass(frozen=True, slots=True)
class Import:
    path: Path
    folder: files.Folder
    options: tuple[Option, ...]

    @classmethod
    def of(cls, path: Path) -> Import:
        """Raises RefusedError."""
        folder = files.read(path)
        return cls(path, folder, tuple(choosing.options(folder.sources)))

    @property
    def variant(self) -> Variant:
        services = {source.service for source in self.folder.sources}
        return Variant.KEEPALIVED if "keepalived" in services and "corosync" not in services else Variant.COLLAPSED

    def into(self, text: str, topology: Topology) -> tuple[str, list[str]]:
        """The stack file with the options that its `topology` takes, and the lines that list them.

        Raises RefusedError if they are too many.
        """
        upstream = derive(replace(topology.stack, timers=Timers(Profile.UPSTREAM)))
        options = choosing.chosen(self.options, upstream)
        keys = choosing.stack_keys(options)
        if len(repr(keys)) <= document.LIMIT:
            present = document.tree(text.encode())["config"][CONFIG_KEY]
            for key in ("timers", "settings"):
                text = edit.put_block(text, ("config", CONFIG_KEY, key), _merged(present.get(key), keys.get(key, {})))
        if max(len(repr(keys)), len(text.encode())) > document.LIMIT - _SPARE:
            rule = f"a stack file of at most {document.LIMIT >> 10} KiB cannot hold its options; leave some files out"
            raise RefusedError(f"--config: {shown(str(self.path), 200)}: {rule}")
        return text, list(listing.lines(options, (source.name for source in self.folder.sources), self.folder.unread))


def _merged(earlier: Any, later: Any) -> Any:
    if not isinstance(earlier, Mapping) or not isinstance(later, Mapping):
        return later
    return {**earlier, **{key: _merged(earlier.get(key), value) for key, value in later.items()}}
