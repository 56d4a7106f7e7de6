"""Runs the Pulumi CLI on a live cloud, without ./halab."""

from __future__ import annotations

import time
from dataclasses import replace

from halab import children
from tests.engine.cli import home
from tests.lab.cli import LIMIT, Cli

UP = "up --yes --parallel 64"


def with_pulumi[AnyCli: Cli](cloud: AnyCli) -> AnyCli:
    """The same cloud, with a Pulumi CLI and a backend in its folder."""
    (cloud.folder / "s/pulumi").mkdir()
    variables = {
        "PULUMI_HOME": str(home.make(cloud.folder / "pulumi")),
        "PULUMI_BACKEND_URL": f"file://{cloud.folder}/s/pulumi",
        "PULUMI_CONFIG_PASSPHRASE": "correct horse",
        "PULUMI_SKIP_UPDATE_CHECK": "true",
    }
    return replace(cloud, settings=variables)


def pulumi(cloud: Cli, line: str, code: int = 0, **settings: str) -> str:
    environment = {name: value for name, value in cloud.environment.items() if not name.startswith("PYTHON")}
    command = [f"{cloud.settings['PULUMI_HOME']}/bin/pulumi", *line.split(), "--non-interactive", "--color=never"]
    began = time.monotonic()
    done = children.ask(command, cwd=cloud.folder / "p", env=environment | settings, timeout=LIMIT)
    print(f"[lab] pulumi {line}: {time.monotonic() - began:.1f} s", flush=True)
    assert done.returncode == code, done.stdout[-6000:] + done.stderr[-6000:]
    return done.stdout + done.stderr
