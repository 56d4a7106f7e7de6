"""The image build's step that adds to the cache from which services start."""

import subprocess
from pathlib import Path

from halab.project import ROOT

SIZE = 20_000_000


def test_a_service_that_starts_while_the_cache_is_replaced_finds_it_whole_and_readable(tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    cache.write_bytes(bytes(SIZE))
    cache.chmod(0o644)
    first_inode = cache.stat().st_ino
    (tmp_path / "first").hardlink_to(cache)  # so that no later file gets its inode
    functions = (ROOT / "images/start/prepare.sh").read_text().replace("/tmp/", f"{tmp_path}/")
    stand_ins = f"python3() {{ echo {cache}; }}; runuser() {{ head -c {SIZE} /dev/zero; }}"
    seen = set()
    with subprocess.Popen(["sh", "-ec", f"{functions}\n{stand_ins}\nfor _ in 1 2 3; do prepare nova -; done"]) as build:
        while build.poll() is None:
            status = cache.stat()
            seen.add((status.st_size, status.st_mode & 0o777))
    assert (build.returncode, seen) == (0, {(SIZE, 0o644)})
    assert cache.stat().st_ino != first_inode
