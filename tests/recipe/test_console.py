"""An instance's screen: QEMU shows it to who has the console certificate, and to nobody else."""

from __future__ import annotations

import asyncio
import base64
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import CONSOLE_PEM, OVN_PEM, Secrets
from halab.verify import Context
from halab.verify.checks.vnc import screen
from halab.verify.context import Response
from tests.pure.support.scale import example

PROJECT = Path(__file__).resolve().parents[2]
QEMU = shutil.which("qemu-system-x86_64")
_SECRETS = Secrets(bytes(range(32)), datetime(2026, 1, 1, tzinfo=UTC))
#: files/pem.sh with what components/recipes/lib.sh would do on a node.
_PLACE = """set -eu
secret_file() { [ "$1" = CONSOLE_PEM ]; printf %s "$VALUE" | base64 -d >"$2"; }
put_file() { cat >"$1"; }
. components/services/nova_novncproxy/files/pem.sh
console_pem
"""
#: VeNCrypt's subtype: TLS with certificates, and no password (as nova's proxy wants it).
_X509 = (260).to_bytes(4)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """What a compute and a controller have of the certificate."""
    env = {"CONSOLE": str(tmp_path), "OWNERS": "root", "VALUE": _SECRETS.value(CONSOLE_PEM), "PATH": "/usr/bin:/bin"}
    subprocess.run(["bash", "-c", _PLACE], cwd=PROJECT, env=env, check=True)
    return tmp_path


@pytest.fixture
def vnc(folder: Path) -> Iterator[Path]:
    """The socket of a QEMU that libvirt would start by the stack's qemu.conf."""
    if QEMU is None:
        pytest.skip("qemu-system-x86_64 is absent: install the package qemu-system-x86")
    path = folder / "vnc"
    credentials = f"tls-creds-x509,id=vnc,dir={folder},endpoint=server,verify-peer=on"
    command = [QEMU, "-S", "-accel", "tcg", "-nodefaults", "-vga", "std", "-display", "none"]
    with subprocess.Popen([*command, "-object", credentials, "-vnc", f"unix:{path},tls-creds=vnc"]) as running:
        while not path.exists():
            assert running.poll() is None, "QEMU takes the certificate"
            time.sleep(0.05)
        yield path
        running.terminate()


def greeted(path: Path, context: ssl.SSLContext) -> bytes:
    """What QEMU says once TLS is there: RFB 3.8 and VeNCrypt 0.2, as nova/console/rfb/authvencrypt.py speaks them."""
    with socket.socket(socket.AF_UNIX) as plain:
        plain.settimeout(20)
        plain.connect(str(path))
        assert plain.recv(12) == b"RFB 003.008\n"
        plain.sendall(b"RFB 003.008\n")
        assert plain.recv(2) == b"\x01\x13", "VeNCrypt, and nothing else"
        plain.sendall(b"\x13")
        assert plain.recv(2) == b"\x00\x02"
        plain.sendall(b"\x00\x02")
        assert plain.recv(2) == b"\x00\x01"
        assert plain.recv(4) == _X509
        plain.sendall(_X509)
        assert plain.recv(1) == b"\x01"
        with context.wrap_socket(plain) as wrapped:
            return wrapped.recv(4)


def trusting(folder: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(folder / "ca-cert.pem")
    return context


def test_the_proxy_is_shown_the_screen(vnc: Path, folder: Path) -> None:
    context = trusting(folder)
    context.load_cert_chain(folder / "server-cert.pem", folder / "server-key.pem")
    assert greeted(vnc, context) == bytes(4)


@pytest.mark.parametrize("other", [None, OVN_PEM])
def test_nobody_else_is(vnc: Path, folder: Path, other: str | None) -> None:
    context = trusting(folder)
    if other:
        (folder / "other.pem").write_bytes(base64.b64decode(_SECRETS.value(other)))
        context.load_cert_chain(folder / "other.pem")
    try:
        seen = greeted(vnc, context)
    except ssl.SSLError, ConnectionError:
        seen = b""
    assert seen == b""


@dataclass(frozen=True)
class Outside(Context):
    """Who has the page that shows screens."""

    async def http(self, *_: Any, **__: Any) -> Response:
        return Response(200, {}, b"")


@pytest.fixture
def outside(tmp_path: Path) -> Iterator[tuple[Outside, str]]:
    """QEMU as the proxy's far end would answer a browser: over TLS, and nobody is asked who they are."""
    if QEMU is None:
        pytest.skip("qemu-system-x86_64 is absent: install the package qemu-system-x86")
    pem = base64.b64decode(_SECRETS.endpoint_pem([], [IPv4Address("127.0.0.1")]))
    (tmp_path / "server-cert.pem").write_bytes(pem)
    (tmp_path / "server-key.pem").write_bytes(pem)
    (tmp_path / "ca-cert.pem").write_text(_SECRETS.ca_pem)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    credentials = f"tls-creds-x509,id=vnc,dir={tmp_path},endpoint=server,verify-peer=off"
    listening = f"unix:{tmp_path}/vnc,websocket=127.0.0.1:{port},tls-creds=vnc"
    command = [QEMU, "-S", "-accel", "tcg", "-nodefaults", "-vga", "std", "-display", "none", "-name", "shown"]
    context = Outside(example("instances"), never, _SECRETS, tmp_path / "ca-cert.pem", timeout=20)
    with subprocess.Popen([*command, "-object", credentials, "-vnc", listening]) as running:
        while not (tmp_path / "vnc").exists():
            assert running.poll() is None
            time.sleep(0.05)
        yield context, f"https://127.0.0.1:{port}/vnc_lite.html?path="
        running.terminate()


async def never(node: str, script: str) -> str:
    raise AssertionError(f"{node} is asked {script}")


def test_verify_sees_a_screen_from_outside(outside: tuple[Outside, str]) -> None:
    found = asyncio.run(screen(*outside))
    assert (found.ok, found.evidence.partition(",")[0]) == (True, "640x480"), found


def test_a_page_without_a_screen_behind_it_fails(tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text(_SECRETS.ca_pem)
    context = Outside(example("instances"), never, _SECRETS, tmp_path / "ca.pem", timeout=5)
    found = asyncio.run(screen(context, "https://127.0.0.1:9/vnc_lite.html?path=%3Ftoken%3Dsome"))
    assert not found.ok
    assert "127.0.0.1:9" in found.evidence
