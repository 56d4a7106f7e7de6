"""`python -m tests.lab.hosts.beside_grpc URI` opens libvirt as a program under Pulumi does: while gRPC is active."""

import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

from halab.backend.libvirt import opened


def connect(uri: str) -> None:
    with opened(uri) as host:
        host.connection().listAllDomains()


if __name__ == "__main__":
    server = grpc.server(ThreadPoolExecutor(1))
    channel = grpc.insecure_channel(f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
    server.start()
    grpc.channel_ready_future(channel).result(60)
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(connect, sys.argv[1:] * 8))
    channel.close()
    server.stop(None).wait()
