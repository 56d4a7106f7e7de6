"""Serves a provider of halab's to the Pulumi CLI, by Pulumi's plugin protocol."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NoReturn

import grpc  # type: ignore[import-untyped]
from google.protobuf import any_pb2, empty_pb2, struct_pb2  # type: ignore[import-untyped]
from google.rpc import status_pb2  # type: ignore[import-untyped]
from pulumi.runtime.proto import engine_pb2, engine_pb2_grpc, plugin_pb2, provider_pb2, provider_pb2_grpc

from halab.embedded.engine import state, values
from halab.embedded.serving import serve, server
from halab.provider import Call, Props, Provider, ProviderError

_KINDS = provider_pb2.PropertyDiff.Kind
_SEVERITIES = {"debug": engine_pb2.DEBUG, "info": engine_pb2.INFO, "warning": engine_pb2.WARNING}


def _props(message: struct_pb2.Struct, *, secrets: bool = False) -> Props:
    found: Props = values.for_provider(values.decode(message), secrets=secrets)
    return found


def _answer(returned: Props, inputs: struct_pb2.Struct) -> struct_pb2.Struct:
    """What the provider returned, as secret as the inputs of the same names."""
    return values.encode(values.restore(returned, values.decode(inputs)))


def _told(method: Callable[[Any, Any, Any], Any]) -> Callable[[Any, Any, Any], Any]:
    """Turns a provider's error into the one that Pulumi shows, or keeps the resource with it where it exists."""

    def call(self: Any, request: Any, context: Any) -> Any:
        try:
            return method(self, request, context)
        except ProviderError as error:
            _refuse(context, error)

    return call


def _refuse(context: Any, error: ProviderError) -> NoReturn:
    if error.created is not None:
        there = provider_pb2.ErrorResourceInitFailed(
            id=error.created.id, properties=values.encode(error.created.outputs), reasons=[str(error)]
        )
        detail = any_pb2.Any()
        detail.Pack(there)
        status = status_pb2.Status(code=grpc.StatusCode.UNKNOWN.value[0], message=str(error), details=[detail])
        context.set_trailing_metadata((("grpc-status-details-bin", status.SerializeToString()),))
    context.abort(grpc.StatusCode.UNKNOWN, str(error))
    raise AssertionError("abort returned")


class Plugin(provider_pb2_grpc.ResourceProviderServicer):
    """One provider."""

    def __init__(self, provider: Provider, version: str, engine: str) -> None:
        self._provider, self._version = provider, version
        self._cancelled = threading.Event()
        self._engine = engine_pb2_grpc.EngineStub(grpc.insecure_channel(engine, [("grpc.enable_http_proxy", 0)]))
        # A provider may log from another network namespace, where the engine cannot be reached. This thread stays here.
        self._logger = ThreadPoolExecutor(1)
        self._logger.submit(int).result()

    def _call(self, request: Any) -> Call:
        def log(severity: str, line: str) -> None:
            level = _SEVERITIES.get(severity, engine_pb2.ERROR)
            entry = engine_pb2.LogRequest(severity=level, message=line, urn=request.urn, ephemeral=severity == "info")
            self._logger.submit(self._engine.Log, entry).result()

        return Call(request.urn, request.timeout or None, log, self._cancelled)

    def GetPluginInfo(self, request: Any, context: Any) -> Any:
        return plugin_pb2.PluginInfo(version=self._version)

    def GetSchema(self, request: Any, context: Any) -> Any:
        return provider_pb2.GetSchemaResponse(schema="{}")

    @_told
    def CheckConfig(self, request: Any, context: Any) -> Any:
        return provider_pb2.CheckResponse(inputs=values.encode(self._provider.check_config(_props(request.news))))

    def DiffConfig(self, request: Any, context: Any) -> Any:
        return provider_pb2.DiffResponse()

    @_told
    def Configure(self, request: Any, context: Any) -> Any:
        config = _props(request.args)
        if not values.has_unknown(config):
            self._provider.configure({key: one for key, one in config.items() if key != "version"})
        return provider_pb2.ConfigureResponse(supportsPreview=True, acceptSecrets=True)

    @_told
    def Check(self, request: Any, context: Any) -> Any:
        old = _props(request.olds) if request.olds.fields else None
        checked = self._provider.check(
            state.urn_type(request.urn), state.urn_name(request.urn), old, _props(request.news)
        )
        return provider_pb2.CheckResponse(inputs=_answer(checked, request.news))

    @_told
    def Diff(self, request: Any, context: Any) -> Any:
        old, outputs, new = (_props(one, secrets=True) for one in (request.old_inputs, request.olds, request.news))
        found = self._provider.diff(state.urn_type(request.urn), request.id, old, outputs, new)
        detailed = {
            path: provider_pb2.PropertyDiff(kind=_KINDS.Value(kind.upper().replace("-", "_")))
            for path, kind in found.detailed.items()
        }
        return provider_pb2.DiffResponse(
            changes=provider_pb2.DiffResponse.DIFF_SOME if found.changes else provider_pb2.DiffResponse.DIFF_NONE,
            replaces=[path for path, kind in found.detailed.items() if kind.endswith("-replace")],
            deleteBeforeReplace=found.delete_before_replace,
            detailedDiff=detailed,
            hasDetailedDiff=True,
        )

    @_told
    def Create(self, request: Any, context: Any) -> Any:
        call, inputs = self._call(request), _props(request.properties)
        found = self._provider.create(state.urn_type(request.urn), call, inputs, preview=request.preview)
        return provider_pb2.CreateResponse(id=found.id, properties=_answer(found.outputs, request.properties))

    @_told
    def Read(self, request: Any, context: Any) -> Any:
        inputs, outputs = _props(request.inputs), _props(request.properties)
        found = self._provider.read(state.urn_type(request.urn), self._call(request), request.id, inputs, outputs)
        if found is None:
            return provider_pb2.ReadResponse()
        return provider_pb2.ReadResponse(
            id=request.id, properties=_answer(found, request.inputs), inputs=request.inputs
        )

    @_told
    def Update(self, request: Any, context: Any) -> Any:
        old, outputs, new = (_props(one) for one in (request.old_inputs, request.olds, request.news))
        call = self._call(request)
        found = self._provider.update(
            state.urn_type(request.urn), call, request.id, old, outputs, new, preview=request.preview
        )
        return provider_pb2.UpdateResponse(properties=_answer(found, request.news))

    @_told
    def Delete(self, request: Any, context: Any) -> Any:
        inputs, outputs = _props(request.old_inputs), _props(request.properties)
        self._provider.delete(state.urn_type(request.urn), self._call(request), request.id, inputs, outputs)
        return empty_pb2.Empty()

    def Cancel(self, request: Any, context: Any) -> Any:
        self._cancelled.set()
        return empty_pb2.Empty()


def run(provider: Provider, version: str, engine: str) -> None:
    """Returns when the CLI at the address `engine` needs the provider no more."""
    plugin = server(calls=1024)
    provider_pb2_grpc.add_ResourceProviderServicer_to_server(Plugin(provider, version, engine), plugin)
    try:
        serve(plugin)
    finally:
        provider.close()
