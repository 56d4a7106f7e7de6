"""The command line: one file per command, each a thin layer over the package of its subject."""

from __future__ import annotations

import gc
import os
import sys


def main(arguments: list[str] | None = None) -> None:
    """Run one command and exit: 0 done, 1 failed, 2 bad input or a missing requirement."""
    # Most objects of a short command come from its imports and stay, so searching them for garbage is wasted time.
    gc.set_threshold(50_000, 20, 20)
    from halab.children import terminable
    from halab.cli import process
    from halab.cli.app import run
    from halab.stack import settings

    os.environ.update(settings.paths(os.environ))
    process.prepare()
    terminable()
    sys.exit(run(sys.argv[1:] if arguments is None else arguments))
