"""Checks that a login to Horizon through its VIP is valid on every node, and works in a browser."""

from __future__ import annotations

import base64
import hashlib
import json
import re
import tempfile
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import urlencode

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from halab.components.services import horizon
from halab.components.services.horizon import SERVICE
from halab.verify.browser import PROGRAM, Browser, BrowserError
from halab.verify.client import get_token
from halab.verify.context import Context, Response, aside
from halab.verify.report import Finding, all_of

_TOKEN = re.compile(rb'name="csrfmiddlewaretoken" value="(\w+)"')
_SESSION = "sessionid"
#: Browsers may refuse a cookie whose name and value have more bytes than this (RFC 6265, 6.1).
_COOKIE_LIMIT = 4096


def _cookie(cookies: Mapping[str, str]) -> dict[str, str]:
    return {"Cookie": "; ".join(f"{name}={value}" for name, value in cookies.items())}


async def _log_in(context: Context, vip: str, name: str) -> Response:
    """Submit the login form and return the response. Raises ValueError if there is no form."""
    # The form hides keystone's 401, so keystone has to accept the password first.
    await get_token(context, None)
    form = await context.http("GET", vip, horizon.PORT, horizon.LOGIN, tls_name=name)
    token = _TOKEN.search(form.body)
    if token is None:
        raise ValueError(f"{horizon.LOGIN} answered {form.status}, without a login form")
    fields = {
        "csrfmiddlewaretoken": token[1].decode(),
        "region": "default",
        "username": context.account.user,
        "password": context.account.password,
    }
    headers = {
        "Host": name,
        "Referer": f"https://{name}{horizon.LOGIN}",
        "Content-Type": "application/x-www-form-urlencoded",
        **_cookie(form.cookies),
    }
    body = urlencode(fields).encode()
    return await context.http("POST", vip, horizon.PORT, horizon.LOGIN, body=body, headers=headers, tls_name=name)


async def login(context: Context) -> list[Finding]:
    """A login to Horizon through its VIP is valid on every node."""
    topology = context.topology
    nodes = topology.running(SERVICE)
    if not nodes:
        return []
    check = "horizon: a login through the VIP is valid on every node"
    vip = str(topology.vip(SERVICE).ip)
    name = topology.endpoint_host(SERVICE)
    home = horizon.home(topology)
    answer = await _log_in(context, vip, name)
    size = len(_SESSION) + len(answer.cookies.get(_SESSION, ""))
    if answer.status != 302 or size == len(_SESSION):
        return [Finding(check, False, f"the login form answered {answer.status} to {context.account.user}")]
    headers = {"Host": name, "X-Forwarded-Proto": "https", **_cookie(answer.cookies)}
    page = await context.http("GET", vip, horizon.PORT, home, headers=headers, tls_name=name)
    problems = [] if page.status == 200 else [f"{home} answered {page.status}"]
    for node in nodes:
        # The login form redirects a user who is logged in.
        form = await context.http("GET", str(node.ip), horizon.HORIZON.port, horizon.LOGIN, headers=headers)
        if form.status != 302:
            problems.append(f"{node.name} does not accept the session")
    if size > _COOKIE_LIMIT:
        problems.append(f"the session's cookie has {size} bytes, but browsers accept only {_COOKIE_LIMIT}")
    known = ", ".join(node.name for node in nodes)
    evidence = f"{context.account.user} sees {home}; {known} accept the session's cookie of {size} bytes"
    return [all_of(check, problems, evidence)]


def _key(context: Context) -> str:
    """The base64 SHA-256 of the endpoints' public key, with which Chromium is told to trust it."""
    pem = base64.b64decode(context.secrets.endpoint_pem([context.topology.domain], []))
    public = x509.load_pem_x509_certificate(pem).public_key()
    public_der = public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return base64.b64encode(hashlib.sha256(public_der).digest()).decode()


def _browse(context: Context, browser: Browser, name: str) -> str:
    """Log in with the browser, and return the title of the page that follows. Raises BrowserError."""
    browser.call("Page.navigate", url=f"https://{name}:{horizon.PORT}{horizon.LOGIN}")
    browser.until("document.querySelector('input[name=password]') !== null", context.timeout)
    for field, value in {"username": context.account.user, "password": context.account.password}.items():
        browser.run(f"document.querySelector('input[name={field}]').value = {json.dumps(value)}")
    browser.run("document.querySelector('input[name=password]').form.requestSubmit()")
    home = json.dumps(horizon.home(context.topology))
    browser.until(f"location.pathname === {home} && document.readyState === 'complete'", context.timeout)
    return str(browser.run("document.title"))


async def seen(context: Context) -> list[Finding]:
    """A browser logs in to Horizon and sees the first page. Runs only if this host has Chromium."""
    topology = context.topology
    if PROGRAM is None or not topology.running(SERVICE):
        return []
    check = "horizon: a browser logs in"
    await get_token(context, None)
    vip = topology.vip(SERVICE).ip
    name = topology.endpoint_host(SERVICE)
    options = (f"--host-resolver-rules=MAP {name} {vip}", f"--ignore-certificate-errors-spki-list={_key(context)}")
    try:
        # If the check is cancelled, this closes the browser and so ends the thread.
        with (
            tempfile.TemporaryDirectory(prefix="halab-browser-") as profile,
            Browser(Path(profile), *options) as browser,
        ):
            title = await aside(lambda: _browse(context, browser, name))
    except BrowserError as error:
        return [Finding(check, False, str(error))]
    return [Finding(check, True, f"{context.account.user} sees {title!r} in {Path(PROGRAM).name}")]


SUBJECT = "dashboard"
CHECKS = (login, seen)
