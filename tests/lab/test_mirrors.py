"""Image builds from a mirror that is made of what this host's own builds have fetched."""

from __future__ import annotations

import os
import re
import shutil
import tempfile
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from halab.errors import RefusedError
from halab.image import build, cache_root, spec
from halab.tools.debian import hosts_apt
from tests.learned import lend_tools

pytestmark = [pytest.mark.long("api"), pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")]
SECOND = spec.Layer("second", "layer-install.sh", ("tree.sh",), {"PACKAGES": "procps"}, {"BELOW": spec.DEBIAN})


@pytest.fixture
def mirrors(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A folder with debian/ and debian-security/; the cache is an empty one."""
    (base,) = build([spec.installed("base")])
    debs = {re.sub(r"_\d+%3a", "_", deb.name): deb for deb in (cache_root() / "debs").iterdir()}
    with tempfile.TemporaryDirectory(prefix="hl", dir=cache_root()) as name:
        Path(name).chmod(0o755)
        for index in (base / "root/var/lib/apt/lists").glob("*_dists_*"):
            path = index.name.partition("_dists_")[2].replace("_", "/")
            archive = Path(name, "debian-security" if "-security" in path else "debian")
            (archive / "dists" / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(index, archive / "dists" / path)
            for file in map(archive.joinpath, re.findall(r"^Filename: (.*)", index.read_text(), re.MULTILINE)):
                if file.name in debs and not file.exists():
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.hardlink_to(debs[file.name])
        monkeypatch.setenv("HALAB_CACHE", str(lend_tools(Path(name, "cache"))))
        Path(name, "apt.conf").write_text('Acquire::Check-Valid-Until "false";\n')
        monkeypatch.setenv("APT_CONFIG", f"{name}/apt.conf")
        hosts_apt.settings.cache_clear()
        yield Path(name)
        hosts_apt.settings.cache_clear()


def built() -> Path:
    root = build([SECOND])[0] / "root"
    assert (root / "usr/bin/ps").exists()
    assert "/debian-security trixie-security main" in (root / "etc/apt/sources.list").read_text()
    return root


def test_every_layer_is_built_from_a_folder_with_security_updates(
    mirrors: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HALAB_MIRROR", f"file:{mirrors}")
    with pytest.raises(RefusedError, match="a mirror with dists/trixie/InRelease is needed"):
        built()
    monkeypatch.setenv("HALAB_MIRROR", f"file:{mirrors}/debian")
    built()


class Proxy(SimpleHTTPRequestHandler):
    def translate_path(self, path: str) -> str:
        return super().translate_path(urlsplit(path).path)

    def log_message(self, *_: object) -> None: ...


def test_every_layer_goes_through_the_proxy_of_the_host_s_apt_and_keeps_nothing_of_it(
    mirrors: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Proxy, directory=str(mirrors))) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        with (mirrors / "apt.conf").open("a") as options:
            options.write(f'Acquire::http::Proxy "http://me:hunter2@127.0.0.1:{proxy.server_port}";\n')
        hosts_apt.settings.cache_clear()
        monkeypatch.setenv("HALAB_MIRROR", "http://mirror.invalid/debian")
        root = built()
        proxy.shutdown()
    files = [*(root / "etc/apt").rglob("*"), *(mirrors / "cache/logs").iterdir()]
    assert [file for file in files if file.is_file() and b"hunter2" in file.read_bytes()] == []
