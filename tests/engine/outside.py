"""A host for tests of egress: namespaces from which nothing but the test's own servers can be reached."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from halab import children

NAME, ADDRESS = "www.outside.test", "198.51.100.7"


@contextmanager
def isolated_host(existing: Sequence[str] = ()) -> Iterator[Sequence[str]]:
    """The prefix that runs a command there. `existing`: that of isolated namespaces to use instead of new ones."""
    with tempfile.TemporaryDirectory(prefix="hl") as folder:
        command = [*(existing or ("unshare", "--net", "--mount")), str(Path(__file__).with_suffix(".sh")), folder]
        with children.start(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            assert process.stdout.readline() == "ready\n"
            yield existing or ("nsenter", "--target", str(process.pid), "--net", "--mount", "--")
