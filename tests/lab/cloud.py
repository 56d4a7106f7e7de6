"""The marker for a lab test's cloud, and what several tests do with that cloud."""

from __future__ import annotations

import re
import secrets
import shlex
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from halab import Cloud
from halab.components.cluster import survivors
from halab.components.variant import Service
from halab.project import ROOT
from tests.lab.cli import LIMIT, Cli, cli

#: The text and the domain type of each cloud's stack file, by the cloud's folder. conftest.py writes the file.
STACK_FILES: dict[Path, tuple[str, str]] = {}


def own_cloud(stack: str, text: str = "", domain_type: str = "lxc", **options: bool) -> pytest.MarkDecorator:
    """The plugin's marker for a cloud that only the marked tests share. Each test leaves it healthy for the next.

    It has the stack's own name and a stack file, as the commands expect. `options` are those of `up`.
    """
    folder = Path("/var/tmp", f"hl{secrets.token_hex(4)}")
    STACK_FILES[folder] = text or shipped(stack), domain_type
    chosen = {"overcommit": True, "restore": False, **options}
    return pytest.mark.halab(stack, name=stack, project=folder / "p", state=folder / "s", **chosen)


@contextmanager
def described(stack: str, text: str, domain_type: str | None = "lxc") -> Iterator[Cli]:
    """A stack that the test brings up itself; it is down afterwards."""
    made = Cli(stack, Path(tempfile.mkdtemp(prefix="hl", dir="/var/tmp")))
    try:
        made.create_project(text, domain_type)
        yield made
    finally:
        made.remove_project()


def attach(stack: Cli) -> Cloud:
    return Cloud.attach(stack.stack, project=stack.folder / "p", state=stack.folder / "s")


def shipped(stack: str) -> str:
    """The text of a stack file that comes with halab."""
    example = ROOT / "stacks" / "examples" / f"Pulumi.{stack}.yaml"
    return (example if example.exists() else ROOT / "stacks" / example.name).read_text()


def sh(cloud: Cloud, node: str, command: str) -> str:
    """The command's output. It gets an empty standard input, where some programs would read the rest of the script."""
    return cloud.node(node).run(f"exec bash -c {shlex.quote(command)} </dev/null", timeout=LIMIT).stdout.strip()


@contextmanager
def undone(cloud: Cloud, node: str, damage: str, repair: str) -> Iterator[None]:
    try:
        sh(cloud, node, damage)
        yield
    finally:
        sh(cloud, node, repair)


def down(cloud: Cloud) -> None:
    """`./halab down`, and the checks for leftovers. An open connection would be one: it keeps the namespace alive."""
    cloud.close()
    cli(cloud).down()


def was_verified(cloud: Cloud) -> bool:
    record = cli(cloud).workspace.record()
    return bool(record and record.verified)


def survives_the_vip_owner_s_loss(stack: Cli, fault: str, *options: str) -> str:
    """With its options, `fault` powers off the node that holds the database's VIP. Returns that node."""
    result = stack.json("fault", "run", fault, *options, "--limit", "400")
    assert (result["accelerator"], result["lost"]) == ("lxc", 0)
    assert result["acknowledged"] > 0
    assert result["probes"]["database"]["outage"] > 0
    assert result["probes"]["database"]["lost"] > 0
    assert [phase for phase in result["phases"]["database"] if phase["setting"].startswith("timers.")]
    assert list(result["fenced"]) == result["victims"]
    (victim,) = result["victims"]
    with attach(stack) as cloud:
        # or a query that was under way would hold its API for two hours
        assert sh(cloud, victim, "cat /proc/sys/net/ipv4/tcp_keepalive_time") == "5"
        assert_survivors_were_told(cloud, victim, result["began"])
    stack.run("verify")
    return str(victim)


def assert_survivors_were_told(cloud: Cloud, victim: str, since: str) -> None:
    """Every other node has blocked a fenced victim until it returned. Without a fencing no node has."""
    journal = f"journalctl --unit {survivors.UNIT} --since {since} --output cat"
    said = {node.name: sh(cloud, node.name, journal) for node in cloud.nodes if node.name != victim}
    for node, lines in said.items():
        told = re.findall(rf"^{victim} is (fenced|back)", lines, re.MULTILINE)
        assert told[-2:] == (["fenced", "back"] if cloud.topology.clusters else []), f"{node}: {lines}"
        assert sh(cloud, node, "ip route show type unreachable") == ""
        assert "terminated with signal" not in sh(cloud, node, f"journalctl --identifier pacemakerd --since {since}")
    assert any(f"{cloud.topology.vip(Service.GALERA).ip} has moved to" in lines for lines in said.values())
