"""The script by which a node goes mute, with stand-ins for `ip` and `systemctl`."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from halab.components.cluster import links

SCRIPT = (Path(links.__file__).parent / "files" / "mute.sh").read_text()


def mute(folder: Path, state: str, enabled: tuple[str, ...] = (), stopped: str = "none") -> tuple[list[str], list[str]]:
    """What it asks of systemd, and of `ip`. Every unit runs, except the one that is `stopped`."""
    for unit in enabled:
        (folder / f"{unit}.service").touch()
    tools = {
        "systemctl": f'if [ "$1" = is-active ]; then [ "$3" != {stopped} ]; else echo "$*" >>{folder}/units; fi',
        "ip": f"cat >{folder}/rules",
    }
    for tool, body in tools.items():
        (folder / tool).write_text(f"#!/bin/sh\n{body}\n")
        (folder / tool).chmod(0o755)
    (folder / "units").write_text("")
    text = SCRIPT.replace("/etc/systemd/system/multi-user.target.wants", str(folder))
    text = text.replace("/run/halab-link-guard", str(folder))
    environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
    subprocess.run(["bash", "-c", text, "mute.sh", state, "695"], env=environment, check=True, timeout=30)
    return (folder / "units").read_text().splitlines(), (folder / "rules").read_text().splitlines()


def test_it_removes_exactly_the_rules_that_it_added(tmp_path: Path) -> None:
    _, added = mute(tmp_path, "on")
    _, removed = mute(tmp_path, "off")
    assert "rule add priority 190 ipproto udp dport 695 lookup main" in added
    assert removed == [rule.replace("add", "delete") for rule in added]


@pytest.mark.parametrize("state", ["on", "off"])
def test_it_leaves_the_units_that_pacemaker_runs_alone(tmp_path: Path, state: str) -> None:
    assert mute(tmp_path, state)[0] == []


def test_it_starts_only_the_units_that_it_stopped_and_only_once(tmp_path: Path) -> None:
    stops, _ = mute(tmp_path, "on", ("keepalived", "rabbitmq-server", "memcached"), stopped="memcached")
    assert stops == [
        "stop --no-block keepalived",
        "stop --no-block rabbitmq-server",
        "kill --signal=KILL rabbitmq-server",
    ]
    assert mute(tmp_path, "off")[0] == ["start --no-block keepalived rabbitmq-server"]
    assert mute(tmp_path, "off")[0] == []
