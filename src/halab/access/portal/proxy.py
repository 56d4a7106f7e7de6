"""A reverse proxy as a WSGI application. It adds no login: every service asks for its own."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from select import select
from wsgiref.types import StartResponse, WSGIEnvironment

from werkzeug import Request, Response
from werkzeug.http import is_hop_by_hop_header

from halab.access.portal.sites import Site, localized
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError
from halab.transport import streaming

#: Sends a request to a site: with a method, a path, headers and a body. Raises OSError or HalabError.
Send = Callable[[Site, str, str, Mapping[str, str], Iterable[bytes] | None], streaming.Stream]

_LOCAL_HOST = re.compile(r"([a-z0-9-]+)\.localhost(?::(\d{1,5}))?")
_BLOCK = 1 << 16
_TYPES_WITH_LINKS = ("text/html", "application/json")
#: By site, a pattern for the paths of content that users have stored. Such content passes unchanged.
_STORED_CONTENT = {
    str(service): service.api.stored_content for service in Service if service.api and service.api.stored_content
}
_SWITCHING_PROTOCOLS = 101


class Proxy:
    def __init__(self, sites: Sequence[Site], send: Send) -> None:
        self._sites = {site.name: site for site in sites}
        self._send = send

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        return self._answer(Request(environ))(environ, start_response)

    def _answer(self, request: Request) -> Response:
        # This also turns away a foreign page that has pointed its own name at 127.0.0.1.
        host = _LOCAL_HOST.fullmatch(request.headers.get("Host", ""))
        if not host or host[1] not in self._sites:
            names = ", ".join(f"{name}.localhost" for name in self._sites)
            return Response(f"Use one of these names: {names}\n", 404)
        site = self._sites[host[1]]
        browsers_port = int(host[2] or 80)  # Through an SSH tunnel it differs from the one that the proxy listens on.
        has_body = request.content_length or "Transfer-Encoding" in request.headers
        body = iter(partial(request.stream.read, _BLOCK), b"") if has_body else None
        try:
            upstream = self._send(site, request.method, request.environ["RAW_URI"], _headers(request, site), body)
            if upstream.status_code == _SWITCHING_PROTOCOLS:
                _relay(request.environ["werkzeug.socket"], upstream)
                response = Response()
            else:
                response = self._translated(request, upstream, site, browsers_port)
        except (OSError, HalabError) as error:
            return Response(f"{site.name} at {site.address}:{site.port}: {error}; see ./halab status\n", 502)
        response.call_on_close(upstream.close)
        return response

    def _translated(self, request: Request, upstream: streaming.Stream, site: Site, port: int) -> Response:
        """The service's response, with its links to the cloud leading to the local port."""
        localize = partial(localized, known=self._sites.values(), port=port)
        headers = []
        for raw_name, raw_value in upstream.headers.raw:
            name = raw_name.decode("latin-1")
            if is_hop_by_hop_header(name) or name.lower() in ("date", "server"):
                continue
            value = localize(raw_value) if name.lower() == "location" else raw_value
            headers.append((name, value.decode("latin-1")))
        response = Response(streaming.blocks(upstream), upstream.status_code, headers)
        is_stored_content = site.name in _STORED_CONTENT and re.search(_STORED_CONTENT[site.name], request.path)
        if response.mimetype in _TYPES_WITH_LINKS and request.method != "HEAD" and not is_stored_content:
            response.set_data(localize(response.get_data()))
        return response


def _headers(request: Request, site: Site) -> Mapping[str, str]:
    """The request's headers as if the browser had used the cloud's own name."""
    headers = {name: value for name, value in request.headers if not is_hop_by_hop_header(name)}
    local_origin = f"http://{request.headers['Host']}"
    # Any other origin stays as it is, so that the services still refuse forged requests.
    for name in ("Origin", "Referer"):
        if f"{headers.get(name)}/".startswith(f"{local_origin}/"):
            headers[name] = f"https://{site.authority}{headers[name].removeprefix(local_origin)}"
    if request.headers.get("Upgrade", "").lower() == "websocket":
        headers |= {"Upgrade": "websocket", "Connection": "Upgrade"}
    return headers | {"Host": site.authority, "Accept-Encoding": "identity"}


def _relay(browser: socket.socket, upstream: streaming.Stream) -> None:
    """Pass the start of a WebSocket on to the browser, then copy both ways until one side closes."""
    stream = upstream.extensions["network_stream"]
    service: socket.socket = stream.get_extra_info("socket")
    head = [b"HTTP/1.1 101 Switching Protocols", *(name + b": " + value for name, value in upstream.headers.raw)]
    peer_of = {browser: service, service: browser}
    with ignoring(OSError):
        browser.sendall(b"\r\n".join(head) + b"\r\n\r\n" + streaming.read_ahead(upstream))
        service.settimeout(None)
        while True:
            readable, _, _ = select(list(peer_of), [], [])
            block = readable[0].recv(_BLOCK)  # It holds a whole TLS record, so none stays behind unseen by select.
            if not block:
                break
            peer_of[readable[0]].sendall(block)
    with ignoring(OSError):
        browser.shutdown(socket.SHUT_RDWR)
