"""The handle to one cloud. Its methods import what they need, so that a command loads only its own part of halab."""

from __future__ import annotations

import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypedDict, Unpack
from uuid import uuid4

from halab import debug
from halab.api import inputs
from halab.api.inputs import Folder, translated
from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.variant import Service, stack_file
from halab.errors import HalabError, RefusedError
from halab.host.files import write_text
from halab.screen.progress import Callback, Progress, Reporter
from halab.stack.connection import Connection
from halab.stack.record import CREATOR
from halab.stack.workspace import DERIVED, Workspace
from halab.up.options import UpOptions

if TYPE_CHECKING:
    from pymysql import Connection as MySql
    from pymysql.cursors import Cursor

    from halab.api.clients import OpenStack
    from halab.baseline.shelf import BaselineEntry
    from halab.recover.command import Recovery
    from halab.reset import ResetResult
    from halab.snapshot.command import SnapshotResult
    from halab.snapshot.store import Snapshot
    from halab.snapshot.transfer.export import ExportResult
    from halab.status import Report as Status
    from halab.up.down import DownResult
    from halab.up.report import UpResult
    from halab.up.stop import StopResult
    from halab.verify import Report as Verification

OnProgress = Callable[[Progress], object] | None


class UpArguments(TypedDict, total=False):
    """The options of `halab up`, with the same defaults."""

    engine: Literal["auto", "cli", "embedded"]
    until: tuple[str, ...]
    verify: bool
    fence_proof: bool
    doctor: bool
    install: bool
    refresh: bool
    repair: bool
    verbose: bool
    parallel: int
    overcommit: bool
    at_once: bool
    golden: bool
    fresh: bool


