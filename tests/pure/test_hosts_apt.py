"""Without HALAB_MIRROR, the mirror and the proxy are those that the host's apt knows."""

from __future__ import annotations

import base64
import threading
from collections.abc import Callable, Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from halab.tools.debian import SetupError, hosts_apt, signature
from halab.tools.debian.mirror import Mirror
from tests.pure.support.debian_mirror import Deb, keyring, publish
from tests.pure.support.own_files import put

pytestmark = pytest.mark.skipif(not Path("/usr/bin/apt-get").exists(), reason="needs apt")
Configure = Callable[..., None]
UBUNTU = "Types: deb\nURIs: http://ubuntu.invalid/ubuntu\nSuites: noble\nComponents: main universe\n"


@pytest.fixture
def configure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Configure]:
    """Gives the host's apt these files in /etc/apt. halab trusts the key of the tests' mirrors."""
    put(tmp_path, {"apt.conf": f'Dir::Etc "{tmp_path}/etc";\n', "etc/apt.conf.d/empty": ""})
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    monkeypatch.delenv("HALAB_MIRROR", raising=False)
    monkeypatch.setattr(hosts_apt, "_TEMPLATE", tmp_path / "etc/template")
    trusted = signature.keys(keyring("debian").encode())
    monkeypatch.setattr(signature, "keys", lambda _: trusted)
    hosts_apt.settings.cache_clear()
    yield partial(put, tmp_path / "etc")
    hosts_apt.settings.cache_clear()


def test_sources_are_read_in_both_formats_and_from_a_list_of_mirrors(configure: Configure, tmp_path: Path) -> None:
    one_line = "deb [arch=amd64] http://near.invalid/debian bookworm main contrib # ours\n"
    one_line += "deb http://near.invalid/updates bookworm-security main\ndeb cdrom:[Debian]/ bookworm main\n"
    cloud_image = f"Types: deb\nURIs: mirror+file://{tmp_path}/etc/debian.list\nSuites: trixie\nComponents: main\n"
    configure({"sources.list": one_line, "sources.list.d/debian.sources": cloud_image})
    configure({"debian.list": "# chosen at the first boot\nhttps://cloud.invalid/debian\tpriority:1\n"})
    assert hosts_apt.mirrors() == ["http://near.invalid/debian", "https://cloud.invalid/debian"]
    assert hosts_apt.security_archives() == ["http://near.invalid/updates"]


def test_ubuntu_knows_debians_mirror_from_python_apts_description(configure: Configure) -> None:
    configure({"sources.list.d/ubuntu.sources": UBUNTU})
    assert hosts_apt.mirrors() == []
    configure({"template": "Suite: sid\nBaseURI: https://debian.invalid/debian/\nBaseURI: http://other.invalid/\n"})
    assert hosts_apt.mirrors() == ["http://debian.invalid/debian"]


def test_a_strangers_archive_and_a_mirror_without_the_suite_are_passed_over(
    configure: Configure, tmp_path: Path
) -> None:
    vendor = publish(tmp_path / "vendor", "trixie", signer="vendor")
    partial_copy = publish(tmp_path / "partial", "bookworm")
    whole = publish(tmp_path / "whole", "trixie")
    configure({"sources.list": "".join(f"deb {one.url} bookworm main\n" for one in (vendor, partial_copy, whole))})
    assert Path(urlsplit(Mirror.configured("trixie").url).path) == tmp_path / "whole"
    with pytest.raises(SetupError, match=r"^HALAB_MIRROR: '': .* with forky is needed.*dists/forky/InRelease"):
        Mirror.configured("forky")


class Proxy(SimpleHTTPRequestHandler):
    """Serves its folder for any host, to the one user whom the mirror knows."""

    def do_GET(self) -> None:
        if self.headers["Authorization"] == f"Basic {base64.b64encode(b'me:p@ss').decode()}":
            super().do_GET()
        else:
            self.send_error(401)

    def translate_path(self, path: str) -> str:
        return super().translate_path(urlsplit(path).path)

    def log_message(self, *_: object) -> None: ...


@pytest.mark.parametrize("named_in", ["apt.conf", "the environment"])
def test_downloads_go_through_the_proxy_with_the_mirrors_login(
    configure: Configure, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, named_in: str
) -> None:
    publish(tmp_path / "debian", "trixie", Deb("tool"))
    monkeypatch.delenv("no_proxy", raising=False)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Proxy, directory=str(tmp_path))) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        address = f"http://127.0.0.1:{proxy.server_port}"
        if named_in == "apt.conf":
            configure({"apt.conf.d/proxy": f'Acquire {{ http {{ Proxy "{address}"; }}; }};\n'})
        else:
            monkeypatch.setenv("http_proxy", address)
        assert list(Mirror("http://me:p%40ss@mirror.invalid/debian").packages("trixie")) == ["tool"]
        with pytest.raises(SetupError, match="Unauthorized") as refusal:
            Mirror("http://me:hunter2@mirror.invalid/debian").packages("trixie")
        proxy.shutdown()
    assert "hunter2" not in str(refusal.value)


def test_a_host_that_apt_reaches_directly_gets_no_proxy(configure: Configure) -> None:
    rules = 'Acquire::http::Proxy "http://proxy.invalid";\nAcquire::http::Proxy::near.invalid "DIRECT";\n'
    configure({"apt.conf.d/proxy": rules})
    assert hosts_apt.proxy_for("http://near.invalid/debian") == ""
    assert hosts_apt.proxy_for("https://far.invalid/debian") == "http://proxy.invalid"
