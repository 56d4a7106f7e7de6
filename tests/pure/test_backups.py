"""Backups of volumes: where they are kept, and what a verification makes of one that does not come back."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.plan import plan
from halab.components.services import cinder_backup, cinder_volume, nova_compute
from halab.components.services.cinder_backup import checks as backups
from halab.components.variant import Service
from halab.verify import Finding
from tests.pure.apis import Apis
from tests.pure.support.scale import example

SIZE = 4096


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("instances")


def test_backups_are_apart_from_the_volumes_and_for_who_makes_them_only(cloud: Topology) -> None:
    shares = {step.env["EXPORT"]: step for step in plan(cloud).steps if "EXPORT" in step.env and step.action == "share"}
    assert set(shares) == {cinder_volume.EXPORT, cinder_backup.EXPORT, nova_compute.EXPORT}
    clients = [line.split()[1].partition("(")[0] for line in shares[cinder_backup.EXPORT].files[0].content.splitlines()]
    assert clients == [str(node.ip) for node in cloud.running(Service.BACKUP)]


@dataclass(frozen=True)
class Cinder(Apis):
    """Cinder whose volumes are files in `folder`. `spoils`: a restored volume is empty; `fails`: the backup does."""

    folder: Path = Path()
    spoils: bool = False
    fails: bool = False
    there: dict[str, dict[str, Any]] = field(default_factory=dict)

    def _volume(self, content: bytes) -> str:
        made = f"v{len(self.there)}"
        (self.folder / f"volume-{made}").write_bytes(content)
        self.there[f"/v3/volumes/{made}"] = {"volume": {"id": made, "status": "available"}}
        return made

    def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
        if path.endswith("/auth/tokens"):
            return 201, {}
        if method == "DELETE":
            return (202, None) if self.there.pop(path, None) else (404, None)
        if path.endswith("/restore"):
            source = self.folder / f"volume-{self.there[path.removesuffix('/restore')]['backup']['volume_id']}"
            return 202, {"restore": {"volume_id": self._volume(bytes(SIZE) if self.spoils else source.read_bytes())}}
        if method == "POST" and path == "/v3/volumes":
            return 202, self.there[f"/v3/volumes/{self._volume(bytes(SIZE))}"]
        if method == "POST":
            made = {"id": "b", "status": "error" if self.fails else "available", **body["backup"]}
            self.there[f"{path}/b"] = {"backup": made}
        return 200, self.there[f"{path}/b" if method == "POST" else path]


@pytest.fixture
def ask(cloud: Topology, secrets: Secrets, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    async def run(node: str, script: str) -> str:
        assert node == "storage-1"
        return subprocess.run(["bash", "-e"], input=script, capture_output=True, text=True, check=True).stdout

    def ask(**values: Any) -> tuple[Cinder, list[Finding]]:
        context = Cinder(cloud, run, secrets, Path("/nowhere"), folder=tmp_path, **values)
        return context, asyncio.run(backups.backup(context))

    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    monkeypatch.setattr(backups, "_SIZE", SIZE)
    monkeypatch.setattr(cinder_volume, "EXPORT", str(tmp_path))
    return ask


def test_a_volume_that_comes_back_has_what_was_written(ask: Callable[..., tuple[Cinder, list[Finding]]]) -> None:
    context, found = ask()
    assert [finding.ok for finding in found] == [True, True], found
    assert context.there == {}


@pytest.mark.parametrize(("fault", "said"), [("spoils", "read nothing"), ("fails", "the backup failed")])
def test_one_that_does_not_is_told_and_nothing_is_left(
    ask: Callable[..., tuple[Cinder, list[Finding]]], fault: str, said: str
) -> None:
    context, found = ask(**{fault: True})
    assert [finding.ok for finding in found] == [False, True], found
    assert said in found[0].evidence
    assert context.there == {}
