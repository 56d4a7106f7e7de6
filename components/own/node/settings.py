"""Puts settings into the generated files. `put_file` of lib.sh keeps them there when a step writes a file again."""

from __future__ import annotations

import json
from collections.abc import Iterator

from .disk import OWN, PLACED, Changes, flat, on_disk, write
from .merge import merge


def merged(path: str, generated: str) -> str:
    """The content of a file that has settings. The generated text is kept for their next change."""
    write(OWN / "generated" / flat(path), generated.encode())
    entry = json.loads((OWN / "settings" / flat(path)).read_text())
    return merge(entry["syntax"], generated, entry["options"])


def place(old: Changes, new: Changes) -> Iterator[str]:
    """Yields `settings.SERVICE` before it changes a service's file."""
    for path, either in {**old["settings"], **new["settings"]}.items():
        own, generated, copy = (
            folder / flat(path) for folder in (OWN / "settings", OWN / "generated", PLACED / "files")
        )
        entry = new["settings"].get(path)
        if not path.startswith("/"):  # Pacemaker's properties are in the CIB
            continue
        if entry:
            write(own, json.dumps(entry).encode())
        if copy.exists():
            text = (generated if generated.exists() else copy).read_text()
            content = (merged(path, text) if entry else text).encode()
            if content != copy.read_bytes():
                yield f"settings.{either['service']}"
                write(on_disk(path), content, 0o644, like=on_disk(path))
                write(copy, content)
        if not entry:
            own.unlink(missing_ok=True)
            generated.unlink(missing_ok=True)
