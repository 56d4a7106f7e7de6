"""The numbers and switches that the lab's OpenStack, MariaDB and Galera know.

The files in known/ are those of the images' packages. tests/lab/test_imported_options.py compares the two.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

FOLDER = Path(__file__).with_name("known")


@dataclass(frozen=True, slots=True)
class Known:
    """`kind`: whole, number, switch, duration or words, with its limits or words as `details`.

    Or `means`, for a former name, with the present one.
    """

    kind: str
    details: tuple[str, ...]

    @property
    def limits(self) -> tuple[float, float]:
        low, high = map(float, self.details or ("-inf", "inf"))
        return low, high


@cache
def known(program: str) -> Mapping[str, Known]:
    """By an option's name. `program`: mariadb, galera, or an OpenStack project.

    A heading in a file names the programs that know the options below it.
    """
    options: dict[str, Known] = {}
    for file in sorted(FOLDER.glob("*.txt")):
        is_its_own = False
        for line in file.read_text().splitlines():
            if line.startswith("["):
                is_its_own = program in line.strip("[]").split()
            elif line and is_its_own:
                name, kind, *details = line.split()
                options[name] = Known(kind, tuple(details))
    return options
