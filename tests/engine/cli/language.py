"""Runs Python programs for the Pulumi CLI: what it takes for its language host.

`python -m tests.engine.cli.language ENGINE_ADDRESS`. Like the official host, it runs a program in the `virtualenv` of
its Pulumi.yaml: it creates one that is missing or empty, takes any other as it is, and needs pip there. If that is the
environment of this process, the program runs here, by the SDK's own server. Otherwise a second host is started there.
"""

from __future__ import annotations

import atexit
import gc
import json
import os
import runpy
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import grpc  # type: ignore[import-untyped]
from google.protobuf import empty_pb2  # type: ignore[import-untyped]
from google.protobuf.json_format import MessageToDict  # type: ignore[import-untyped]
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


def run(*command: str | Path) -> None:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(done.stderr.strip())


def prepare(folder: Path, program_folder: Path) -> Path:
    """The Python of a `virtualenv`. Raises RuntimeError for one that the official host cannot use."""
    python = folder / "bin/python"
    if not folder.exists() or (folder.is_dir() and not any(folder.iterdir())):
        run(sys._base_executable, "-m", "venv", folder)
        if (requirements := program_folder / "requirements.txt").exists():
            run(python, "-m", "pip", "install", "--requirement", requirements)
    if not python.is_file():
        raise RuntimeError(f"{folder} is no virtual environment")
    run(python, "-m", "pip", "--version")
    return python


class Host(LanguageServer):
    """Serves one command of the CLI."""

    def __init__(self, engine: str) -> None:
        super().__init__(lambda: None)
        self._engine = engine
        self._second: Any = None

    def _elsewhere(self, program: Any) -> Any:
        """The host in the program's environment, or None if that is this one."""
        option = MessageToDict(program.options).get("virtualenv")
        if not option:
            return None
        folder = Path(program.root_directory, option)
        if folder.resolve() == Path(sys.prefix).resolve():
            return None
        if self._second is None:
            python = prepare(folder, Path(program.program_directory))
            # It ends with the thread that starts it, and the server's threads last as long as this process.
            command = ["setpriv", "--pdeathsig", "KILL", python, "-m", __spec__.name, self._engine]
            port = subprocess.Popen(command, stdout=subprocess.PIPE).stdout.readline()
            if not port:
                raise RuntimeError(f"{folder} lacks the Pulumi SDK")
            self._second = language_pb2_grpc.LanguageRuntimeStub(grpc.insecure_channel(f"127.0.0.1:{int(port)}"))
        return self._second

    def GetRequiredPackages(self, request: Any, context: Any) -> Any:
        if other := self._elsewhere(request.info):
            return other.GetRequiredPackages(request)
        found = []
        for package in PACKAGES:
            spec = find_spec(package)
            assert spec is not None
            assert spec.origin is not None
            wanted = json.loads(Path(spec.origin).with_name("pulumi-plugin.json").read_text())
            found.append(plugin_pb2.PackageDependency(name=wanted["name"], version=wanted["version"], kind="resource"))
        return language_pb2.GetRequiredPackagesResponse(packages=found)

    def Run(self, request: Any, context: Any) -> Any:
        if other := self._elsewhere(request.info):
            return other.Run(request)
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
    # As in the embedded engine's launcher: a program's resources all live to its end.
    gc.set_threshold(100_000, 20, 20)
    atexit.register(gc.freeze)
    host = server(calls=4)
    language_pb2_grpc.add_LanguageRuntimeServicer_to_server(Host(sys.argv[-1]), host)
    serve(host)
