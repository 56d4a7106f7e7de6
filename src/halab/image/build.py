"""Build images: mmdebstrap and apt in namespaces of their own, a cache of layers and packages, progress as it goes."""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event
from typing import TextIO

from halab import children, debug, tools
from halab.errors import HalabError, RefusedError
from halab.host import rootless
from halab.host.equipment import own_tools
from halab.image import archives, cache, locks, spec
from halab.image.kernel import vmlinux
from halab.project import MODULES

#: The variables of a script that name files outside the cache and halab's own folders.
_HOST_FILES = ("UV", "LOCK", "SSL_CERT_FILE", "SSL_CLIENT_CERT")


@dataclass(frozen=True, slots=True)
class Progress:
    """Where the build of one layer stands: `done` goes from 0 to 1, `text` is a few words for a progress bar."""

    layer: str
    done: float
    text: str


class ImageBuildError(HalabError):
    """A build failed; the message is one line with what failed, what was seen and where the log is."""


def build(
    layers: Iterable[spec.Layer], on_progress: Callable[[Progress], None] = lambda _: None, *, fresh: bool = False
) -> list[Path]:
    """The folders of these layers, built where the cache lacks them; `fresh` builds all from today's packages.

    Each layer is kept as soon as it is whole, so a build that was ended goes on there. `on_progress` is called from
    several threads. Raises ImageBuildError.
    """
    wanted, root = list(layers), cache.cache_root()
    if missing := cache.to_build(wanted, root, fresh=fresh):
        if lacking := rootless.lacking():
            raise RefusedError(f"image build: {'; ask the admin for: '.join(lacking)}")
        own_tools.require()
        way_out = archives.way_out()
        with _locked(root, lambda: on_progress(Progress(missing[0].name, 0.0, "waiting for another build"))):
            for killed in (root / "work").glob("*"):
                _remove(killed)
            builder = _Builder(root, on_progress, way_out)
            # The largest image decides when the build ends, so none of its layers may wait for a processor.
            largest_first = sorted(wanted, key=spec.Layer.package_count, reverse=True)
            # Another build may have ended while this one waited.
            builder.make(cache.to_build(largest_first, root, fresh=fresh))
            for layer in wanted:
                _folder(layer, root)
            for old in cache.unused(root):
                _remove(old.rename(root / "work" / old.name))
    return [_folder(layer, root) for layer in wanted]


def _folder(layer: spec.Layer, root: Path) -> Path:
    """That of a layer which is built, and in use from now on."""
    found = cache.built(layer, root)
    if found is None:
        raise ImageBuildError(
            f"image {layer.name}: missing from {root} after its build; check that the disk is not full, and build again"
        )
    cache.note_use(found)
    return found


