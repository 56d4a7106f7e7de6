"""The plugin's clouds. Each has a record, and a lock while a process uses it; no other cloud is ever touched."""

from __future__ import annotations

import json
import re
import shutil
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from halab import children, debug, project
from halab.access.masking import Mask
from halab.api import inputs
from halab.api.cloud import Cloud
from halab.backend.hypervisor.paths import state_folder
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.storage.lock import Lock, held
from halab.errors import HalabError, NoRoomError, RefusedError
from halab.fault import result
from halab.host.files import write_json
from halab.host.waiting import Wait
from halab.pytest_plugin.marker import Wanted, digest, leases_folder
from halab.stack.workspace import Workspace
from halab.status.document import document
from halab.status.model import Report


@dataclass(frozen=True, slots=True)
class _Record:
    """A cloud that is neither `kept` nor locked was left by a killed process. A `dirty` one needs a restore."""

    name: str
    project: str
    state: str
    kept: bool = False
    dirty: bool = False

    @property
    def exists(self) -> bool:
        return Path(self.state, "stacks", self.name).exists()

    @property
    def workspace(self) -> Workspace:
        return Workspace.deployed(Path(self.project), self.name, Path(self.state))


class Lease:
    """The right to use one cloud. Raises LockedError while another process has it."""

    cloud: Cloud

    def __init__(self, file: Path, record: _Record, key: str = "", *, keep: bool = False) -> None:
        self._file, self.keep, self.key = file, keep, key
        self._lock = Lock(file.with_suffix(".lock"), lambda line: None)
        self._lock.acquire()
        self.record = _read(file) or record

    @property
    def usable(self) -> bool:
        return self.record.exists and not self.record.dirty

    def start(self, asked: Wanted) -> None:
        """A dirty cloud is taken down first; `up` then restores its golden snapshot, or else builds it again."""
        try:
            if not (self.record.kept and self.usable):
                self._down()
            self.record = replace(self.record, kept=False, dirty=True)
            write_json(self._file, asdict(self.record))
            options: dict[str, Any] = {**asked.options, "name": self.record.name, "keep": self.keep}
            self.cloud = Cloud.up(asked.stack, progress=lambda line: print(line.text), **options)
            if asked.reset:
                self.cloud.reset()
            self.record = replace(self.record, dirty=False)
        except BaseException:
            self.release()
            raise

    def reset(self) -> bool:
        """Returns whether the cloud is at its baseline. One that is not has to be replaced."""
        try:
            self.cloud.reset()
        except HalabError as error:
            print(f"{str(error).splitlines()[0]}; the cloud is replaced")
            self.record = replace(self.record, dirty=True)
        return self.usable

    @contextmanager
    def used(self, restore: bool | None) -> Iterator[None]:
        """The block is one test. Unless it says whether to `restore`, a fault or an unhealthy cloud decides that."""
        faults_before, self._earlier = self._faults(), self._histories()
        yield
        if restore is None:
            restore = self._faults() > faults_before or not self._healthy()
        self.record = replace(self.record, dirty=restore)

    def release(self) -> None:
        try:
            if hasattr(self, "cloud"):
                self.cloud.close()
            if self.keep and self.record.exists:
                write_json(self._file, asdict(replace(self.record, kept=True)))
            else:
                self._down()
                self._file.unlink(missing_ok=True)
        finally:
            self._lock.release()

    def save_evidence(self, folder: Path) -> str:
        """Save the status, the logs and the running test's histories. Returns the text for its report."""
        try:
            with inputs.translated():
                shutil.rmtree(folder, ignore_errors=True)
                folder.mkdir(parents=True)
                workspace = self.record.workspace
                mask = Mask.of_stack(workspace)
                for history in self._histories() - self._earlier:
                    (folder / history.name).write_bytes(mask(history.read_bytes()))
                try:
                    report = self.cloud.status()
                    status, findings = document(report), _findings(report)
                except HalabError as error:
                    status, findings = {"error": str(error)}, [f"its health is unknown: {error}"]
                (folder / "status.json").write_bytes(mask(json.dumps(status, indent=1).encode()))
                self.cloud.logs(folder)
        except HalabError as error:
            return f"the logs of {self.record.name} in {folder} are incomplete: {error}"
        lines = [f"the status, logs and histories of {self.record.name} are in {folder}", *findings]
        return mask("\n".join(lines).encode()).decode()

    def export(self, file: Path, passphrase: str) -> str:
        """Export the cloud as it is. Returns the text for the test's report."""
        name = f"failed-{time.strftime('%Y%m%d-%H%M%S')}"
        try:
            self.cloud.snapshot(name, as_it_is=True)
            try:
                self.cloud.export_snapshot(name, file, passphrase)
            finally:
                self.cloud.delete_snapshot(name)
        except HalabError as error:
            return f"{self.record.name} was not exported: {error}"
        return f"to start a copy of it on any host: halab snapshot import {file} --stack failed"

    def _faults(self) -> int:
        return self.cloud.injections + self.cloud.disruptions

    def _healthy(self) -> bool:
        try:
            return self.cloud.status().healthy
        except HalabError:
            debug.handled()
            return False

    def _histories(self) -> set[Path]:
        return set(result.folder(Path(self.record.state), self.record.name).glob("*.history.jsonl"))

    def _down(self) -> None:
        if self.record.exists:
            with inputs.translated():
                Cloud(self.record.workspace).down()


def _findings(report: Report) -> list[str]:
    """What the output of a CI job should say itself, since the job may not keep the folder of logs."""
    uptimes = ", ".join(f"{node.name} {node.up} s" for node in report.nodes if node.up is not None)
    lines = [f"it is {report.health}", *report.troubles, *report.history]
    return [*lines, f"its nodes have been up for: {uptimes}"] if uptimes else lines


@inputs.translated()
def acquire(asked: Wanted, root: Path, *, keep: bool) -> Lease:
    """Bring the cloud up. If the host has no room for it beside the clouds of other tests, wait for those."""
    if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        children.terminable()
    while True:
        _remove_abandoned()
        others, lease = _in_use(), _free(asked, root, keep)
        try:
            lease.start(asked)
            return lease
        except NoRoomError:
            others |= _in_use()
            if not others:
                raise
        print(f"no room for {asked.stack}: waiting until another test's cloud is down")
        wait = Wait("another test's cloud to go down", interval=0.5)
        while others <= _in_use():
            wait.again()


def _free(asked: Wanted, root: Path, keep: bool) -> Lease:
    """Names repeat from run to run, so that golden snapshots are found again. A kept cloud comes first."""
    stem = f"pytest-{re.sub('[^a-z0-9]', '', asked.stack)[:11]}-{digest(str(root), asked.key)}"
    names = [asked.options["name"]] if "name" in asked.options else [f"{stem}-{n}" for n in range(1, 100)]
    folder, state = inputs.folders(names[0], asked.options.get("project"), asked.options.get("state"))
    stacks = (file for base in (folder, project.ROOT) for file in (base / "stacks").rglob("Pulumi.*.yaml"))
    if asked.stack not in (known := sorted({file.name.split(".")[1] for file in stacks})):
        raise RefusedError(f"stack: {asked.stack!r}: there are {', '.join(known)}")
    files = {leases_folder(root) / f"{digest(str(state), name)}.json": name for name in names}
    for file in sorted(files, key=lambda file: not file.exists()):
        record = _Record(files[file], str(folder), str(state))
        with debug.ignoring(LockedError):
            if not record.exists or file.exists():
                return Lease(file, record, asked.key, keep=keep)
    raise RefusedError(f"marker: name: {names[0]!r}: that cloud is up, and another process or user owns it")


def _read(file: Path) -> _Record | None:
    with debug.ignoring(OSError, ValueError, TypeError):
        return _Record(**json.loads(file.read_text()))
    return None


def _records(pattern: str = "*") -> dict[Path, _Record]:
    files = sorted(leases_folder(Path()).parent.glob(f"{pattern}/*.json"))
    return {file: record for file in files if (record := _read(file))}


def _in_use() -> set[Path]:
    return {file for file, record in _records().items() if record.exists and held(file.with_suffix(".lock"))}


def _remove_abandoned(pattern: str = "*") -> list[str]:
    """Take down the clouds of killed processes. Returns a line for each."""
    lines = []
    for file, record in _records(pattern).items():
        try:
            if not (record.kept and record.exists):
                lease = Lease(file, record)
                lease.keep, existed = lease.record.kept, record.exists
                lease.release()
                if existed and not lease.keep:
                    lines.append(f"{record.name} was left by a killed process and is now down")
        except LockedError:
            debug.handled()
            continue
        except HalabError as error:
            lines.append(f"{error}; to remove it: {_command('down', record)}")
    return lines


def summary(root: Path) -> Iterator[str]:
    """Clean up, and describe the clouds of these tests that are still up."""
    yield from _remove_abandoned(leases_folder(root).name)
    for record in _records(leases_folder(root).name).values():
        if record.kept:
            yield f"{record.name} is kept, and {'restored' if record.dirty else 'reused'} by the next run"
            yield from (f"  log in:    {_command('ssh', record)}", f"  remove it: {_command('down', record)}")


def _command(verb: str, record: _Record) -> str:
    state = "" if Path(record.state) == state_folder() else f"HALAB_STATE={record.state} "
    return f"{state}{'halab' if project.INSTALLED else './halab'} {verb} --stack {record.name}"
