"""The gRPC server of a Pulumi plugin, which lives as long as the CLI that started it."""

from __future__ import annotations

import gc
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc  # type: ignore[import-untyped]

from halab.debug import ignoring

_LIMITS = [(f"grpc.max_{way}_message_length", 400 << 20) for way in ("send", "receive")]


def server(calls: int) -> Any:
    """For so many calls at once."""
    return grpc.server(ThreadPoolExecutor(max_workers=calls), options=_LIMITS)


def serve(made: Any) -> None:
    """Returns when the CLI has interrupted it or is gone. The port is the one line on stdout that the CLI waits for."""
    port, parent = made.add_insecure_port("127.0.0.1:0"), os.getppid()
    # A shell's background job inherits an ignored SIGINT, and the CLI would wait five seconds for each plugin.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # What the imports have made stays, so Python need not search it for garbage, now or as it exits.
    gc.freeze()
    made.start()
    with ignoring(KeyboardInterrupt):
        print(port, flush=True)
        while os.getppid() == parent and made.wait_for_termination(timeout=1):
            pass
