"""A reverse proxy as a WSGI application. It adds no login: every service asks for its own."""

from __future__ import annotations

import re
import socket
import ssl
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from select import select
from wsgiref.types import StartResponse, WSGIEnvironment

from werkzeug import Request, Response
from werkzeug.http import is_hop_by_hop_header

from halab.components.variant import Service
from halab.errors import HalabError
from halab.stack.portal.sites import Site, localized

_HOST = re.compile(r"([a-z0-9-]+)\.localhost(?::(\d{1,5}))?")
_BLOCK = 1 << 16
_WITH_LINKS = ("text/html", "application/json")
#: Content that users have stored passes unchanged: Swift's objects, also through Horizon, and barbican's payloads.
_STORED = {Service.SWIFT_PROXY.value: "", Service.HORIZON.value: "^/api/swift/", Service.BARBICAN.value: "/payload$"}


class Proxy:
    """`connect` opens a verified connection to a site, or raises OSError or HalabError."""

    def __init__(self, sites: Sequence[Site], connect: Callable[[Site], ssl.SSLSocket]) -> None:
        self._sites, self._connect = {site.name: site for site in sites}, connect

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        return self._answer(Request(environ))(environ, start_response)

    def _answer(self, request: Request) -> Response:
        # This also turns away a foreign page that has pointed its own name at 127.0.0.1.
        asked = _HOST.fullmatch(request.headers.get("Host", ""))
        if not asked or asked[1] not in self._sites:
            return Response(f"Use one of these names: {', '.join(f'{n}.localhost' for n in self._sites)}\n", 404)
        # The browser's port may differ from the one that the proxy listens on.
        site, port = self._sites[asked[1]], int(asked[2] or 80)
        upstream, headers = HTTPConnection(site.authority, blocksize=_BLOCK), _headers(request, site)
        try:
            upstream.sock = self._connect(site)
            body = request.stream if request.content_length or "Transfer-Encoding" in request.headers else None
            upstream.request(request.method, request.environ["RAW_URI"], body, headers)
            if "Upgrade" in headers:
                _relay(request.environ["werkzeug.socket"], upstream.sock)
                response = Response()
            else:
                response = self._response(request, upstream.getresponse(), site, port)
        except (OSError, HTTPException, HalabError) as error:
            response = Response(f"{site.name} at {site.address}:{site.port}: {error}; see ./halab status\n", 502)
        response.call_on_close(upstream.close)
        return response

    def _response(self, request: Request, answer: HTTPResponse, site: Site, port: int) -> Response:
        def local(text: bytes) -> bytes:
            return localized(text, self._sites.values(), port)

        headers = [
            (name, local(value.encode("latin-1")).decode("latin-1") if name.lower() == "location" else value)
            for name, value in answer.getheaders()
            if not is_hop_by_hop_header(name) and name.lower() not in ("date", "server")
        ]
        response = Response(_blocks(answer), answer.status, headers)
        stored = site.name in _STORED and re.search(_STORED[site.name], request.path)
        if response.mimetype in _WITH_LINKS and request.method != "HEAD" and not stored:
            response.set_data(local(answer.read()))
        return response


def _blocks(answer: HTTPResponse) -> Iterator[bytes]:
    with answer:
        yield from iter(lambda: answer.read1(_BLOCK), b"")


def _headers(request: Request, site: Site) -> Mapping[str, str]:
    """The request's headers as if the browser had used the cloud's own name."""
    headers = {name: value for name, value in request.headers if not is_hop_by_hop_header(name)}
    own = f"http://{request.headers['Host']}"
    # Any other origin stays as it is, so that the services still refuse forged requests.
    for name in ("Origin", "Referer"):
        if f"{headers.get(name)}/".startswith(f"{own}/"):
            headers[name] = f"https://{site.authority}{headers[name].removeprefix(own)}"
    if request.headers.get("Upgrade", "").lower() == "websocket":
        headers |= {"Upgrade": "websocket", "Connection": "Upgrade"}
    return headers | {"Host": site.authority, "Accept-Encoding": "identity"}


def _relay(browser: socket.socket, service: ssl.SSLSocket) -> None:
    """Copy both ways until one side closes. A block holds a whole TLS record, so none waits unseen by select."""
    other = {browser: service, service: browser}
    with suppress(OSError):
        while data := (ready := select(list(other), [], [])[0][0]).recv(_BLOCK):
            other[ready].sendall(data)
    with suppress(OSError):
        browser.shutdown(socket.SHUT_RDWR)
