"""Runs on a node, because only the nodes have oslo.messaging: an RPC server, and a client that calls it on request.

A request is a TCP connection with one line, `NUMBER TIMEOUT`. The reply is the server's answer, or the error.
"""

# mypy: ignore-errors

import logging
import os
import random
import socketserver
import sys

import oslo_messaging
from oslo_config import cfg

#: Seconds without a request after which halab must be gone.
IDLE = 120


class Echo:
    def echo(self, context, number):
        return number


class Call(socketserver.StreamRequestHandler):
    def handle(self):
        number, timeout = self.rfile.readline().split()
        try:
            answer = self.server.client.prepare(timeout=float(timeout)).call({}, "echo", number=int(number))
        except Exception as error:
            answer = f"{type(error).__name__}: {error}"
        self.wfile.write(f"{answer}\n".encode())


class Listener(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size, timeout = 128, IDLE

    def handle_timeout(self):
        os._exit(0)


def main(config, topic, address, port):
    cfg.CONF(["--config-file", config])
    # The explanation of an outage needs the line that reports a reconnection.
    logging.basicConfig(format="%(message)s")
    logging.getLogger("oslo.messaging._drivers.impl_rabbit").setLevel(logging.INFO)
    # oslo.messaging shuffles the members for each connection. The first connections are to be with the first member.
    shuffle, random.shuffle = random.shuffle, lambda members: None
    transport = oslo_messaging.get_rpc_transport(cfg.CONF)
    server = oslo_messaging.get_rpc_server(
        transport, oslo_messaging.Target(topic=topic, server="one"), [Echo()], "threading"
    )
    server.start()
    client = oslo_messaging.get_rpc_client(transport, oslo_messaging.Target(topic=topic))
    client.call({}, "echo", number=0)
    random.shuffle = shuffle
    listener = Listener((address, int(port)), Call)
    listener.client = client
    while True:
        listener.handle_request()


if __name__ == "__main__":
    main(*sys.argv[1:])
