"""The command line on an isolated host, where a cloud with egress reaches only the test's servers."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import yaml

from halab import children
from halab.image import build, spec
from halab.project import ROOT
from tests.engine.outside import NAME, isolated_host
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described

UP = ("up", "--overcommit", "--no-fence-proof", "--no-golden")


@dataclass(frozen=True)
class Isolated(Cli):
    host: Sequence[str] = ()

    def run(self, *arguments: str, code: int = 0) -> str:
        return self.program(ROOT / "halab", *arguments, code=code)

    def program(self, *command: str | Path, code: int = 0) -> str:
        began = time.monotonic()
        done = children.ask([*self.host, *command], env=self.environment, timeout=LIMIT)
        print(f"[lab] {' '.join(map(str, command))[:200]}: {time.monotonic() - began:.1f} s", flush=True)
        assert done.returncode == code, f"{done.stderr[-6000:]}\n{done.stdout[-6000:]}"
        return done.stdout + (done.stderr if code else "")

    def pulumi(self, line: str, code: int = 0) -> str:
        """Needs the `settings` of tests/engine/cli/home.py."""
        start = ["env", "-u", "PYTHONPATH", "-C", self.folder / "p", f"{self.settings['PULUMI_HOME']}/bin/pulumi"]
        return self.program(*start, *line.split(), "--non-interactive", "--color=never", code=code)

    def set_egress(self, value: bool) -> None:
        tree = yaml.safe_load(self.workspace.file.read_text())
        tree["config"]["halab:stack"]["networks"] = {"egress": value}
        self.workspace.file.write_text(yaml.safe_dump(tree, sort_keys=False))

    def reaches(self, node: str, server: str = NAME) -> bool:
        """False also while the node boots."""
        fetch = [*self.host, str(ROOT / "halab"), "ssh", node, "--", f"curl -s -m 5 http://{server}/"]
        return children.ask(fetch, env=self.environment).stdout == "outside\n"


@contextmanager
def isolated(stack: str, text: str) -> Iterator[Isolated]:
    """A stack of containers that is not up yet. Its images are built here, since that host reaches no mirror."""
    with isolated_host() as host, described(stack, text) as made:
        build([spec.root(image) for image in {node.image for node in made.workspace.topology.nodes}])
        yield Isolated(stack, made.folder, host=host)
