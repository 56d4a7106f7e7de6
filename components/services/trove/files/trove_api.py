"""Trove's API for uwsgi, whose threads are real ones: without eventlet's sockets, which trove puts in their place."""

# Trove is on the guests only.
# mypy: disable-error-code="import-not-found"

import eventlet

eventlet.monkey_patch = eventlet.patcher.monkey_patch = lambda **_: None

from trove.cmd import app_wsgi  # noqa: E402

application = app_wsgi.application
