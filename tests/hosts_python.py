"""Gives another host's file system the Python that the manual asks of a host. Debian has no package of it."""

import subprocess
import sys
from pathlib import Path

PREFIX = Path(sys.base_prefix).resolve()
NAME = f"python3.{sys.version_info.minor}"


def install(root: Path) -> None:
    """A copy of the Python that runs the tests, at the same place, with a link in /usr/local/bin."""
    assert Path("/usr") != PREFIX, "this test copies a Python with a folder of its own: name one in HALAB_PYTHON"
    copy = root / PREFIX.relative_to("/")
    copy.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-a", f"{PREFIX}/.", copy], check=True)
    link = root / "usr/local/bin" / NAME
    if not link.exists(follow_symlinks=False):
        link.symlink_to(PREFIX / "bin" / NAME)
