"""Gnocchi's API, and what its metricd does, as one application for uwsgi: metricd alone is four processes."""

# Gnocchi is on the guests only.
# mypy: disable-error-code="import-not-found,untyped-decorator"

import os
from threading import Thread

from gnocchi import incoming, utils
from gnocchi.cli import api, metricd
from gnocchi.rest import app

#: Into how many parts new measures are sorted: the nodes share them out.
PARTS = 8

conf = api.prepare_service()


@utils.retry_on_exception_and_log("Redis does not take the number of parts")
def sort() -> None:
    """Once for all nodes: one that finds a number keeps it."""
    incoming.get_driver(conf).upgrade(PARTS)


def work(service: metricd.MetricProcessBase) -> None:
    """Without an end; else systemd is to start all anew."""
    try:
        service.run()
    finally:
        os._exit(1)


sort()
application = app.load_app(conf)
for service in (metricd.MetricProcessor(0, conf), metricd.MetricJanitor(0, conf)):
    Thread(target=work, args=(service,), daemon=True).start()
