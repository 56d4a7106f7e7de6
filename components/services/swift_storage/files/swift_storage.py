"""Swift's account, container and object servers as one process: three would cost a node three times the memory.

In: argv[1:] their configurations, named like `account-server.conf`.
"""

# Swift is in the image only.
# mypy: disable-error-code="import-not-found,import-untyped"

from __future__ import annotations

import sys
from pathlib import Path

import eventlet
from eventlet import wsgi
from swift.common import utils
from swift.common.http_protocol import SwiftHttpProtocol
from swift.common.wsgi import get_socket, init_request_processor


def serve(path: str) -> eventlet.greenthread.GreenThread:
    """What swift.common.wsgi.run_wsgi does for a server that has a process of its own."""
    app, conf, _, _ = init_request_processor(path, Path(path).stem)
    utils.FALLOCATE_RESERVE, utils.FALLOCATE_IS_PERCENT = utils.config_fallocate_value(conf["fallocate_reserve"])
    options = {"protocol": SwiftHttpProtocol, "socket_timeout": 60, "capitalize_response_headers": False}
    return eventlet.spawn(wsgi.server, get_socket(conf), app, utils.NullLogger(), **options)


def main() -> None:
    utils.monkey_patch()
    eventlet.hubs.use_hub(utils.get_hub())
    servers = [serve(path) for path in sys.argv[1:]]
    utils.systemd_notify()
    for server in servers:
        server.wait()


main()
