"""Octavia's API with its driver agent as one application for uwsgi: the agent alone is five processes.

OVN's driver tells the agent through sockets what has become of a load balancer, and does not load without them.
"""

# Octavia is on the guests only.
# mypy: disable-error-code="import-not-found"

import os
from socketserver import ThreadingUnixStreamServer
from threading import Event, Thread

from octavia.api import app
from octavia.api.drivers.driver_agent import driver_listener
from ovn_octavia_provider.agent import OvnProviderAgent


def work() -> None:
    """Without an end; else systemd is to start all anew."""
    try:
        OvnProviderAgent(Event())
    finally:
        os._exit(1)


for name, handler in (
    ("status", driver_listener.StatusRequestHandler),
    ("stats", driver_listener.StatsRequestHandler),
    ("get", driver_listener.GetRequestHandler),
):
    server = ThreadingUnixStreamServer(f"/run/octavia/{name}.sock", handler)
    Thread(target=server.serve_forever, daemon=True).start()
application = app.setup_app(argv=["octavia-api"])
Thread(target=work, daemon=True).start()
