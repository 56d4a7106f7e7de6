"""The embedded engine's public face: one stack of one project, brought up, previewed, refreshed, destroyed."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

from halab import debug
from halab.embedded.engine import values
from halab.embedded.engine.config import Project, read_project, read_salt, read_stack, stack_file
from halab.embedded.engine.deployment import Deployment
from halab.embedded.engine.errors import StateError
from halab.embedded.engine.events import Diagnostic, Event, Summary
from halab.embedded.engine.monitor import Server
from halab.embedded.engine.planning.targets import Targets
from halab.embedded.engine.program import Program
from halab.embedded.engine.providers import Providers
from halab.embedded.engine.run import Caller
from halab.embedded.engine.storage import checkpoint
from halab.embedded.engine.storage.checkpoint import Loaded, Sealer, Store
from halab.embedded.engine.storage.cipher import Cipher
from halab.embedded.engine.storage.journal import Journal
from halab.embedded.engine.storage.lock import locked
from halab.embedded.engine.sweep import Destroy, Refresh
from halab.provider import Provider


class Engine:
    """One stack. State lives in `state_dir`/<project>/<stack>.json, its lock and backup beside it.

    `providers` maps package names to factories; `parallel` bounds provider operations at once; `on_event` is called
    from many threads, also at once; `python` runs the program with `env` added to the environment.

    Raises (from every method): ConfigError, PassphraseError, StateError, and for those that write LockedError.
    Failed resources do not raise: they are the summary's `failures`.
    """

    def __init__(
        self,
        project_dir: Path,
        stack: str,
        state_dir: Path,
        passphrase: str,
        providers: Mapping[str, Callable[[], Provider]],
        *,
        parallel: int = 64,
        on_event: Callable[[Event], None] = lambda _: None,
        python: str = sys.executable,
        env: Mapping[str, str] | None = None,
        config: Mapping[str, Any] | None = None,
        name: str = "",
    ) -> None:
        self._project: Project = read_project(project_dir.resolve(), config, name)
        self._stack = stack
        self._passphrase = passphrase
        self._factories = providers
        self._parallel = parallel
        self._on_event = on_event
        self._python = python
        self._env = dict(env or {})
        self.state_file = state_dir.resolve() / self._project.name / f"{stack}.json"
        self._draining = threading.Event()
        self._aborting = threading.Event()
        self._caller = Caller(on_event, parallel, self._draining, self._aborting)
        self._program: Program | None = None

    def preview(self, *, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        """What `up` would do. Takes no lock and changes nothing on disk."""
        with self._cancellable():
            return self._deploy(target, replace, continue_on_error=True, dry_run=True)

    def up(
        self,
        *,
        target: Sequence[str] = (),
        replace: Sequence[str] = (),
        continue_on_error: bool = True,
    ) -> Summary:
        """Runs the program and makes the world so. A failure stops what depends on it, or with
        continue_on_error=False everything; then nothing is deleted. What `replace` names is replaced even if nothing
        of it has changed (`pulumi up --replace`)."""
        with self._cancellable(), self._lock_held():
            return self._deploy(target, replace, continue_on_error=continue_on_error, dry_run=False)

    def refresh(self) -> Summary:
        """Reads every resource and takes over what is found."""
        return self._sweep(Refresh)

    def destroy(self) -> Summary:
        """Deletes every resource in reverse order, without running the program."""
        return self._sweep(Destroy)

    def _sweep(self, kind: type[Refresh | Destroy]) -> Summary:
        with self._cancellable(), self._lock_held():
            started = time.monotonic()
            loaded, sealer, store = self._load()
            providers = Providers(self._factories, loaded.resources)
            run = kind(Journal(loaded, store, sealer), providers, self._caller)
            try:
                run.run()
            finally:
                self._close(providers)
            return run.summary(started, {})

    def clear(self) -> None:
        """Replaces the state, also a damaged one, by one without resources. The old state becomes the backup."""
        with self._lock_held():
            try:
                _, sealer, _ = self._load()
            except StateError:
                debug.handled()
                sealer = Sealer(self._new_cipher())
            self._store().write(sealer, (), ())

    def cancel(self) -> None:
        """The first call lets running operations finish and starts no other; the second asks those to give up."""
        if self._draining.is_set():
            self._aborting.set()
            if self._program is not None:
                self._program.kill()
        self._draining.set()

    # Runs.

    @contextmanager
    def _cancellable(self) -> Iterator[None]:
        """A cancel holds for one run: the one under way, or the next."""
        try:
            yield
        finally:
            self._draining.clear()
            self._aborting.clear()

    def _lock_held(self) -> AbstractContextManager[None]:
        return locked(self.state_file, lambda text: self._on_event(Diagnostic("warning", text)))

    def _deploy(
        self, target: Sequence[str], replace: Sequence[str], *, continue_on_error: bool, dry_run: bool
    ) -> Summary:
        started = time.monotonic()
        # The program spends its first moments importing the SDK: meanwhile the state is read and the key derived.
        program = Program(self._project, self._python, self._env, lambda line: self._on_event(Diagnostic("info", line)))
        self._program = program
        try:
            loaded, sealer, store = self._load()
            config = read_stack(self._project, self._stack)
            providers = Providers(self._factories, loaded.resources)
            journal = Journal(loaded, None if dry_run else store, sealer)
            run = Deployment(
                journal,
                providers,
                self._caller,
                stack=self._stack,
                project=self._project.name,
                config=config,
                dry_run=dry_run,
                continue_on_error=continue_on_error,
                targets=Targets(target),
                replaced=Targets(replace),
            )
            journal.settle(("updating", "deleting", "reading"))
            server = Server(run)
            try:
                program.start(
                    {
                        "project": self._project.name,
                        "stack": self._stack,
                        "root": str(self._project.root),
                        # No operation of a preview waits, so more threads would only compete.
                        "parallel": 2 if dry_run else self._parallel,
                        "dry_run": dry_run,
                        "address": server.address,
                        "config": config,
                    }
                )
                run.program_ended(program.wait())
            finally:
                run.closed.set()
                program.kill()
                server.stop()
                self._close(providers)
            journal.commit()
            return run.summary(started, values.for_display(run.outputs()))
        finally:
            program.kill()
            self._program = None

    # What a run stands on.

    def _load(self) -> tuple[Loaded, Sealer, Store]:
        store = self._store()
        deployment = store.read()
        if deployment is None:
            return Loaded(), Sealer(self._new_cipher()), store
        try:
            salt = checkpoint.salt_of(deployment)
            cipher = Cipher.open(self._passphrase, salt, str(self.state_file)) if salt else self._new_cipher()
            sealer = Sealer(cipher)
            return checkpoint.decode(deployment, sealer), sealer, store
        except (StateError, KeyError, TypeError, ValueError) as error:
            raise store.damaged(f"{error}") from error

    def _store(self) -> Store:
        qualified = f"organization/{self._project.name}/{self._stack}"
        return Store(self.state_file, qualified)

    def _new_cipher(self) -> Cipher:
        """The cipher of the stack's configuration file when it has a salt, else a new one."""
        salt = read_salt(self._project, self._stack)
        if salt:
            return Cipher.open(self._passphrase, salt, str(stack_file(self._project, self._stack)))
        return Cipher.new(self._passphrase)

    def _close(self, providers: Providers) -> None:
        try:
            providers.close()
        except Exception as error:
            self._on_event(Diagnostic("warning", f"closing a provider failed: {error}"))
