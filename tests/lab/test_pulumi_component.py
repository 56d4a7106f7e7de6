"""examples/pulumi with its two clouds of containers, under the official Pulumi CLI: one stack, in order."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

import halab
from halab.backend.hypervisor import Hypervisor, container
from halab.backend.hypervisor.paths import state_folder
from halab.host.capacity import existing
from halab.image import cache_root
from halab.project import ROOT
from tests.engine import installation
from tests.engine.cli import build
from tests.engine.example_project import Example, changes

pytestmark = [*build.needed(), pytest.mark.long("pulumi"), pytest.mark.timeout(1500)]
CLOUDS = ("dev-east", "dev-west")
UP = "up --yes --skip-preview --parallel 64"


@pytest.fixture(scope="module")
def example() -> Iterator[Example]:
    if os.geteuid() != 0:
        pytest.skip("the embedded hypervisor needs root")
    if lacking := container.lacking(existing(cache_root()), existing(state_folder())):
        pytest.skip(f"no containers here: {lacking}")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        made = Example(Path(name), installation.install(Path(name)), {"HALAB_DOMAIN_TYPE": "lxc"})
        made.pulumi("config set halab:overcommit true")  # another test's cloud runs beside these
        try:
            yield made
        finally:
            for cloud in CLOUDS:
                Hypervisor(cloud, made.state).remove()


def projects(example: Example, name: str) -> dict[str, str]:
    cloud = halab.Cloud.attach(name, state=example.state)
    try:
        rows = cloud.node("controller-1").run("mysql -N -e 'SELECT name, id FROM keystone.project'").stdout
    finally:
        cloud.close()
    return dict(row.split("\t") for row in rows.splitlines())


def test_up_builds_two_clouds_and_a_resource_reaches_the_first(example: Example) -> None:
    assert changes(example.pulumi(UP)) == {"created"}
    outputs = example.json("stack output")
    assert projects(example, "dev-east")["demo"] == outputs["project_id"].strip()
    assert "demo" not in projects(example, "dev-west")
    assert len({outputs["auth_urls"][name] for name in CLOUDS}) == 2
    assert outputs["clouds.yaml"] == "[secret]"


def test_the_command_line_finds_both_clouds(example: Example) -> None:
    listed = example.halab("list")
    for name in CLOUDS:
        assert any(name in line and "verified" in line for line in listed.splitlines()), listed
    example.halab("status", "--stack", "dev-west")


def test_the_baseline_of_a_new_cloud_is_older_than_the_resources_that_use_the_cloud(example: Example) -> None:
    reset = ("reset", "--stack", "dev-east")
    example.halab(*reset, "--mark", "deployed")
    example.halab(*reset, "--yes")
    assert "demo" not in projects(example, "dev-east")
    example.halab(*reset, "--yes", "deployed")
    assert projects(example, "dev-east")["demo"] == example.json("stack output")["project_id"].strip()


def test_a_stack_reference_reads_the_outputs(example: Example) -> None:
    reader = example.folder / "reader"
    reader.mkdir()
    (reader / "Pulumi.yaml").write_text("name: reader\nruntime: python\n")
    manual = (ROOT / "docs/guides/pulumi.md").read_text().split("```")
    (snippet,) = (block.removeprefix("python") for block in manual if "StackReference(" in block)
    snippet = snippet.replace("halab/alice", "two-clouds/dev")
    (reader / "__main__.py").write_text(f"import pulumi\n{snippet}\npulumi.export('read', clouds_yaml)\n")
    example.pulumi(f"stack init dev -C {reader}")
    example.pulumi(f"{UP} -C {reader}")
    assert "dev-east:" in example.json(f"stack output --show-secrets -C {reader}")["read"]


def test_a_second_up_changes_nothing(example: Example) -> None:
    assert changes(example.pulumi(UP)) == set()


def test_another_stack_cannot_take_over_a_cloud_by_its_name(example: Example) -> None:
    example.pulumi("stack init other --no-select")
    example.edit('Cloud("east", SMALL)', 'Cloud("east", {**SMALL, "name": "dev-east"})')
    assert "dev-east: a cloud of this name exists, but not in this Pulumi stack" in example.pulumi(f"{UP} -s other", 1)


def test_a_change_that_would_lose_data_is_refused_with_the_key_that_accepts_it(example: Example) -> None:
    example.edit('"memory": 1536', '"memory": 2048')
    refusal = example.pulumi("preview", 1)
    assert "dev-east: nothing was changed" in refusal
    assert "pulumi config set halab:at-once loss-" in refusal


def test_destroy_leaves_nothing_even_if_halab_took_a_cloud_down_before(example: Example) -> None:
    assert "run pulumi destroy" in example.halab("down", "--stack", "dev-west")
    example.pulumi("destroy --yes --skip-preview --parallel 64")
    assert [line for name in CLOUDS for line in Hypervisor(name, example.state).leftovers()] == []
    assert list((example.state / "stacks").iterdir()) == []
    assert "urn:" not in example.pulumi("stack export")
