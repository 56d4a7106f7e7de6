"""Runs Python programs for the Pulumi CLI: what it takes for its language host.

`python -m tests.engine.cli.language ENGINE_ADDRESS`. The program runs in this process, by the SDK's own server for
programs that a process has already, and leaves what it needs of the environment to the interpreter that runs it.
"""

from __future__ import annotations

import json
import os
import runpy
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import grpc  # type: ignore[import-untyped]
from google.protobuf import empty_pb2  # type: ignore[import-untyped]
from pulumi.automation._server import LanguageServer
from pulumi.runtime.proto import language_pb2, language_pb2_grpc, plugin_pb2

from halab.embedded.serving import serve, server
from tests.engine.cli import packs

PACKAGES = ("pulumi_libvirt", "pulumi_command")


class Said(grpc.RpcError):  # type: ignore[misc]
    """The program's exit code 32, by which it tells its language host that the user knows why it ends.

    The SDK's server, for which no program exits, is silent on one thing only: a monitor that has gone away.
    """

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE


class Host(LanguageServer):
    """Serves one command of the CLI."""

    def __init__(self, engine: str) -> None:
        super().__init__(lambda: None)
        self._engine = engine

    def GetRequiredPackages(self, request: Any, context: Any) -> Any:
        found = []
        for package in PACKAGES:
            spec = find_spec(package)
            assert spec is not None
            assert spec.origin is not None
            wanted = json.loads(Path(spec.origin).with_name("pulumi-plugin.json").read_text())
            found.append(plugin_pb2.PackageDependency(name=wanted["name"], version=wanted["version"], kind="resource"))
        return language_pb2.GetRequiredPackagesResponse(packages=found)

    def Run(self, request: Any, context: Any) -> Any:
        where = Path(request.info.program_directory or os.getcwd(), request.info.entry_point or ".")
        os.chdir(where if where.is_dir() else where.parent)

        said: list[Said] = []

        def program() -> None:
            try:
                runpy.run_path(str(where), run_name="__main__")
            except SystemExit as end:
                if end.code != 32:
                    raise
                said.append(Said())
                raise said[0] from None

        self.program = program
        # the SDK's server looks for the engine here
        request.args[:] = [self._engine]
        response = super().Run(request, context)  # type: ignore[no-untyped-call]
        return language_pb2.RunResponse(bail=True) if said else response

    def RunPlugin(self, request: Any, context: Any) -> Any:
        return packs.run(request, context)

    def Cancel(self, request: Any, context: Any) -> Any:
        return empty_pb2.Empty()


if __name__ == "__main__":
    host = server(calls=4)
    language_pb2_grpc.add_LanguageRuntimeServicer_to_server(Host(sys.argv[-1]), host)
    serve(host)
