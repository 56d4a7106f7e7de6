"""What a Pulumi stack without a description becomes."""

from pathlib import Path

import pytest
import yaml

from halab.admission import new
from halab.backend.network.claims import Taken
from halab.components.model.topology import derive
from halab.components.variant import StackError, load, parse
from halab.program import unconfigured
from halab.project import ROOT

SALT = "encryptionsalt: v1:abc\n"


@pytest.fixture(autouse=True)
def file(state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (state / "project/stacks").mkdir(parents=True)
    monkeypatch.chdir(state / "project")
    monkeypatch.setenv("HALAB_STATE", str(state))
    return state / "project/stacks/Pulumi.alice.yaml"


@pytest.mark.parametrize("text", ["", "{}", "# mine\n", SALT, f"\ufeff{SALT}config:\r\n  halab:overcommit: 'true'\r\n"])
def test_it_becomes_the_collapsed_cloud_and_its_file_keeps_pulumi_s_keys(file: Path, text: str) -> None:
    file.write_text(text)
    unconfigured.save("alice", unconfigured.describe("alice", {}, "file"))
    assert load(Path.cwd(), "alice").roles == load(ROOT, "collapsed").roles
    before, after = yaml.safe_load(text) or {}, yaml.safe_load(file.read_text())
    assert after.get("encryptionsalt") == before.get("encryptionsalt")
    assert after["config"].items() >= before.get("config", {}).items()


def test_a_key_that_is_set_before_the_first_update_changes_the_default_cloud() -> None:
    description = unconfigured.describe("alice", {"roles": {"compute": {"count": 2}}}, "file")
    assert len(derive(parse("alice", description)).nodes) == 7


def test_a_network_that_is_taken_is_avoided(monkeypatch: pytest.MonkeyPatch) -> None:
    usual = derive(parse("alice", unconfigured.describe("alice", {}, "file"))).cloud.cidr
    monkeypatch.setattr(new, "taken_by_others", lambda project, name: [Taken(usual, "a route")])
    assert not derive(parse("alice", unconfigured.describe("alice", {}, "file"))).cloud.cidr.overlaps(usual)


@pytest.mark.parametrize("text", ["config: {halab:stak: {variant: cloned}}", "halab:stack: {variant: cloned}"])
def test_a_misspelt_or_misplaced_description_does_not_pass_for_none(file: Path, text: str) -> None:
    file.write_text(text)
    with pytest.raises(StackError, match="halab:stack"):
        unconfigured.describe("alice", {}, "file")


def test_a_cloud_whose_file_is_lost_stays_what_it_is(state: Path) -> None:
    (state / "stacks/alice").mkdir(parents=True)
    (state / "stacks/alice/stack.yaml").write_text((ROOT / "stacks/Pulumi.keepalived.yaml").read_text())
    assert unconfigured.describe("alice", {}, "file")["variant"] == "keepalived"