@dataclass(frozen=True)
class _Builder:
    root: Path
    on_progress: Callable[[Progress], None]
    way_out: Mapping[str, str] = field(default_factory=dict)
    scripts: set[subprocess.Popen[str]] = field(default_factory=set)
    stopped: Event = field(default_factory=Event)

    def make(self, layers: list[spec.Layer]) -> None:
        """One layer for each processor: always the first in the list whose layers below are there."""
        processors = len(os.sched_getaffinity(0))
        waiting = list(layers)
        running: dict[Future[float], str] = {}
        took: dict[str, float] = {}
        with ThreadPoolExecutor(processors) as pool:
            try:
                while waiting or running:
                    unfinished = {*(layer.name for layer in waiting), *running.values()}
                    ready = [one for one in waiting if unfinished.isdisjoint(low.name for low in one.below.values())]
                    for layer in ready[: processors - len(running)]:
                        waiting.remove(layer)
                        running[pool.submit(self._layer, layer)] = layer.name
                    for ended in wait(running, return_when=FIRST_COMPLETED).done:
                        took[running.pop(ended)] = ended.result()
            except KeyboardInterrupt:
                self.stopped.set()
                for process in list(self.scripts):
                    process.kill()
                raise
        cache.learn_seconds(took, self.root)

    def _layer(self, layer: spec.Layer) -> float:
        """Build one layer; the seconds it took."""
        began, key = time.monotonic(), layer.key()
        self.on_progress(Progress(layer.name, 0.0, "building"))
        for folder in ("debs", "layers", "images"):
            (self.root / folder).mkdir(exist_ok=True)
        # A layer's folder stays closed to other users: the programs in it are set-uid, and get no updates.
        with self._work() as work, self._work() as out:
            environment = {
                **layer.settings,
                **{name: str(_folder(below, self.root) / "root") for name, below in layer.below.items()},
                **self.way_out,
                **(locks.for_install(layer.build) if layer.build else {}),
                "DEBS": str(self.root / "debs"),
                "OUT": str(out),
            }
            self._run(layer.name, layer.script, work, environment, lambda line: self._tell(layer.name, line))
            if layer.key() != key:
                raise ImageBuildError(f"image {layer.name}: {spec.SOURCES} was edited while it was built; build again")
            if layer.is_disk:
                _describe_disk(out, layer.name, key)
                target = cache.image_directory(layer.name, self.root)
                shutil.rmtree(target, ignore_errors=True)
            else:
                target = Path(f"{cache.layer_directory(layer, self.root)}-{int(time.time())}")
            # No script has waited for the disk, and what has its name counts as whole after a power cut too.
            children.ask(["sync", "--file-system", out])
            out.rename(target)
        took = time.monotonic() - began
        self.on_progress(Progress(layer.name, 1.0, f"built in {took:.0f} s"))
        return took

    def _tell(self, name: str, line: str) -> None:
        """Scripts say `I: text`; apt `dlstatus:n:percent:text` while it fetches, then `pmstatus:name:percent:text`."""
        if line.startswith("I: "):
            self.on_progress(Progress(name, 0.5, line[3:].strip()))
        elif status := re.match(r"(dl|pm)status:.*?:([0-9.]+):(.*)", line):
            start, share = (0.01, 0.09) if status[1] == "dl" else (0.1, 0.89)
            self.on_progress(Progress(name, start + share * float(status[2]) / 100, status[3]))

    @contextmanager
    def _work(self) -> Iterator[Path]:
        """A scratch directory on the cache's file system (packages are hard links), removed with its foreign owners."""
        top = self.root / "work"
        top.mkdir(parents=True, exist_ok=True)
        work = Path(tempfile.mkdtemp(dir=top))
        try:
            yield work
        finally:
            _remove(work)

    def _run(
        self, name: str, script: str, work: Path, environment: Mapping[str, str], on_line: Callable[[str], None]
    ) -> None:
        """One script of `images/`, its output to a log, its status lines (descriptor 3) and messages to `on_line`."""
        log = self.root / "logs" / f"image-{name}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        read_end, write_end = os.pipe()
        # dash knows no descriptors of two digits.
        command = ["bash", "-c", f'exec 3>&{write_end} {write_end}>&-; exec "$@"', "bash"]
        command += ["nice", "-n", "5", *namespaces(), *_among_tools(environment), "sh", str(spec.SOURCES / script)]
        with log.open("w") as log_file, open(read_end, errors="replace") as status:
            process = children.start(
                command,
                env={**children.environment(), **environment, "WORK": str(work), "TMPDIR": str(work)},
                stdin=subprocess.DEVNULL,
                stdout=log_file,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
                pass_fds=(write_end,),
            )
            os.close(write_end)
            self.scripts.add(process)
            if self.stopped.is_set():
                process.kill()

            def follow(lines: Iterable[str], kept: TextIO | None) -> None:
                """A script whose lines nobody reads any more would wait for that forever."""
                try:
                    for line in lines:
                        if kept is not None:
                            kept.write(line)
                            kept.flush()
                        on_line(line)
                except BaseException:
                    process.kill()
                    raise

            assert process.stderr is not None
            with ThreadPoolExecutor(1) as pool:
                reader = pool.submit(follow, status, None)
                follow(process.stderr, log_file)
                code = process.wait()
                reader.result()
            self.scripts.discard(process)
        if code != 0:
            last = log.read_text(errors="replace").strip().splitlines()[-1:] or ["no output"]
            raise ImageBuildError(f"image {name}: {script} exited with {code}: {last[0]}; see {log}, then build again")


def _among_tools(environment: Mapping[str, str]) -> list[str]:
    """The words that run a script among halab's tools, with halab's own files and those that its variables name."""
    named = [environment[name] for name in _HOST_FILES if name in environment]
    return tools.entering(*MODULES, *named)


def _describe_disk(folder: Path, name: str, key: str) -> None:
    """Make an image of what disk.sh left: the kernel as QEMU boots it, and the manifest."""
    bzimage, listing = folder / "vmlinuz", folder / "packages"
    (folder / "vmlinux").write_bytes(vmlinux(bzimage.read_bytes()))
    cache.write_manifest(folder, name, key, dict(line.split("\t", 1) for line in listing.read_text().splitlines()))
    bzimage.unlink()
    listing.unlink()
    folder.chmod(0o755)


def _remove(work: Path) -> None:
    """A scratch directory, the owners of whose files may be others."""
    done = children.ask([*namespaces(), "rm", "-rf", "--", work])
    if done.returncode:
        raise ImageBuildError(f"{work} cannot be removed: {' '.join(done.stderr.split()) or done.returncode}")


def namespaces() -> list[str]:
    """Mounts and processes of a build stay its own; without root, a user namespace with the user's subordinate ids."""
    command = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
    return command if os.geteuid() == 0 else [*command, *rootless.OPTIONS]


@contextmanager
def _locked(root: Path, on_wait: Callable[[], None]) -> Iterator[None]:
    root.mkdir(parents=True, exist_ok=True)
    with (root / "image-build.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            debug.handled()
            on_wait()
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield
