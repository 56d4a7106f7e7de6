"""Sends uv to the package index that this host's pip uses, and the same way."""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Mapping

from halab import children

#: The sections of `pip config list` that `pip install` heeds. A later one outranks those before it.
_SECTIONS = ("global", "install", ":env:")
#: uv's variable for each of pip's options. Both divide a list by blanks.
_VARIABLES = {
    "index-url": "UV_DEFAULT_INDEX",
    "extra-index-url": "UV_INDEX",
    "trusted-host": "UV_INSECURE_HOST",
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
}
_PROXY_VARIABLES = ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY")


def environment() -> dict[str, str]:
    """The variables for uv. They may hold a password, so they are no arguments."""
    listing = children.ask([sys.executable, "-m", "pip", "config", "list"]).stdout
    own = {"UV_SYSTEM_CERTS": "1", "UV_NO_CACHE": "1", "UV_PYTHON": sys.executable}
    return _translated(_options(listing), os.environ) | own


def _options(listing: str) -> dict[str, str]:
    """The options in force, from the output of `pip config list`."""
    configured = dict(line.split("=", 1) for line in listing.splitlines() if "=" in line)
    options = {}
    for section in _SECTIONS:
        for option in (*_VARIABLES, "proxy"):
            value = ast.literal_eval(configured.get(f"{section}.{option}", "''"))
            if value:
                options[option] = value.strip()
    return options


def _translated(options: Mapping[str, str], given: Mapping[str, str]) -> dict[str, str]:
    """A variable that the user has `given` to uv stays. pip's proxy outranks that of the environment, as in pip."""
    wanted = {name: options[option].replace("\n", " ") for option, name in _VARIABLES.items() if option in options}
    if "extra-index-url" in options:
        # pip looks for a version in all indexes. uv would stop at the first one that knows the project.
        wanted["UV_INDEX_STRATEGY"] = "unsafe-best-match"
    variables = {name: value for name, value in wanted.items() if name not in given}
    if proxy := options.get("proxy"):
        variables |= dict.fromkeys(_PROXY_VARIABLES, proxy)
    return variables
