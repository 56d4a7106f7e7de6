"""An instance's VNC console at the URL that nova returns: RFB (RFC 6143) through a websocket."""

from __future__ import annotations

import ssl
from collections.abc import Callable
from urllib.parse import parse_qs, urlsplit

from websockets.exceptions import WebSocketException
from websockets.sync.client import ClientConnection, connect
from websockets.typing import Origin, Subprotocol

from halab.components.services import nova_novncproxy
from halab.verify.context import Context, aside
from halab.verify.report import Finding, reason

_VERSION = b"RFB 003.008\n"
_NO_PASSWORD = b"\x01"


def _reader(socket: ClientConnection, limit: float) -> Callable[[int], bytes]:
    """A function that reads an exact number of bytes, however the proxy splits them into messages."""
    held = b""

    def read(size: int) -> bytes:
        nonlocal held
        while len(held) < size:
            message = socket.recv(limit)
            held += message.encode() if isinstance(message, str) else message
        wanted, held = held[:size], held[size:]
        return wanted

    return read


def _look(context: Context, url: str) -> str:
    """The console's size and name. Raises ValueError if the proxy or QEMU does not serve it."""
    page = urlsplit(url)
    trusted = ssl.create_default_context(cafile=str(context.ca))
    address = f"wss://{page.netloc}/{parse_qs(page.query, keep_blank_values=True)['path'][0]}"
    with connect(
        address,
        ssl=trusted,
        origin=Origin(f"https://{page.netloc}"),
        subprotocols=[Subprotocol("binary")],
        proxy=None,
        open_timeout=context.timeout,
    ) as socket:
        read = _reader(socket, context.timeout)
        if (version := read(12)) != _VERSION:
            raise ValueError(f"VNC sent the unexpected greeting {version!r}")
        socket.send(_VERSION)
        if (kinds := read(read(1)[0])) != _NO_PASSWORD:
            raise ValueError(f"VNC requires authentication (security types {kinds.hex()})")
        socket.send(_NO_PASSWORD)
        if refused := int.from_bytes(read(4)):
            raise ValueError(f"VNC refused the connection (result {refused})")
        socket.send(b"\x01")
        width, height, _, length = read(2), read(2), read(16), read(4)
        name = read(int.from_bytes(length)).decode()
    return f"{int.from_bytes(width)}x{int.from_bytes(height)}, {name}"


async def screen(context: Context, url: str) -> Finding:
    """Check the noVNC page and its console, over TLS through the gateway."""
    check = "nova: an instance's VNC console is reachable from outside"
    page = urlsplit(url)
    host = page.hostname or ""
    answer = await context.http("GET", host, page.port or nova_novncproxy.PORT, page.path, tls_name=host)
    if answer.status != 200:
        return Finding(check, False, f"{page.netloc}{page.path} answered {answer.status}")
    try:
        seen = await aside(lambda: _look(context, url))
    except (OSError, ValueError, WebSocketException) as error:
        return Finding(check, False, f"through {page.netloc}: {reason(error)}")
    return Finding(check, True, f"{seen}, through {page.netloc}")
