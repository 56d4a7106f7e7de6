"""A second installation of halab, to which a cloud is exported."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from halab.snapshot.passphrase import VARIABLE
from tests.engine import installation
from tests.learned import lend_tools

PASSPHRASE = "ours"


@contextmanager
def new_installation(stack: str = "collapsed") -> Iterator[tuple[Callable[..., str], Path]]:
    """Gives a function that runs a halab without state and images, and its folder. Its cloud is down afterwards."""
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        folder = Path(name)
        settings = {"HALAB_STATE": f"{folder}/s", "HALAB_CACHE": str(lend_tools(folder / "c")), "HALAB_STACK": stack}
        settings[VARIABLE] = PASSPHRASE
        halab = partial(installation.run, installation.install(folder) / "bin/halab", cwd=folder, **settings)
        try:
            yield halab, folder
        finally:
            halab("down")
