"""Creates the tables of ceilometer's resource types in gnocchi's database. An emulated node would take minutes.

Gnocchi creates them only through its API, so this serves that API on a local port. The arguments are the options of
both programs.
"""

# Both are in the image only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import os
from threading import Thread
from wsgiref.simple_server import make_server

from ceilometer import gnocchi_client, service
from gnocchi.cli import api
from gnocchi.rest import app

os.environ |= {"OS_DEFAULT__COORDINATION_URL": "file:///tmp/gnocchi", "OS_STORAGE__FILE_BASEPATH": "/tmp/gnocchi"}
server = make_server("127.0.0.1", 0, app.load_app(api.prepare_service()))
Thread(target=server.serve_forever, daemon=True).start()
os.environ |= {
    "OS_SERVICE_CREDENTIALS__AUTH_TYPE": "gnocchi-basic",
    "OS_SERVICE_CREDENTIALS__USER": "admin",
    "OS_SERVICE_CREDENTIALS__ENDPOINT": f"http://127.0.0.1:{server.server_port}",
}
gnocchi_client.upgrade_resource_types(service.prepare_service())
