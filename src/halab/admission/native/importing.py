"""Puts the options of a folder's files into the text of a stack file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from halab.admission import edit
from halab.admission.native import choosing, failover, files
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Reading, Why
from halab.admission.native.oslo import queues
from halab.components.model.topology import Topology
from halab.components.own.node.ini import PROVIDER
from halab.components.variant import CONFIG_KEY, Variant, document

#: Bytes of the stack file that stay free for its first line, its networks and the user's further keys.
_SPARE = 2048
#: At most so many bytes of YAML stand around a key's name and value, those of its section included.
_AROUND = 16
_TOP = ("config", CONFIG_KEY)


@dataclass(frozen=True, slots=True)
class Import:
    folder: files.Folder

    @classmethod
    def of(cls, path: Path) -> Import:
        """Raises RefusedError."""
        return cls(files.read(path))

    @property
    def variant(self) -> Variant:
        services = {source.service for source in self.folder.sources}
        return Variant.KEEPALIVED if "keepalived" in services and "corosync" not in services else Variant.COLLAPSED

    def into(self, text: str, topology: Topology) -> tuple[str, Reading]:
        """The stack file with the keys that its `topology` takes, and what was read."""
        lab = Lab.of(topology)
        present = {setting.path for setting in topology.stack.settings}
        defaults = [key for key in choosing.defaults(lab) if key.path not in present]
        room = document.LIMIT - _SPARE - len(text.encode()) - sum(map(_size, defaults))
        reading = _within(choosing.reading(self.folder.sources, lab), room)
        keys = document.nested((key.path, key.value) for key in (*defaults, *reading.keys))
        stack = document.tree(text.encode())["config"][CONFIG_KEY]
        for name in ("timers", "settings"):
            text = edit.put_block(text, (*_TOP, name), _merged(stack.get(name), keys.get(name, {})))
        if reading.differences:
            text = edit.put_block(text, (*_TOP, "differs"), list(reading.differences))
        return text, reading


def _size(key: Key) -> int:
    return len(f"{key.name}{key.value}") + _AROUND


def _within(reading: Reading, room: int) -> Reading:
    """Without the keys for which a stack file has no room. Those that do not govern failover go first."""
    full = f"{Why.FULL}, so some options are left out"
    room -= sum(len(text) + _AROUND for text in (*reading.differences, full))
    kept: dict[tuple[str, ...], Key] = {}
    sections: set[tuple[str, ...]] = set()
    for key in sorted(reading.keys, key=_urgency):
        room -= _size(key) + (0 if key.path[:-1] in sections else len(key.service + key.section) + 2 * _AROUND)
        sections.add(key.path[:-1])
        kept |= {key.path: key} if room >= 0 else {}
    dropped = {key.path for key in reading.keys} - kept.keys()
    if not dropped:
        return reading
    options = [option.left_out(Why.FULL) if option.key.path in dropped else option for option in reading.options]
    keys: Sequence[Key] = [key for key in reading.keys if key.path in kept]
    return replace(reading, options=options, keys=keys, differences=[*reading.differences, full])


def _urgency(key: Key) -> tuple[bool, bool]:
    """The keys that work only together come before all that stand alone."""
    is_of_cluster = key.service in failover.OF_PLATFORM and key.service != "galera"
    stands_alone = not (is_of_cluster or key.name == PROVIDER or key.section == "cache" or queues.is_of_type(key))
    return stands_alone, not failover.governs(key)


def _merged(earlier: Any, later: Any) -> Any:
    if not isinstance(earlier, Mapping) or not isinstance(later, Mapping):
        return later
    return {**earlier, **{key: _merged(earlier.get(key), value) for key, value in later.items()}}
