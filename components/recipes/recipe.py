"""A recipe is a shell file whose functions run on nodes. This module wraps one into the script that a step sends."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

_LIB = Path(__file__).parent / "lib.sh"
#: The lines that keep an operator's variables and client files from redirecting a script's clients.
PLAIN_CLIENTS = (Path(__file__).parent / "plain_clients.sh").read_text()
#: This first line reads the whole script at once. From a pipe, bash would read it byte by byte, which costs an emulated
#: guest half a second a step.
_AT_ONCE = 'eval "$(cat)"\n'


@cache
def _text(path: Path) -> str:
    return path.read_text(encoding="utf-8-sig")


@dataclass(frozen=True, slots=True)
class File:
    """A file that is written on the node before the action runs. The node replaces `@{NAME}` in it by that secret."""

    path: str
    content: str
    owner: str = "root"
    group: str = "root"
    mode: int = 0o644

    def __post_init__(self) -> None:
        if not self.path.startswith("/"):
            raise ValueError(f"{self.path}: an absolute path is needed")


def _put(file: File) -> str:
    body = file.content if file.content.endswith("\n") else file.content + "\n"
    return "put_file " + shlex.join([file.path, file.owner, file.group, f"{file.mode:04o}", body]) + "\n"


@dataclass(frozen=True, slots=True)
class Recipe:
    """A `.sh` file whose functions are *actions*. A function `ACTION_down` undoes its action.

    The `shared` files are read before it. They have functions that several recipes use, which may be actions too.
    """

    path: Path
    shared: tuple[Path, ...] = ()
    #: The first word of its steps' names, if that is not the name of its file.
    stage: str = ""

    @property
    def name(self) -> str:
        return self.stage or self.path.stem

    def actions(self) -> frozenset[str]:
        """The names of the functions that its files define at their top level."""
        return frozenset(
            line.partition("(")[0] for line in self._body().splitlines() if line[:1].isalpha() and "() {" in line
        )

    def _body(self) -> str:
        return "\n".join(_text(path) for path in (*self.shared, self.path))

    def script(self, step: str, env: Mapping[str, str], files: Iterable[File]) -> str:
        """The script for `bash -s ACTION`: the variables, lib.sh, the recipe, the files, and the call of the action."""
        exports = "".join(f"export {key}={shlex.quote(value)}\n" for key, value in sorted(env.items()))
        puts = "".join(_put(file) for file in files)
        return (
            f"{_AT_ONCE}{PLAIN_CLIENTS}set -euo pipefail\n"
            f"export HALAB_STEP={shlex.quote(step)}\n{exports}{_text(_LIB)}\n{self._body()}\n"
            f'put_files() {{\n:\n{puts}}}\nrun_action "$@"\n'
        )
