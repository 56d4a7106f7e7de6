"""Runs on a node: a slow RPC server, and a client that casts the number in each request to it.

After the request `drain` the server hurries, and the reply lists all numbers once no more arrive.
"""

import logging
import random
import socketserver
import sys
import threading
import time

import oslo_messaging
from oslo_config import cfg

#: Seconds for a cast, and without an arrival until the queue counts as empty.
WORK, QUIET = 0.5, 20.0
arrived = []
hurry = threading.Event()


class Slow:
    def note(self, context, number):
        arrived.append(number)


def slowed(poll):
    """A busy service takes casts from its queue more slowly than they come."""

    def slow_poll(*arguments, **options):
        hurry.wait(WORK)
        return poll(*arguments, **options)

    return slow_poll


class Request(socketserver.StreamRequestHandler):
    def handle(self):
        line = self.rfile.readline().strip().decode()
        self.wfile.write(f"{self.drain() if line == 'drain' else self.cast(int(line))}\n".encode())

    def cast(self, number):
        try:
            self.server.client.cast({}, "note", number=number)
        except Exception as error:
            return f"{type(error).__name__}: {error}"
        return "confirmed"

    def drain(self):
        hurry.set()
        count = -1
        while count != len(arrived):
            count = len(arrived)
            time.sleep(QUIET)
        return " ".join(map(str, arrived))


class Listener(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


def main(config, topic, address, port):
    cfg.CONF(["--config-file", config])
    logging.basicConfig(format="%(message)s", level=logging.INFO)
    shuffle, random.shuffle = random.shuffle, lambda members: None
    transport = oslo_messaging.get_rpc_transport(cfg.CONF)
    server = oslo_messaging.get_rpc_server(transport, oslo_messaging.Target(topic=topic, server="one"), [Slow()])
    server.start()
    poller = server.listener._poll_style_listener
    poller.poll = slowed(poller.poll)
    client = oslo_messaging.get_rpc_client(transport, oslo_messaging.Target(topic=topic), retry=0)
    client.cast({}, "note", number=0)
    random.shuffle = shuffle
    listener = Listener((address, int(port)), Request)
    listener.client = client
    listener.serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
