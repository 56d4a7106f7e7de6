"""The options that the image's packages know, as the files of an import's catalog. As a program, it writes them."""

from __future__ import annotations

import tempfile
from pathlib import Path

from halab.admission.native import catalog
from tests.lab.support.image import OSLO, in_image


def files(folder: Path) -> dict[str, str]:
    """Their texts, by name. `folder` is an empty one to work in."""
    projects: dict[str, list[str]] = {}
    for project in OSLO:
        for line in set(in_image(folder, f"PYTHONPATH=.python python3 /opt/known_oslo.py {project} 2>/dev/null")):
            projects.setdefault(line, []).append(project)
    sections: dict[str, list[str]] = {}
    for line, names in sorted(projects.items()):
        sections.setdefault(f"[{' '.join(names)}]", []).append(line)
    return {
        "oslo.txt": "\n".join("\n".join((heading, *lines, "")) for heading, lines in sorted(sections.items())),
        "mariadb.txt": "\n".join((*in_image(folder, "bash /opt/known_mariadb.sh"), "")),
    }


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        for name, text in files(Path(scratch)).items():
            (catalog.FOLDER / name).write_text(text)
