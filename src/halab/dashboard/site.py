"""The dashboard's WSGI application and its access rules.

Every address begins with a secret that only the printed one has: no other program or page on this host can read or do
anything. A page from elsewhere that a browser takes for one from here (DNS rebinding) is refused by the Host that it
names, and one that would begin a fault by its Origin.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from werkzeug.exceptions import BadRequest, Forbidden, HTTPException
from werkzeug.routing import Map, Rule
from werkzeug.wrappers import Request, Response

from halab.errors import HalabError

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIEnvironment

HOSTS = ("127.0.0.1", "localhost")
_FOLDER = Path(__file__).parent
_FILES = {"": "text/html", "style.css": "text/css", "page.js": "text/javascript"}
_ROUTES = Map(
    [
        Rule("/<secret>/", endpoint="file", defaults={"name": ""}, methods=["GET"]),
        Rule("/<secret>/<any('style.css', 'page.js'):name>", endpoint="file", methods=["GET"]),
        Rule("/<secret>/state", endpoint="state", methods=["GET"]),
        Rule("/<secret>/topology.svg", endpoint="drawing", methods=["GET"]),
        Rule("/<secret>/faults/<name>", endpoint="fault", methods=["POST"]),
    ]
)
#: The page loads nothing from elsewhere, stands in no frame, and tells its address to nobody.
_HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}


class Site:
    """`state`: the page's document; `drawing`: the topology as SVG; `inject(fault, description)` starts a fault
    that does what was confirmed, and raises HalabError if it would not."""

    def __init__(
        self,
        secret: str,
        state: Callable[[], Mapping[str, Any]],
        drawing: Callable[[], str],
        inject: Callable[[str, str], None],
    ) -> None:
        self._secret, self._state, self._drawing, self._inject = secret, state, drawing, inject

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        request = Request(environ)
        request.trusted_hosts = list(HOSTS)
        response: Any
        try:
            response = self._answer(request)
        except HTTPException as error:
            response = error.get_response(environ)
        response.headers.update(_HEADERS)
        return response(environ, start_response)  # type: ignore[no-any-return]

    def _answer(self, request: Request) -> Response:
        """Raises HTTPException for what is refused."""
        own = f"http://{request.host}"  # raises for a host that is not this one
        endpoint, values = _ROUTES.bind_to_environ(request.environ).match()
        if not secrets.compare_digest(values["secret"].encode(), self._secret.encode()):
            raise Forbidden("This is not the address that ./halab dashboard printed.")
        if endpoint == "file":
            name = values["name"]
            return Response((_FOLDER / (name or "page.html")).read_bytes(), mimetype=_FILES[name])
        if endpoint == "state":
            return Response(json.dumps(self._state()), mimetype="application/json")
        if endpoint == "drawing":
            return Response(self._drawing(), mimetype="image/svg+xml")
        if request.headers.get("Origin") != own:
            raise Forbidden("A fault can be started from the dashboard's own page only.")
        request.max_content_length = 10_000
        confirmed = request.get_json()
        if not isinstance(confirmed, dict) or not isinstance(confirmed.get("description"), str):
            raise BadRequest("The description that was confirmed is missing.")
        try:
            self._inject(values["name"], confirmed["description"])
        except HalabError as error:
            return Response(str(error), 409, mimetype="text/plain")
        return Response(status=204)
