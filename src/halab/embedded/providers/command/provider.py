"""The `command` package: Check, Diff, and running the commands of a resource's life."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from pathlib import Path

from halab.embedded.engine import paths
from halab.embedded.providers import schema
from halab.embedded.providers.command import local
from halab.embedded.providers.command.endpoint import Endpoint, Patience
from halab.embedded.providers.command.output import Capture
from halab.embedded.providers.command.ssh import Ssh
from halab.embedded.providers.schema import Field
from halab.provider import UNKNOWN, Call, Created, Diff, DiffKind, Props, ProviderError, Secret

LOCAL, REMOTE = "command:local:Command", "command:remote:Command"

_CONNECTION = {
    "host": Field(str, required=True),
    "port": Field(int, default=22),
    "user": Field(str, default="root"),
    "privateKey": Field(str),
    "hostKey": Field(str),
    "dialErrorLimit": Field(int, default=10),
    "perDialTimeout": Field(int, default=15),
}
_COMMAND = {
    "create": Field(str),
    "update": Field(str),
    "delete": Field(str),
    "triggers": Field(list),
    "stdin": Field(str),
    "logging": Field(str),
    "addPreviousOutputInEnv": Field(bool),
}
FIELDS: Mapping[str, schema.Fields] = {
    LOCAL: _COMMAND | {"dir": Field(str), "environment": Field(dict)},
    REMOTE: _COMMAND | {"connection": Field(dict, required=True, fields=_CONNECTION)},
}
LOGGING = ("stdout", "stderr", "stdoutAndStderr", "none")


class CommandProvider:
    """local.Command and remote.Command, with pulumi-command's inputs, outputs and life cycle.

    Unlike the plugin: SSH connections are shared and closed when idle, a timeout or a cancellation ends a running
    command, one whose update failed runs again, output is kept to its last 64 KiB, and an error message never quotes
    the command.
    """

    package = "command"
    version = "1.2.1"

    def __init__(self, folder: Path | None = None, environment: Mapping[str, str] | None = None) -> None:
        """`folder`: where local commands run, and what their `dir` is relative to; this process's own if None."""
        self._ssh, self._folder, self._environment = Ssh(), folder or Path(), environment or {}

    def check_config(self, inputs: Props) -> Props:
        return inputs

    def configure(self, inputs: Props) -> None:
        return None

    def check(self, type_: str, name: str, old: Props | None, new: Props) -> Props:
        checked = schema.stated(schema.check(type_, _fields(type_), new))
        if checked.get("logging", "none") not in (*LOGGING, UNKNOWN):
            raise ProviderError(f"{type_}: logging {checked['logging']} is not one of {', '.join(LOGGING)}")
        if isinstance(checked.get("connection"), dict):
            checked["connection"] = _secret_connection(checked["connection"])
        return checked

    def diff(self, type_: str, id_: str, old_inputs: Props, old_outputs: Props, new_inputs: Props) -> Diff:
        changes = {paths.render(path): kind for path, kind in paths.compare(old_inputs, new_inputs)}
        if "triggers" in changes:  # as a whole: given, dropped or unknown; single elements are the program's to judge
            changes["triggers"] = DiffKind(f"{changes['triggers']}-replace")
        return Diff(changes)

    def create(self, type_: str, call: Call, inputs: Props, *, preview: bool) -> Created:
        if preview:
            return Created("", inputs | {"stdout": UNKNOWN, "stderr": UNKNOWN})
        outputs = self._ran(type_, call, inputs.get("create"), inputs, {"stdout": "", "stderr": ""})
        return Created(_name(call) + secrets.token_hex(4), inputs | outputs)

    def read(self, type_: str, call: Call, id_: str, inputs: Props, outputs: Props) -> Props | None:
        return outputs

    def update(
        self, type_: str, call: Call, id_: str, old_inputs: Props, old_outputs: Props, inputs: Props, *, preview: bool
    ) -> Props:
        previous = {stream: old_outputs.get(stream, "") for stream in ("stdout", "stderr")}
        if preview:
            return inputs | previous
        try:
            return inputs | self._ran(type_, call, inputs.get("update", inputs.get("create")), inputs, previous)
        except ProviderError as error:
            # A part of it may be done: the next run does it again, whatever it is asked for.
            raise ProviderError(str(error), Created(id_, inputs | previous)) from error

    def delete(self, type_: str, call: Call, id_: str, inputs: Props, outputs: Props) -> None:
        if "delete" in inputs:
            previous = {stream: outputs.get(stream, "") for stream in ("stdout", "stderr")}
            self._ran(type_, call, inputs["delete"], inputs, previous)

    def take_back(self, type_: str, call: Call, inputs: Props) -> None:
        """Nothing: what a command that was cut off has done is for its next run to find."""

    def close(self) -> None:
        self._ssh.close()

    def _ran(self, type_: str, call: Call, command: str | None, inputs: Props, previous: Props) -> Props:
        """The outputs after the command; the previous ones when there is no command. A failure is a ProviderError."""
        if command is None:
            return previous
        told = {}
        if inputs.get("addPreviousOutputInEnv", True):
            told = {f"PULUMI_COMMAND_{name.upper()}": text for name, text in previous.items() if text}
        capture = Capture(inputs.get("logging", "stdoutAndStderr"), lambda line: call.log("info", line))
        stdin, where = inputs.get("stdin", ""), ""
        if type_ == LOCAL:
            directory = str(self._folder / inputs.get("dir", ""))
            environment = {**self._environment, **inputs.get("environment", {}), **told}
            status = local.run(call, command, directory, capture=capture, stdin=stdin, environment=environment)
        else:
            endpoint, patience = _endpoint(inputs["connection"]), _patience(inputs["connection"])
            status = self._ssh.run(call, endpoint, patience, command, capture=capture, stdin=stdin, environment=told)
            where = f"{endpoint}: "
        ended = capture.ended(status)
        if status != 0:
            raise ProviderError(where + ended.failure())
        return {"stdout": ended.stdout, "stderr": ended.stderr}


def _secret_connection(connection: Props) -> Secret:
    """The connection as the plugin's Check returns it: secret as a whole, and its secrets in it once more.

    Without the inner marks, the plugin would take a state of this engine for one with changed connections.
    """
    return Secret(
        {key: Secret(value) if key == "privateKey" and value != UNKNOWN else value for key, value in connection.items()}
    )


def _endpoint(connection: Props) -> Endpoint:
    return Endpoint(
        host=connection["host"],
        port=connection.get("port", 22),
        user=connection.get("user", "root"),
        private_key=connection.get("privateKey"),
        host_key=connection.get("hostKey"),
    )


def _patience(connection: Props) -> Patience:
    return Patience(errors=connection.get("dialErrorLimit", 10), dial=connection.get("perDialTimeout", 15))


def _fields(type_: str) -> schema.Fields:
    if type_ not in FIELDS:
        raise ProviderError(f"the embedded engine does not implement {type_}: use --engine cli")
    return FIELDS[type_]


def _name(call: Call) -> str:
    return call.urn.rsplit("::", 1)[-1]
