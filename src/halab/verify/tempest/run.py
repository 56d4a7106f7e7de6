"""One run of tempest: what it needs in the cloud and on this host, its process, and its results."""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import shutil
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from halab import children, debug
from halab.components.services import cloud
from halab.components.services.openstack import GLANCE, NEUTRON, NOVA
from halab.components.variant import Service
from halab.image import SOURCES, namespaces
from halab.verify.client import Refused, User
from halab.verify.context import Context
from halab.verify.report import Finding, Status, TempestResult, cleaned_up, reason
from halab.verify.tempest import cleanup, config, results
from halab.verify.tempest.config import Guest, Observed
from halab.verify.tempest.selection import Selection, choose, exclusions, name

_HERE = Path(__file__).parent
#: Bytes of the line with all tests' ids.
_LINE = 16 << 20
_STATUSES = {"success": Status.SUCCESS, "xfail": Status.SUCCESS, "skip": Status.SKIP}


@dataclass
class Run:
    """`tree` has the packages of images/tempest.list. `on_result` gets each result as tempest reports it.

    `prefix` is no longer than tempest's own, which leaves room for the rest of a name. `earlier` has the logins that
    other runs have left, once this run may have created anything.
    """

    context: Context
    selection: Selection
    tree: Path
    log: Path
    on_result: Callable[[TempestResult], None] = lambda result: None
    prefix: str = field(default_factory=lambda: f"t{secrets.token_hex(3)}")
    earlier: frozenset[str] | None = None
    results: list[TempestResult] = field(default_factory=list)

    async def test(self) -> list[Finding]:
        """Run the selected tests. `clean` has to follow, also after an interruption."""
        try:
            with tempfile.TemporaryDirectory(prefix="halab-tempest-") as folder:
                (given := Path(folder, "given")).mkdir()
                async with _serving(self.context, Path(folder)) as url:
                    code = await self._tempest(await self._observe(given, url), given)
        except (Refused, OSError) as error:
            return [Finding("tempest: the run completes", False, f"{reason(error)}; log {self.log}")]
        found = results.findings(self.context.topology, self.selection, self.results, self.log)
        if code and all(finding.ok for finding in found):
            found.append(Finding("tempest: the run completes", False, f"it exited with {code}; log {self.log}"))
        return found

    async def clean(self) -> Finding:
        left = [] if self.earlier is None else await cleanup.sweep(self.context, self.prefix, self.earlier)
        return cleaned_up("tempest: its resources are removed", left)

    async def _observe(self, given: Path, url: str) -> Observed:
        user, topology = User(self.context), self.context.topology
        # This also keeps a rejected password from tempest, whose many logins would lock the account.
        self.earlier = await cleanup.logins(user)
        extensions = await user.list_all(NEUTRON, "/extensions") if topology.running(Service.NEUTRON) else []
        middleware: list[str] = []
        for module in cleanup.of_services(topology):
            middleware += await module.middleware(self.context)
        guest = await self._guest(user, given) if topology.running(Service.COMPUTE) else None
        enforced = not topology.running(Service.GLANCE) or await self._formats_enforced(user)
        return Observed(self.prefix, guest, tuple(one["alias"] for one in extensions), tuple(middleware), url, enforced)

    async def _formats_enforced(self, user: User) -> bool:
        described = {"name": f"{self.prefix}-no-qcow2", "container_format": "bare", "disk_format": "qcow2"}
        path = f"/images/{(await user.request_json(GLANCE, 'POST', '/images', described))['id']}"
        upload = await user.request(GLANCE, "PUT", f"{path}/file", bytes(1024))
        await user.request_json(GLANCE, "DELETE", path)
        if upload.status >= 500:
            raise Refused(f"glance answered {upload.status} to the upload of a trial image")
        return upload.status >= 400

    async def _guest(self, user: User, given: Path) -> Guest:
        """Tests that rebuild, resize or filter need a second image and a second flavor."""
        first, other = await user.id_of(GLANCE, "image", cloud.GUEST), f"{self.prefix}-alternative"
        image = await user.request_json(GLANCE, "GET", f"/images/{first}")
        disk = (await user.request(GLANCE, "GET", f"/images/{first}/file")).body
        (given / config.DISK).write_bytes(disk)
        boots = {key: image[key] for key in image if key.startswith(("hw_", "kernel_", "ramdisk_", "os_command_"))}
        copied = {key: image[key] for key in ("container_format", "disk_format", "visibility")}
        second = (await user.request_json(GLANCE, "POST", "/images", {"name": other, **copied, **boots}))["id"]
        await user.request_json(GLANCE, "PUT", f"/images/{second}/file", disk)
        larger = await user.create(NOVA, "flavor", name=other, **cloud.SIZE | {"ram": cloud.SIZE["ram"] + 32})
        flavors = await user.id_of(NOVA, "flavor", cloud.GUEST), larger["id"]
        return Guest((first, second), flavors, await user.id_of(NEUTRON, "network", cloud.OUTER), boots)

    async def _tempest(self, seen: Observed, given: Path) -> int:
        """Fills `results`, and returns the exit code."""
        context, topology = self.context, self.context.topology
        async with self._process(given) as (process, send, answers):
            send(config.config(topology, context.account, seen, context.kind) + ".")
            if not (listed := await answers.readline()):
                raise Refused(f"tempest exited with {await process.wait()} before it had listed its tests")
            reasons = exclusions(topology, serving=bool(seen.url))
            chosen, self.results = choose(self.selection, json.loads(listed), reasons)
            send(json.dumps(chosen))
            reported = []
            async for line in answers:
                fields = json.loads(line)
                reported.append(TempestResult(**fields | {"status": _STATUSES.get(fields["status"], Status.FAIL)}))
                self.on_result(reported[-1])
            self.results += results.per_test([name(test) for test in chosen], reported)
            return await process.wait()

    @asynccontextmanager
    async def _process(
        self, given: Path
    ) -> AsyncIterator[tuple[asyncio.subprocess.Process, Callable[[str], None], asyncio.StreamReader]]:
        """run.sh, a function that sends it a line, and its output."""
        (root := given.with_name("root")).mkdir()
        shutil.copyfile(self.context.ca, given / config.CA)
        shutil.copyfile(_HERE / "runner.py", given / "runner.py")
        (given / "hosts").write_text(config.hosts(self.context.topology))
        # Tests mostly wait for the cloud. Emulated nodes are busy with two tests already.
        concurrency = self.context.kind.paced(min(2 * len(os.sched_getaffinity(0)), 6), emulated=2)
        values = {"IMAGES": SOURCES, "TREE": self.tree, "ROOT": root, "GIVEN": given, "LOG": self.log}
        environment = children.environment(CONCURRENCY=str(concurrency), **{k: str(v) for k, v in values.items()})
        pipe = asyncio.subprocess.PIPE
        with self.log.open("a") as said:
            command = (*namespaces(), "sh", str(_HERE / "run.sh"))
            process = await asyncio.create_subprocess_exec(
                *command, env=environment, stdin=pipe, stdout=pipe, stderr=said, limit=_LINE
            )
        stdin, stdout = process.stdin, process.stdout
        assert stdin is not None
        assert stdout is not None
        try:
            yield process, lambda line: stdin.write(f"{line}\n".encode()), stdout
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()


@asynccontextmanager
async def _serving(context: Context, folder: Path) -> AsyncIterator[str]:
    """Serve an empty qcow2 image to the cloud. Yields its URL, or "" without port 80: glance refuses other ports."""
    image, address = folder / "empty.qcow2", str(context.topology.cloud.host.ip)
    children.ask(["qemu-img", "create", "-q", "-f", "qcow2", image, "1M"])
    try:
        server = await asyncio.start_server(partial(_answer, image.read_bytes()), address, 80)
    except OSError:
        debug.handled()
        yield ""
        return
    async with server:
        yield f"http://{address}/{image.name}"


async def _answer(content: bytes, request: asyncio.StreamReader, response: asyncio.StreamWriter) -> None:
    try:
        head = await request.readuntil(b"\r\n\r\n")
        response.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n" % len(content))
        response.write(b"" if head.startswith(b"HEAD") else content)
        await response.drain()
    except OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError:
        debug.handled()  # the client has gone
    finally:
        response.close()