class Cloud(AbstractContextManager["Cloud"]):
    """A cloud on this host. Every method blocks, works from any thread, and raises only HalabError.

    At the end of a `with` block, a cloud that this handle created is taken down; any other keeps running.
    """

    def __init__(self, workspace: Workspace, reporter: Reporter | None = None) -> None:
        """Use `Cloud.up` or `Cloud.attach`."""
        self._workspace, self._reporter = workspace, reporter or Callback(None)
        self._opened: Connection | None = None
        self._opening, self._token = threading.RLock(), ""
        #: How many faults scenarios have injected through this handle.
        self.injections = 0
        #: How often a node was powered off, paused or cut off through this handle.
        self.disruptions = 0
        #: For a fork or an import: the restore that created it.
        self.source: SnapshotResult | None = None

    @classmethod
    @translated()
    def up(
        cls,
        stack: str = "collapsed",
        *,
        name: str | None = None,
        set: Mapping[str, object] | None = None,
        project: Folder = None,
        state: Folder = None,
        keep: bool = False,
        progress: OnProgress = None,
        **options: Unpack[UpArguments],
    ) -> Cloud:
        """Bring an architecture, an example or a stack of the project up, and verify it.

        With `name`, `stack` is only the template. `set` overrides keys of its file, as in {"timers.token": 3000}.
        Unless `keep`, a new cloud is taken down if its start fails, and at the end of a `with` block.
        `progress` gets the lines of this and of later operations, from any thread, and must not use the cloud.
        """
        from halab.up import up

        name = stack if name is None else name
        workspace = inputs.workspace(stack, name, set or {}, *inputs.folders(name, project, state))
        cloud = cls(workspace, Callback(progress))
        with cloud._starting(keep):
            up.run(workspace, UpOptions(**options), cloud._reporter, cloud._claim).require()
        return cloud

    @classmethod
    @translated()
    def attach(cls, stack: str, *, project: Folder = None, state: Folder = None, progress: OnProgress = None) -> Cloud:
        """Open a cloud that is up. `project` and `state` default to $HALAB_PROJECT and $HALAB_STATE."""
        folder, root = inputs.folders(stack, project, state)
        cloud = cls(Workspace.deployed(folder, stack, root), Callback(progress))
        cloud._connect()
        return cloud

    @classmethod
    @translated()
    def import_snapshot(
        cls,
        file: str | os.PathLike[str],
        passphrase: str,
        *,
        name: str | None = None,
        project: Folder = None,
        state: Folder = None,
        restore: bool = True,
        keep: bool = False,
        overcommit: bool = False,
        install: bool = True,
        progress: OnProgress | Reporter = None,
    ) -> Cloud:
        """Import a file of `export_snapshot` as a snapshot of the stack `name`, by default the exported stack's name,
        and restore it. The other arguments are those of `up`."""
        from halab.snapshot import command
        from halab.snapshot.transfer import importing

        began, reporter = time.monotonic(), progress if isinstance(progress, Reporter) else Callback(progress)
        offer = importing.read(Path(file), passphrase)
        name = offer.manifest.stack if name is None else name
        workspace, snapshot = importing.plan(offer, name, *inputs.folders(name, project, state))
        offer.archive.verify()
        if restore:
            importing.require_host(offer, workspace, reporter, overcommit=overcommit, install=install)
        importing.run(offer, workspace, snapshot, reporter)
        cloud, parts = cls(workspace, reporter), {"file unpacked": time.monotonic() - began}

        def claim() -> None:
            importing.require_unused(workspace)
            cloud._claim()

        if restore:
            with cloud._starting(keep):
                parts |= command.restore(workspace, snapshot, reporter, overcommit=overcommit, first=claim).parts
        found, seconds = offer.manifest, time.monotonic() - began
        cloud.source = command.SnapshotResult(name, snapshot, len(found.guests), found.size, seconds, parts)
        return cloud

    @translated()
    def update(self, **options: Unpack[UpArguments]) -> UpResult:
        """Run `up` again: start what is off, and apply changes of the stack file. Raises UpError if that fails."""
        from halab.up import up

        return up.run(self._desired(), UpOptions(**options), self._reporter, self._claim).require()

    @translated()
    def down(self, *, verbose: bool = False, forget: Sequence[str] = ()) -> DownResult:
        """Remove the cloud; its snapshots stay. Raises DownError if anything else is left.

        `forget`: lab hosts that will not return.
        """
        from halab.up import down

        self.close()
        if (result := down.take_down(self._deployed(), self._reporter, verbose=verbose, forget=forget)).left:
            raise down.DownError(result)
        return result

    @translated()
    def stop(self) -> StopResult:
        """Power the nodes off and keep their data. `update` starts them again."""
        from halab.up import stop

        self.close()
        return stop.run(self._deployed(), self._reporter)

    def close(self) -> None:
        """Close the connections. The cloud keeps running, and the next call opens them again."""
        with self._opening:
            opened, self._opened = self._opened, None
        if opened:
            opened.close()

    @translated()
    def __exit__(self, *error: object) -> None:
        self.close()
        if self._owned:
            self.down()

    def __repr__(self) -> str:
        return f"<halab.Cloud {self.name}>"

    @property
    def name(self) -> str:
        return self._workspace.stack

    @property
    def connection(self) -> Connection:
        """For halab's own packages; it is not part of the stable API."""
        return self._connect()

    @property
    def workspace(self) -> Workspace:
        """For halab's own packages, like `connection`, but also while the cloud is down."""
        return self._deployed()

    @property
    def reporter(self) -> Reporter:
        """For halab's own packages: where this handle's progress goes."""
        return self._reporter

    def follow_file(self) -> None:
        """For halab's own packages, after they have edited the file of a stack that came from Python."""
        if self._workspace.text.startswith(DERIVED):
            self._workspace = Workspace.load(self._workspace.project, self.name, self._workspace.state)

    @property
    def topology(self) -> Topology:
        """The cloud's nodes, networks, VIPs and clusters."""
        return self._connect().topology

    @property
    def nodes(self) -> tuple[Node, ...]:
        return tuple(
            Node(
                node.name,
                str(node.role),
                str(node.ip),
                tuple(map(str, node.services)),
                self._use,
                self._disrupted,
                tuple(unit for service in node.services for unit in service.units),
            )
            for node in self.topology.nodes
        )

    def node(self, name: str) -> Node:
        nodes = {node.name: node for node in self.nodes}
        if name not in nodes:
            raise RefusedError(f"node: {name!r}: {self.name} has {', '.join(nodes)}")
        return nodes[name]

    def network(self) -> AbstractContextManager[None]:
        """Within the block, the calling thread and the threads and programs that it starts reach the cloud."""
        return self._use().inside()

    @translated()
    def status(self, *, gently: bool = False) -> Status:
        """Check the cloud's health, as `halab status` does.

        `gently` spares measured clients: it asks node after node, and leaves out a user's logins, the catalog, messages
        between RabbitMQ's members, and the errors and drift of failed members.
        """
        from halab.status import waiting

        return (connection := self._connect()).wait(waiting.look(connection, gently=gently))

    @translated()
    def wait_healthy(self, timeout: float = 600.0) -> None:
        """Raises HalabError after `timeout` seconds, or earlier if only an operator can repair the cloud."""
        from halab.status.command import until_healthy

        (connection := self._connect()).wait(until_healthy(connection.workspace, timeout))

    @translated()
    def verify(
        self, only: str | Sequence[str] = (), *, tempest: bool | str = False, tempest_suite: str = ""
    ) -> Verification:
        """Run the checks of the subjects `only`, or all.

        `tempest`: also its tests, or those matching a regex, of `tempest_suite`: smoke (the default), interop or all.
        """
        from halab.verify import command

        checks, tests = command.select([only] if isinstance(only, str) else only, tempest, tempest_suite)
        return command.run(self._connect(), self._reporter, checks, tests)

    @translated()
    def logs(self, folder: str | os.PathLike[str]) -> tuple[Path, ...]:
        """Write the logs of the nodes, the hypervisor and halab's runs into a folder, with secrets masked."""
        from halab.access import logs

        files = logs.collect(self._deployed(), self._reporter).files
        for name, content in files.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_bytes(content)
        return tuple(Path(folder, name) for name in files)

    @translated()
    def snapshot(self, name: str, *, as_it_is: bool = False) -> SnapshotResult:
        """Save the cloud, which keeps running. An unhealthy cloud is refused unless `as_it_is`."""
        from halab.snapshot import command

        return command.save(self._deployed(), name, self._reporter, as_it_is=as_it_is)

    @translated()
    def snapshots(self) -> tuple[Snapshot, ...]:
        from halab.snapshot import store

        return store.of_stack(self._workspace.state, self.name, self._workspace.topology.stack.cloud)

    @translated()
    def delete_snapshot(self, name: str) -> int:
        """Returns the bytes of disk that were freed."""
        from halab.snapshot import command, store

        return store.remove(command.find(self._desired(), name))

    @translated()
    def export_snapshot(self, name: str, file: str | os.PathLike[str], passphrase: str) -> ExportResult:
        """Write a snapshot, its images and its stack file into a new encrypted file."""
        from halab.snapshot import command
        from halab.snapshot.transfer import export

        workspace = self._desired() if name == "golden" else self._workspace
        return export.run(workspace, command.find(workspace, name), Path(file), passphrase, self._reporter)

    @translated()
    def restore(self, name: str = "golden", *, overcommit: bool = False) -> SnapshotResult:
        """Replace the cloud by a snapshot, also after `down`. "golden" is the unused cloud of the stack file; if
        there is no such snapshot yet, that cloud is built and saved."""
        from halab.snapshot import command, store

        workspace = self._desired()
        try:
            snapshot = command.find(workspace, name)
        except store.NoGoldenError:
            debug.handled()
            from halab.up import rebuild

            self.close()
            return rebuild.run(workspace, self._reporter, overcommit=overcommit, first=self._claim)
        return command.restore(workspace, snapshot, self._reporter, overcommit=overcommit, first=self._claim)

    @translated()
    def reset(self, baseline: str = "default") -> ResetResult:
        """Put the tenants' data back to a baseline, by default the new cloud's, while the control plane runs.

        If that cannot be done, a snapshot with that baseline is restored. Without one it raises RefusedError.
        """
        from halab import reset

        return reset.run(self._deployed(), baseline, self._reporter, self._restore_as_deployed)

    @translated()
    def mark(self, baseline: str = "default") -> None:
        """Keep the tenants' present data as a baseline for `reset`, in place of one with that name."""
        from halab import reset

        reset.mark(self._deployed(), baseline)

    @translated()
    def baselines(self) -> tuple[BaselineEntry, ...]:
        from halab import reset

        return reset.baselines(self._deployed())

    @translated()
    def delete_baseline(self, baseline: str) -> None:
        from halab import reset

        reset.forget(self._deployed(), baseline)

    @translated()
    def fork(
        self, name: str, snapshot: str = "golden", *, keep: bool = False, overcommit: bool = False, file: bool = False
    ) -> Cloud:
        """Restore a snapshot as a second cloud. `keep` is that of `up`; `file` writes a stack file into the project."""
        from halab.snapshot import fork

        workspace, source = fork.plan(self._desired(), name, snapshot, file=file)
        cloud = Cloud(workspace, self._reporter)
        with cloud._starting(keep):
            cloud.source = fork.run(workspace, source, self._reporter, overcommit=overcommit, began=cloud._claim)
        return cloud

    @translated()
    def replace(
        self,
        node: Node | str,
        *,
        engine: Literal["auto", "cli", "embedded"] = "auto",
        verify: bool = True,
        discard_data: bool = False,
        confirm: Callable[[], bool] | None = None,
    ) -> UpResult:
        """Rebuild a node with an empty disk, unless that would lose a quorum or data. `confirm` follows the preview."""
        from halab.up import replace

        options, ask = UpOptions(engine=engine, verify=verify), confirm or (lambda: True)
        return replace.run(self._desired(), str(node), options, self._reporter, discard_data, ask).require()

    @translated()
    def recover(self, *, trust: Node | str | None = None, dry_run: bool = False, confirm_off: str = "") -> Recovery:
        """Restart the database and the queue after all members stopped. `trust`: whose data wins if they disagree.

        With `confirm_off`, tell the clusters instead that this lab host is off.
        """
        from halab.recover import command

        if confirm_off:
            host = command.check_host(self._deployed(), confirm_off, str(trust or ""))
            return command.confirm_off(self._connect(), self._reporter, host, dry_run=dry_run)
        command.check(self._deployed(), str(trust or ""))
        return command.run(self._connect(), self._reporter, trust=str(trust or ""), dry_run=dry_run)

    @translated()
    def openstack(self, *, timeout: float = 60.0) -> OpenStack:
        """An openstacksdk connection as admin, for any thread. It ignores the host's proxies and OS_* variables."""
        from halab.api import clients

        return clients.openstack(self._use, timeout)

    def mysql(
        self, node: Node | str | None = None, *, database: str | None = None, timeout: float = 60.0
    ) -> MySql[Cursor]:
        """A PyMySQL connection with all privileges and autocommit: through the VIP, or to the member on `node`."""
        from halab.api import clients

        if node and Service.GALERA not in self.node(str(node)).services:
            raise RefusedError(f"node: {str(node)!r}: it runs no database")
        with self._querying(node):
            return clients.mysql(self._use(), str(node) if node else None, database, timeout)

    def sql(
        self, statement: str, node: Node | str | None = None, *, args: Sequence[object] = (), timeout: float = 60.0
    ) -> list[tuple[Any, ...]]:
        """The rows of one statement, run on a new connection. `args` fill its %s placeholders."""
        with self._querying(node), self.mysql(node, timeout=timeout) as database, database.cursor() as cursor:
            cursor.execute(statement, tuple(args) or None)
            return list(cursor.fetchall())

    @contextmanager
    def _querying(self, node: Node | str | None) -> Iterator[None]:
        from pymysql import MySQLError

        try:
            yield
        except (MySQLError, OSError) as error:
            raise HalabError(f"the database {f'on {node}' if node else 'VIP'} of {self.name}: {error}") from error

    @translated()
    def _connect(self) -> Connection:
        with self._opening:
            if self._opened and self._opened.obsolete:
                self.close()
            self._opened = self._opened or Connection(self._deployed())
            self._opened.refresh()
            return self._opened

    def _use(self) -> Connection:
        """The connection, for something that may change the cloud."""
        (connection := self._connect()).workspace.mark_touched()
        return connection

    def _restore_as_deployed(self, snapshot: Snapshot) -> None:
        """The running cloud has been admitted, and an edit of the stack file that is not applied yet stays so."""
        from halab.snapshot import command

        command.restore(self._deployed(), snapshot, self._reporter, overcommit=True)

    def _disrupted(self) -> None:
        self.disruptions += 1

    def _deployed(self) -> Workspace:
        return self._workspace.as_deployed() if self._workspace.description.exists() else self._workspace

    def _desired(self) -> Workspace:
        """The stack as its file describes it now; as it is deployed if the file is gone."""
        workspace = self._workspace
        if workspace.text.startswith(DERIVED):
            return workspace
        if not stack_file(workspace.project, self.name).exists():
            return self._deployed()
        return Workspace.load(workspace.project, self.name, workspace.state)

    def _claim(self) -> None:
        """Called under the stack's lock, where it is certain whether this handle is creating the cloud."""
        if self._token and self._workspace.record() is None and not self._workspace.made:
            write_text(self._workspace.paths.root / CREATOR, self._token)

    @property
    def _owned(self) -> bool:
        file = self._workspace.paths.root / CREATOR
        return os.path.exists(file) and file.read_text() == self._token

    @contextmanager
    def _starting(self, keep: bool) -> Iterator[None]:
        self._token, folder = "" if keep else uuid4().hex, self._workspace.logs.with_name(f"{self.name}.failed")
        try:
            yield
        except BaseException as error:
            if self._owned and isinstance(error, HalabError):
                shutil.rmtree(folder, ignore_errors=True)
                with debug.ignoring(HalabError):
                    self.logs(folder)
                    error.add_note(f"the logs are in {folder}; with keep=True the cloud would have stayed")
            try:
                self.__exit__()
            except HalabError as failure:
                error.add_note(f"{failure}; run ./halab down --stack {self.name}")
            raise
