"""HTTP for bodies that are passed on as they arrive: those of `halab open`, and downloads. Failures are OSErrors."""

from __future__ import annotations

import ssl
import urllib.request
from collections.abc import Iterable, Iterator, Mapping

import httpcore
import httpx

from halab.debug import ignoring
from halab.transport.http import Target, as_os_errors, encoded

#: A response whose body has yet to be read.
Stream = httpx.Response

_BLOCK = 1 << 20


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
    extensions = {
        "target": path.encode("latin-1"),
        "timeout": httpx.Timeout(read_timeout, connect=connect_timeout).as_dict(),
        "sni_hostname": target.tls_name,
    }
    url = httpx.URL(scheme=target.scheme, host=target.address, port=target.port)
    message = httpx.Request(method, url, headers=encoded(headers), content=body, extensions=extensions)
    transport = httpx.HTTPTransport(verify=target.tls or True, limits=httpx.Limits(max_keepalive_connections=0))
    with as_os_errors(httpx.HTTPError):
        return transport.handle_request(message)


def blocks(response: Stream) -> Iterator[bytes]:
    """The response's body, as it arrives and without decoding."""
    with as_os_errors(httpx.HTTPError):
        yield from response.iter_raw()


def read_ahead(response: Stream) -> bytes:
    """After a switch of protocols: what the server has sent behind the headers, and httpx has read with them."""
    with ignoring(httpcore.ReadTimeout, httpcore.ReadError):
        return bytes(response.extensions["network_stream"].read(_BLOCK, timeout=0.01))
    return b""


def download(url: str, *, timeout: float, method: str = "GET") -> Iterator[bytes]:
    """The body at a URL of the internet, through this host's proxy and with its authorities. It follows redirects."""
    with as_os_errors(httpx.HTTPError, httpx.InvalidURL):
        address = httpx.URL(url)
        tls = ssl.create_default_context()
        client = httpx.Client(verify=tls, proxy=_proxy_for(address), trust_env=False, timeout=timeout)
        with client, client.stream(method, address, follow_redirects=True) as response:
            if not response.is_success:
                raise OSError(f"HTTP {response.status_code} {response.reason_phrase}")
            yield from response.iter_bytes(_BLOCK)


def _proxy_for(address: httpx.URL) -> str | None:
    """The proxy of the address's scheme. httpx's own reading of the environment fails on a SOCKS proxy in ALL_PROXY."""
    proxy = urllib.request.getproxies().get(address.scheme)
    if not proxy or urllib.request.proxy_bypass(address.host):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"
