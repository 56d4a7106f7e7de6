"""What every node is before anything else: booted, reachable, and holding its secrets."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.nodes.seed import hosts
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, on

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
KEEP_TIME = Path(__file__).parent / "files" / "keep_time.py"
_KEEP_TIME_ON_NODES = "/usr/local/lib/halab/keep-time.py"
_BUTTONS = "/usr/local/lib/halab/acpi"
_UNIT = """[Unit]
Description={description}

[Service]
{commands}
Restart=on-failure
RestartSec=5

[Install]
WantedBy=multi-user.target
"""


def _unit(name: str, description: str, *commands: str) -> File:
    return File(
        f"/etc/systemd/system/{name}.service", _UNIT.format(description=description, commands="\n".join(commands))
    )


#: Only VMs start it. The image loads no driver by itself, and runs no logind that would watch the button.
_POWER_BUTTON = (
    _unit(
        "halab-power-button",
        "Shut down when the power button is pressed",
        "ExecStartPre=/sbin/modprobe --all button evdev",
        f"ExecStart=/usr/bin/busybox acpid -d -c {_BUTTONS}",
    ),
    File(
        f"{_BUTTONS}/PWRF/00000080",
        "#!/bin/sh\nexec systemctl --no-block start --job-mode=replace-irreversibly poweroff.target\n",
        mode=0o755,
    ),
)


def _timekeeping(topology: Topology) -> tuple[File, File]:
    """Only VMs start it."""
    command = f"ExecStart=/usr/bin/python3 -IS {_KEEP_TIME_ON_NODES} {topology.cloud.host.ip}"
    unit = _unit("halab-time", "Keep the time of day with the host's", command)
    return unit, File(_KEEP_TIME_ON_NODES, KEEP_TIME.read_text())


def steps(topology: Topology) -> tuple[Step, ...]:
    """`machine.ready@N` and, after it, `machine.secrets@N` for every node.

    /etc/hosts comes with a step: with the seed, every node that joins would rebuild all others.
    """
    found: list[Step] = []
    files = (File("/etc/hosts", hosts(topology)), *_POWER_BUTTON, *_timekeeping(topology))
    for node in topology.nodes:
        ready = Step(on(RECIPE, "ready", node.name), node.name, RECIPE, "ready", files=files, timeout=900)
        secrets = Step(
            on(RECIPE, "secrets", node.name), node.name, RECIPE, "secrets", after=frozenset({ready.name}), timeout=120
        )
        found += [ready, secrets]
    return tuple(found)
