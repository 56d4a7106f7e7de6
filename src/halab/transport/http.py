"""The one HTTP client: httpcore, which is the transport of httpx. streaming.py uses httpx itself, for large bodies.

A request goes to an address, on a connection of its own, and ignores this host's proxies. So it shows what a new client
would meet at that backend or VIP. Every failure is raised as an OSError.
"""

from __future__ import annotations

import json
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

# Not httpx: importing that would make `status` a twentieth slower.
import httpcore

_FAILURES = (httpcore.NetworkError, httpcore.ProtocolError, httpcore.TimeoutException)


@dataclass(frozen=True, slots=True)
class Target:
    """Where a request goes."""

    address: str
    port: int
    #: The authorities to trust; None for plain HTTP.
    tls: ssl.SSLContext | None = None
    #: The name that the server's certificate must have; by default the address.
    tls_name: str | None = None

    @property
    def scheme(self) -> str:
        return "https" if self.tls else "http"


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    #: By their names in lower case.
    headers: Mapping[str, str]
    body: bytes
    #: The value of each cookie that the response sets.
    cookies: Mapping[str, str] = field(default_factory=dict)

    def json(self) -> Any:
        return json.loads(self.body)


async def request(
    method: str,
    target: Target,
    path: str,
    *,
    headers: Mapping[str, str] | None = None,
    body: Any = None,
    timeout: float | None = None,
) -> Response:
    """Send one request and read the whole response. A `body` other than bytes is sent as JSON.

    `timeout` limits the connection and each read or write. Without it, the caller cancels the request.
    """
    sent_headers = {"Connection": "close"}
    if isinstance(body, bytes):
        sent_headers["Content-Type"] = "application/octet-stream"
    elif body is not None:
        sent_headers["Content-Type"] = "application/json"
        body = json.dumps(body).encode()
    elif method in ("POST", "PUT", "PATCH"):
        body = b""  # Servers insist on a Content-Length for these.
    sent_headers.update(headers or {})
    url = httpcore.URL(scheme=target.scheme, host=target.address, port=target.port, target=path.encode("latin-1"))
    extensions = {"timeout": dict.fromkeys(("connect", "read", "write"), timeout), "sni_hostname": target.tls_name}
    with as_os_errors():
        async with httpcore.AsyncConnectionPool(ssl_context=target.tls) as pool:
            reply = await pool.request(method, url, headers=encoded(sent_headers), content=body, extensions=extensions)
    return _response(reply)


def encoded(headers: Mapping[str, str]) -> list[tuple[bytes, bytes]]:
    return [(name.encode("latin-1"), value.encode("latin-1")) for name, value in headers.items()]


@contextmanager
def as_os_errors(*wrappers: type[Exception]) -> Iterator[None]:
    """Turns the failures of httpcore, and the exceptions of these types that wrap them, into OSErrors."""
    failures: tuple[type[Exception], ...] = (*_FAILURES, *wrappers)
    try:
        yield
    except failures as error:
        raise _os_error(error) from None


def _os_error(error: BaseException) -> OSError:
    """The system's own error if that is among the causes, since its `errno` tells what has happened."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, httpcore.TimeoutException):
            return TimeoutError("timed out")
        if isinstance(cause, httpcore.RemoteProtocolError):
            return ConnectionError("closes the connection without an HTTP response")
        if isinstance(cause, httpcore.LocalProtocolError):
            return OSError("the request is not valid HTTP")  # Its message would quote a header, perhaps a token.
        if isinstance(cause, ssl.SSLError) or (isinstance(cause, OSError) and cause.errno):
            return cause
        cause = cause.__cause__ or cause.__context__
    return OSError(str(error) or "the connection was lost")


def _response(reply: httpcore.Response) -> Response:
    headers = {}
    cookies = {}
    for raw_name, raw_value in reply.headers:
        name = raw_name.decode("latin-1").lower()
        headers[name] = raw_value.decode("latin-1")
        if name == "set-cookie":
            cookie, _, value = headers[name].partition(";")[0].partition("=")
            cookies[cookie] = value
    return Response(reply.status, headers, reply.content, cookies)
