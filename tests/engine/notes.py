"""Providers of anything that only take notes: no VM, no node. What they are given is what a resource has."""

from __future__ import annotations

import time
import uuid
from pathlib import Path
from typing import Protocol

from halab.embedded.engine import paths
from halab.provider import Call, Created, Diff, Props, ProviderError

#: Names the file of the notes to a provider in a process of its own.
NOTES = "HALAB_TEST_NOTES"
Note = tuple[str, str]


class Done(Protocol):
    """Where notes go: (operation, resource), each when the operation ends."""

    def append(self, note: Note, /) -> None: ...


class NotesFile:
    """Notes that several processes take in one file.

    Beside it, what a test wants to go otherwise: FILE.fail-OPERATION-RESOURCE has one fail, FILE.hold-… has it wait
    until that file is gone.
    """

    def __init__(self, file: Path) -> None:
        self.file = file

    def append(self, note: Note) -> None:
        while self._flag("hold", note).exists():
            time.sleep(0.02)
        if self._flag("fail", note).exists():
            raise ProviderError(f"{' '.join(note)}: fails, as the test wants it")
        with self.file.open("a") as out:
            out.write("\t".join(note) + "\n")

    def _flag(self, what: str, note: Note) -> Path:
        return self.file.with_name(f"{self.file.name}.{what}-{'-'.join(note)}")

    def flag(self, what: str, operation: str, resource: str, *, on: bool = True) -> None:
        """What of `fail` and `hold` an operation on a resource does from now on."""
        flag = self._flag(what, (operation, resource))
        flag.touch() if on else flag.unlink()

    def read(self) -> list[Note]:
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        return [(what, name) for what, _, name in (line.partition("\t") for line in lines)]

    def clear(self) -> None:
        self.file.unlink(missing_ok=True)


class Notes:
    """A provider of any package."""

    version = "0.0.1"

    def __init__(self, package: str, done: Done) -> None:
        self.package, self.done = package, done

    def _note(self, what: str, call: Call) -> None:
        self.done.append((what, call.urn.rpartition("::")[2]))

    def check_config(self, inputs: Props) -> Props:
        return inputs

    def configure(self, inputs: Props) -> None: ...

    def check(self, type_: str, name: str, old: Props | None, new: Props) -> Props:
        return new

    def diff(self, type_: str, id_: str, old_inputs: Props, old_outputs: Props, new_inputs: Props) -> Diff:
        return Diff({paths.render(path): kind for path, kind in paths.compare(old_inputs, new_inputs)})

    def create(self, type_: str, call: Call, inputs: Props, *, preview: bool) -> Created:
        if preview:
            return Created("", inputs)
        self._note("create", call)
        return Created(uuid.uuid4().hex, inputs)

    def read(self, type_: str, call: Call, id_: str, inputs: Props, outputs: Props) -> Props | None:
        return outputs

    def update(
        self, type_: str, call: Call, id_: str, old_inputs: Props, old_outputs: Props, inputs: Props, *, preview: bool
    ) -> Props:
        if not preview:
            self._note("update", call)
        return inputs

    def delete(self, type_: str, call: Call, id_: str, inputs: Props, outputs: Props) -> None:
        self._note("delete", call)

    def close(self) -> None: ...
