"""Files from a step through `status --drift` and a repair: the node's own scripts, in folders of the test's."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, StepGraph
from halab.components.variant import load
from halab.status.drift import Difference, compare, facts
from halab.status.drift.facts import Facts
from halab.up import repair, repair_plan
from tests.pure.support.recipe_lib import own

PROJECT = Path(__file__).resolve().parents[2]
NODE, PASSWORD = "storage-1", "pa$$word&1"
#: Every unit is enabled and active.
SYSTEMCTL = """#!/bin/bash
echo "$*" >>"$ROOT/asked"
for word; do
    case $1:$word in
        show:*.service) printf 'Id=%s\\nActiveState=active\\n\\n' "$word" ;;
        list-unit-files:*.service) printf '%s enabled disabled\\n' "$word" ;;
    esac
done
"""
RECIPE = """configure() {
    secret_file KEY "$ROOT/etc/key" "$(id -un)" "$(id -gn)" 0400
    converge_unit app "$ROOT/etc/app.conf"
    [ -z "${BROKEN:-}" ]
}
"""


@dataclass
class Node:
    root: Path
    topology: Topology

    @property
    def plan(self) -> StepGraph:
        files: tuple[File, ...] = (own(f"{self.root}/etc/app.conf", "password = @{DB}\n"),)
        return StepGraph((Step(f"app.configure@{NODE}", NODE, Recipe(self.root / "app.sh"), "configure", files=files),))

    def run(self, script: str, *, check: bool = True) -> str:
        for folder in ("/var/lib/halab", "/var/log/halab", "/run/halab", "/etc/halab", "/etc/systemd", "/run/systemd"):
            script = script.replace(f"={folder}", f"={self.root}{folder}").replace(
                f" {folder}", f" {self.root}{folder}"
            )
        script = script.replace('"/run/halab', f'"{self.root}/run/halab')
        environment = {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "ROOT": str(self.root)}
        done = subprocess.run(["bash", "-s"], input=script, capture_output=True, text=True, env=environment)
        assert done.returncode == 0 or not check, done.stderr
        return done.stdout

    def configure(self, first: str = ":") -> None:
        self.run(f"{first}; set -- configure\n{self.plan.steps[0].script()}", check=first == ":")

    def answer(self) -> str:
        return self.run(facts.script(self.topology, self.plan, self.topology.node(NODE)))

    def facts(self) -> Facts:
        said = facts.read(self.answer())
        assert said is not None
        return said

    def drift(self) -> list[Difference]:
        found = compare.drift(self.topology, self.plan, dict.fromkeys(self.names, "off") | {NODE: self.facts()})
        assert NODE not in {one.where for one in found.unknown}
        return list(found.differences)

    @property
    def names(self) -> list[str]:
        return [node.name for node in self.topology.nodes]

    def lines(self) -> list[str]:
        return [str(one).replace(str(self.root), "") for one in self.drift()]

    def act(self, action: str, **values: str) -> str:
        return self.run(f"set -- {action}\n{repair.RECIPE.script('repair', values, ())}")

    def put_back(self) -> None:
        self.act("put_back", **repair_plan.put_back(self.facts(), self.drift(), ()), KEPT=f"{self.root}/kept")


@pytest.fixture
def node(tmp_path: Path) -> Node:
    for folder in ("bin", "etc/halab", "etc/systemd/system/app.service.d"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "bin/systemctl").write_text(SYSTEMCTL)
    (tmp_path / "bin/systemctl").chmod(0o755)
    (tmp_path / "app.sh").write_text(RECIPE)
    (tmp_path / "etc/halab/secrets.env").write_text(f"DB={PASSWORD}\nKEY=AAEC/w==\n")
    found = Node(tmp_path, derive(load(PROJECT, "collapsed")))
    found.configure()
    return found


def test_a_node_has_no_drift_after_its_steps_and_after_they_ran_again(node: Node) -> None:
    assert node.lines() == []
    node.configure()
    assert node.lines() == []


def test_no_secret_leaves_the_node_and_no_copy_is_readable_by_others(node: Node) -> None:
    node.run("echo more >>$ROOT/etc/app.conf")
    assert PASSWORD not in node.answer()
    assert [path.stat().st_mode & 0o777 for path in node.root.glob("var/lib/halab/placed-1/files/*")] == [0o600] * 2


@pytest.mark.parametrize(
    ("edit", "line", "restarts"),
    [
        ("echo more >>app.conf", "/etc/app.conf has other content", True),
        ("rm app.conf", "/etc/app.conf is missing", True),
        ("chmod 666 app.conf", "/etc/app.conf has mode 0666, should be 0640", False),
        ("chmod 600 key; printf '\\0' >>key", "/etc/key has other content; has mode 0600, should be 0400", False),
    ],
)
def test_an_edited_file_is_one_line_and_is_put_back(node: Node, edit: str, line: str, restarts: bool) -> None:
    node.run(f"cd $ROOT/etc; {edit}")
    assert node.lines() == [f"{NODE}: {line}"]
    node.put_back()
    assert node.lines() == [f"{NODE}: app.service has not read its repaired files yet"] * restarts
    assert (node.root / "etc/app.conf").read_text() == f"password = {PASSWORD}\n"
    assert (node.root / "etc/key").read_bytes() == b"\x00\x01\x02\xff"


def test_a_drop_in_is_moved_aside_and_its_unit_restarted(node: Node) -> None:
    drop_in = node.root / "etc/systemd/system/app.service.d/my own.conf"
    drop_in.write_text("[Service]\n")
    assert node.lines() == [f"{NODE}: app.service is overridden by /etc/systemd/system/app.service.d/my own.conf"]
    node.put_back()
    assert Path(f"{node.root}/kept{drop_in}").read_text() == "[Service]\n"
    assert node.act("renew", UNIT="app.service", HOW="restart", RESOURCE="") == "restarted app.service\n"
    asked = (node.root / "asked").read_text().splitlines()
    assert asked.index("daemon-reload") < asked.index("restart app.service")
    assert node.lines() == []


def test_a_restart_is_still_due_if_pacemaker_does_not_answer(node: Node) -> None:
    (node.root / "etc/app.conf").write_text("edited")
    node.put_back()
    (node.root / "bin/crm_resource").write_text("#!/bin/sh\nexit 102\n")
    (node.root / "bin/crm_resource").chmod(0o755)
    with pytest.raises(AssertionError, match="Pacemaker did not accept a ban of app-clone"):
        node.act("renew", UNIT="app.service", HOW="restart", RESOURCE="app-clone")
    assert node.lines() == [f"{NODE}: app.service has not read its repaired files yet"]


def test_a_node_whose_step_failed_is_unknown(node: Node) -> None:
    node.configure("export BROKEN=yes")
    found = compare.drift(node.topology, node.plan, dict.fromkeys(node.names, "off") | {NODE: node.facts()})
    assert f"{NODE}: unknown: nothing shows that step app.configure@{NODE} finished" in map(str, found.unknown)
