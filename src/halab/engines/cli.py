"""Runs the program with the Pulumi CLI, and follows its progress in the CLI's event log."""

from __future__ import annotations

import itertools
import json
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Literal

import yaml

from halab import children, project
from halab.embedded.engine.events import (
    Diagnostic,
    Event,
    Failure,
    ResourceFinished,
    ResourceLog,
    ResourceStarted,
    Severity,
    Summary,
)
from halab.embedded.engine.state import STACK_TYPE
from halab.embedded.engine.storage.lock import locked
from halab.engines import config, former
from halab.engines.embedded import Embedded
from halab.engines.interface import NEWS, PARALLEL, OnEvent
from halab.errors import RefusedError
from halab.host import pulumi_cli
from halab.host.files import write_json, write_text
from halab.labels import name_of, type_of
from halab.stack.workspace import Workspace

_FAILED = "resOpFailedEvent"
_SEVERITIES: Mapping[str, Severity] = {"debug": "debug", "warning": "warning", "error": "error"}
#: Not passed on to the CLI: settings that would make its state unreadable for halab, and an SSH agent that may be dead.
_UNWANTED = re.compile(r"PULUMI_(DIY_BACKEND|SELF_MANAGED_STATE)_(GZIP|ZSTD|LEGACY_LAYOUT)|SSH_AUTH_SOCK")


def _targets(target: Sequence[str], replace: Sequence[str]) -> list[str]:
    words = []
    for name in target:
        words += ["--target", _pattern(name)]
    for name in replace:
        words += ["--replace", _pattern(name)]
    return words


def _pattern(name: str) -> str:
    return name if name.startswith("urn:") else f"**::{name}"


def _base_environment() -> dict[str, str]:
    return {
        **{name: value for name, value in children.environment().items() if not _UNWANTED.fullmatch(name)},
        **children.modules(),
        "PULUMI_SKIP_UPDATE_CHECK": "true",
        "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION": "true",
        "PULUMI_ERROR_OUTPUT_STRING": "true",
    }


