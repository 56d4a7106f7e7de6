"""The one HTTP client, on httpx.

A request to a cloud goes to an address, on a connection of its own, and ignores this host's proxies. So it shows what a
new client would meet at that backend or VIP. Every failure is raised as an OSError.
"""

from __future__ import annotations

import json
import ssl
import urllib.request
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import httpcore
import httpx

from halab.debug import ignoring

#: A response whose body has yet to be read.
Stream = httpx.Response

_NO_REUSE = httpx.Limits(max_keepalive_connections=0)
_DOWNLOAD_BLOCK = 1 << 20


@dataclass(frozen=True, slots=True)
class Target:
    """Where a request goes."""

    address: str
    port: int
    #: The authorities to trust; None for plain HTTP.
    tls: ssl.SSLContext | None = None
    #: The name that the server's certificate must have; by default the address.
    tls_name: str | None = None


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
    sent_headers.update(headers or {})
    message = _message(method, target, path, sent_headers, body, httpx.Timeout(timeout))
    with _as_os_errors():
        async with httpx.AsyncHTTPTransport(verify=target.tls or _unused_tls(), limits=_NO_REUSE) as transport:
            reply = await transport.handle_async_request(message)
            content = await reply.aread()
    cookies = {}
    for line in reply.headers.get_list("Set-Cookie"):
        name, _, value = line.partition(";")[0].partition("=")
        cookies[name] = value
    return Response(reply.status_code, dict(reply.headers.items()), content, cookies)


def open_stream(
    method: str,
    target: Target,
    path: str,
    *,
    headers: Mapping[str, str],
    body: Iterable[bytes] | None,
    connect_timeout: float,
    read_timeout: float,
) -> Stream:
    """Send one request, and return as soon as the response's headers are here. The caller reads and closes it."""
    message = _message(method, target, path, headers, body, httpx.Timeout(read_timeout, connect=connect_timeout))
    with _as_os_errors():
        return httpx.HTTPTransport(verify=target.tls or _unused_tls(), limits=_NO_REUSE).handle_request(message)


def blocks(response: Stream) -> Iterator[bytes]:
    """The body of a response of `open_stream`, as it arrives and without decoding."""
    with _as_os_errors():
        yield from response.iter_raw()


def read_ahead(response: Stream) -> bytes:
    """After a switch of protocols: what the server has sent behind the headers, and httpx has read with them."""
    with ignoring(httpcore.ReadTimeout, httpcore.ReadError):
        return bytes(response.extensions["network_stream"].read(_DOWNLOAD_BLOCK, timeout=0.01))
    return b""


def download(url: str, *, timeout: float, method: str = "GET") -> Iterator[bytes]:
    """The body at a URL of the internet, through this host's proxy and with its authorities. It follows redirects."""
    with _as_os_errors():
        address = httpx.URL(url)
        proxy = None if urllib.request.proxy_bypass(address.host) else urllib.request.getproxies().get(address.scheme)
        if proxy and "://" not in proxy:
            proxy = f"http://{proxy}"
        client = httpx.Client(verify=ssl.create_default_context(), proxy=proxy, trust_env=False, timeout=timeout)
        with client, client.stream(method, address, follow_redirects=True) as response:
            if not response.is_success:
                raise OSError(f"HTTP {response.status_code} {response.reason_phrase}")
            yield from response.iter_bytes(_DOWNLOAD_BLOCK)


def _message(
    method: str,
    target: Target,
    path: str,
    headers: Mapping[str, str],
    body: bytes | Iterable[bytes] | None,
    timeout: httpx.Timeout,
) -> httpx.Request:
    url = httpx.URL(scheme="https" if target.tls else "http", host=target.address, port=target.port)
    extensions: dict[str, Any] = {"target": path.encode("latin-1"), "timeout": timeout.as_dict()}
    if target.tls_name:
        extensions["sni_hostname"] = target.tls_name
    encoded_headers = [(name.encode("latin-1"), value.encode("latin-1")) for name, value in headers.items()]
    return httpx.Request(method, url, headers=encoded_headers, content=body, extensions=extensions)


@cache
def _unused_tls() -> ssl.SSLContext:
    """Stands in for plain HTTP, for which httpx would otherwise load all public authorities at every request."""
    return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


@contextmanager
def _as_os_errors() -> Iterator[None]:
    """Raises the system's own error where there is one below httpx's, since its `errno` tells what has happened."""
    try:
        yield
    except httpx.TimeoutException:
        raise TimeoutError("timed out") from None
    except httpx.RemoteProtocolError:
        raise ConnectionError("closes the connection without an HTTP response") from None
    except httpx.LocalProtocolError:
        raise OSError("the request is not valid HTTP") from None  # Its message would quote a header, perhaps a token.
    except (httpx.HTTPError, httpx.InvalidURL) as error:
        raise _system_error(error) or OSError(str(error) or "the connection was lost") from None


def _system_error(error: BaseException | None) -> OSError | None:
    while error is not None:
        if isinstance(error, ssl.SSLError) or (isinstance(error, OSError) and error.errno):
            return error
        error = error.__cause__ or error.__context__
    return None
