"""A small extension with the service `notes`, and a stack that runs it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import yaml

from tests.pure.support.own_files import put
from tests.pure.support.stacks import PROJECT

#: The extension's `__init__.py` creates this file beside itself whenever it runs.
RAN = "ran"
MANIFEST = """\
name: notes
packages: [notes-common]
memory: 100
queue: true
api:
  port: 9999
  wsgi: notes.wsgi:application
  catalog_type: notebook
  listing: /v1/notes
  workers: [notes-worker]
"""
CODE = f"""\
from pathlib import Path
from halab.extension import Worker, api_part, service_beside
Path(__file__).with_name("{RAN}").touch()
def config(site):
    return {{"DEFAULT": {{"transport_url": site.transport_url, "key": site.secret("key")}}, "database": site.database}}
PART = api_part(__file__, config)
WORKER = Worker(service_beside(__file__), "notes-worker")
"""
FILES = {"service.yaml": MANIFEST, "__init__.py": CODE, "notes.sh": "schema() { schema_by notes-manage sync; }\n"}


def write(folder: Path, **changes: str) -> Path:
    """`changes` replace or add files, whose names have __ for the dot."""
    renamed = {".".join(name.rsplit("__", 1)): text for name, text in changes.items()}
    put(folder, FILES | renamed)
    return folder


def stack_text(*sources: Path | str, services: tuple[str, ...] = ("notes",), **keys: Any) -> str:
    """The stack file of `collapsed`, whose controllers also run these services."""
    tree = yaml.safe_load((PROJECT / "stacks/Pulumi.collapsed.yaml").read_text())
    stack = tree["config"]["halab:stack"]
    stack["roles"]["controller"]["services"] += services
    stack["roles"]["controller"]["memory"] = 4096
    stack |= {"extensions": [str(source) for source in sources], **keys}
    return yaml.safe_dump(tree)
