"""The dashboard for a WSGI server, loaded whole: Django leaves its pages, half of the work, to the first question.

It makes one page after another. Horizon keeps the actions of a page's tables where all threads find them
(horizon/tables/base.py, base_actions): two who see one page at once would get each other's, or an error.
"""

# Horizon is in the image only.
# mypy: disable-error-code="import-not-found,import-untyped"

import os
from collections.abc import Iterable
from threading import Lock
from typing import Any

from django.core.wsgi import get_wsgi_application
from django.urls import get_resolver

os.environ["DJANGO_SETTINGS_MODULE"] = "openstack_dashboard.settings"
_pages, _turn = get_wsgi_application(), Lock()
assert get_resolver().url_patterns


def application(environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
    with _turn:
        answer: Iterable[bytes] = _pages(environ, start_response)
        return answer
