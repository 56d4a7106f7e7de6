"""Stands in for pulumi-libvirt or pulumi-command: `python -m tests.engine.cli.provider PACKAGE ENGINE_ADDRESS`.

It serves halab's provider of that package, or with HALAB_TEST_NOTES=FILE one that only takes notes (notes.py).
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

from halab.embedded import plugin
from halab.embedded.providers import providers
from halab.host import pins
from tests.engine.notes import NOTES, Notes, NotesFile

if __name__ == "__main__":
    package, notes = sys.argv[1], os.environ.get(NOTES)
    provider = Notes(package, NotesFile(Path(notes))) if notes else providers(folder=Path.cwd())[package]()
    plugin.run(provider, pins.PLUGINS[package], sys.argv[-1])