class PulumiCli:
    """The Pulumi CLI as a `Runner`. It keeps the state in the same place as the embedded engine."""

    name: Literal["cli", "embedded"] = "cli"

    def __init__(self, workspace: Workspace, environment: Mapping[str, str], parallel: int = PARALLEL) -> None:
        if (name := project.name_of(workspace.project)) != project.NAME:
            rule = "--engine cli needs a project named halab; use --engine embedded, or pulumi up"
            raise RefusedError(f"Pulumi.yaml: name: {name!r}: {rule}")
        self._workspace = workspace
        self._parallel = parallel
        state = workspace.engine_state
        state.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._env = {
            **_base_environment(),
            **environment,
            "PULUMI_BACKEND_URL": f"file://{state}",
            "PULUMI_CONFIG_PASSPHRASE": workspace.passphrase(),
            "PULUMI_PYTHON_CMD": sys.executable,
            "PULUMI_DEBUG_COMMANDS": "true",
        }

    def preview(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        self._select()
        return self._run(on_event, ["preview", "--diff", *_targets(target, replace)])

    def up(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        self._select()
        # With --continue-on-error Pulumi waits for ever once the delete of what is to be replaced has failed.
        return self._run(on_event, ["up", "--yes", "--skip-preview", *_targets(target, replace)])

    def refresh(self, on_event: OnEvent) -> Summary:
        self._select()
        return self._run(on_event, ["refresh", "--yes", "--skip-preview"])

    def destroy(self, on_event: OnEvent) -> Summary:
        self._select(self._workspace.description)
        return self._run(on_event, ["destroy", "--yes", "--skip-preview", "--continue-on-error"])

    def cancel(self) -> None:
        """Does nothing, because the CLI gets Ctrl-C from the terminal, and SIGTERM from `children`."""

    @property
    def _config(self) -> Path:
        """A copy of the stack file with the salt that the CLI needs, so that the user's file stays unchanged."""
        return self._workspace.paths.root / f"Pulumi.{self._workspace.stack}.yaml"

    def _select(self, made_from: Path | None = None) -> None:
        """Create the stack in the backend, and write its configuration. Raises LockedError during another command.

        `made_from`, if it exists, replaces the stack file, which need not be valid for a destroy. An empty state is
        written directly, because `pulumi stack init` would add the salt to the user's stack file.
        """
        file = self._workspace.checkpoint
        if not file.exists():
            Embedded(self._workspace, "", {}).clear()
        # This also clears the lock of a CLI that was killed.
        with locked(file, lambda line: None):
            checkpoint = json.loads(file.read_text())
            state = checkpoint["checkpoint"]["latest"]
            if former.migrate(state.get("resources") or []):
                write_json(file, checkpoint)
        described = made_from if made_from and made_from.exists() else self._workspace.file
        document = config.needed(described)
        document["encryptionsalt"] = state["secrets_providers"]["state"]["salt"]
        write_text(self._config, yaml.safe_dump(document, sort_keys=False))

    def _run(self, on_event: OnEvent, arguments: list[str]) -> Summary:
        """Run the command. `on_event` gets its events as they happen; its output goes to a log."""
        log = self._workspace.paths.root / "pulumi.events"
        log.unlink(missing_ok=True)
        log.touch(mode=0o600)
        settings = ["--parallel", str(self._parallel), "--config-file", str(self._config), "--event-log", str(log)]
        command = [str(pulumi_cli.cli()), *arguments, *settings, "--stack", self._workspace.stack, "--non-interactive"]
        output = self._workspace.new_log("pulumi")
        try:
            with output.open("w") as out:
                process = children.start(
                    command,
                    cwd=self._workspace.project,
                    env=self._env,
                    stdin=subprocess.DEVNULL,
                    stdout=out,
                    stderr=out,
                    text=True,
                )
                with children.attended(process):
                    followed, raw = itertools.tee(_follow(log, process))
                    for event in events(followed):
                        on_event(event)
        finally:
            # It holds the providers' debug output.
            log.unlink()
        return summary(raw, f"pulumi {arguments[0]}", process.returncode, output)


def _follow(log: Path, writer: subprocess.Popen[str]) -> Iterator[Mapping[str, Any]]:
    """The events that a running command appends to its log, stamped with the current time, until it ends."""
    with log.open() as lines:
        rest = ""
        while True:
            ended = writer.poll() is not None
            *complete_lines, rest = (rest + lines.read()).split("\n")
            for line in complete_lines:
                yield {**json.loads(line), "timestamp": time.time()}
            if ended:
                return
            time.sleep(0.1)


def events(raw: Iterable[Mapping[str, Any]]) -> Iterator[Event]:
    """Translate the CLI's events (apitype.EngineEvent) into those of the embedded engine."""
    start_times: dict[str, float] = {}
    errors: dict[str, str] = {}
    for event in raw:
        at = float(event.get("timestamp") or 0)
        if body := event.get("resourcePreEvent"):
            meta = body["metadata"]
            # A "replace" only announces the next two operations.
            if meta["op"] != "replace":
                start_times[meta["urn"]] = at
                yield ResourceStarted(meta["op"], meta["urn"], meta["type"], meta["urn"].rpartition("::")[2], at)
        elif (body := event.get("resOutputsEvent")) or (body := event.get(_FAILED)):
            meta = body["metadata"]
            if meta["op"] != "replace":
                error = errors.get(meta["urn"], "failed") if _FAILED in event else ""
                yield ResourceFinished(meta["op"], meta["urn"], not error, error, at - start_times.pop(meta["urn"], at))
        elif (body := event.get("diagnosticEvent")) and not body.get("ephemeral"):
            urn, text = body.get("urn") or "", (body.get("message") or "").strip()
            if body.get("severity") == "error":
                errors[urn] = text
            severity = _SEVERITIES.get(body.get("severity") or "", "info")
            if urn:
                yield ResourceLog(urn, severity, text)
            elif severity != "info" or text.startswith(NEWS):
                yield Diagnostic(severity, text)


def summary(raw: Iterable[Mapping[str, Any]], command: str, code: int, log: Path) -> Summary:
    """Sum up the CLI's events as the embedded engine would. `command` has ended with `code`, and written `log`."""
    counts: dict[str, int] = {}
    steps: list[tuple[Any, str, Mapping[str, Any]]] = []
    failures: list[Failure] = []
    seconds = 0.0
    for item in raw:
        if body := item.get("resourcePreEvent"):
            steps.append((body["metadata"]["op"], body["metadata"]["urn"], {}))
        elif body := item.get("summaryEvent"):
            counts = dict(body.get("resourceChanges") or {})
            seconds = float(body.get("durationSeconds") or 0)
        elif (body := item.get("diagnosticEvent")) and body.get("severity") == "error":
            failures.append(Failure(body.get("urn") or "", (body.get("message") or "").strip()))
    # The stack's own error only repeats that a resource failed.
    failures = [item for item in failures if name_of(item.urn) and type_of(item.urn) != STACK_TYPE] or failures
    if code and not failures:
        failures.append(Failure("", f"{command} ended with exit code {code}; its output: {log}"))
    return Summary(counts, tuple(steps), tuple(failures) if code else (), seconds)
