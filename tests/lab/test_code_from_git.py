"""A developer's unmerged change on a cloud: fetched by its ref, with the libraries that it requires."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.snapshot.passphrase import VARIABLE
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.colleague import PASSPHRASE, new_installation
from tests.lab.support.own_changes import UP, change
from tests.lab.support.plain_pulumi import UP as PULUMI_UP
from tests.lab.support.plain_pulumi import pulumi, with_pulumi
from tests.lab.support.releases import add_migration, keystone_source, locked_version, source_tree
from tests.pure.support.own_files import commit, git

pytestmark = [pytest.mark.long("code"), pytest.mark.timeout(2 * LIMIT)]
NOVA_REF = "refs/changes/12/345612/3"
KEYSTONE_REF = "refs/changes/34/345634/1"
#: No lock and no image has this library.
LIBRARY = "humanize"


def patched_keystone(project: Path, version: str) -> Path:
    """A repository in which KEYSTONE_REF makes keystone's version document use the library."""
    keystone = source_tree(project, "keystone", version)
    discovery = keystone / "keystone/api/discovery.py"
    answer = "'status': 'stable', 'mine': humanize.ordinal(3)"
    discovery.write_text("import humanize\n" + discovery.read_text().replace("'status': 'stable'", answer))
    with (keystone / "requirements.txt").open("a") as requirements:
        requirements.write(f"{LIBRARY}>=4\n")
    commit(keystone, KEYSTONE_REF)
    return keystone


def amend(keystone: Path) -> None:
    discovery = keystone / "keystone/api/discovery.py"
    discovery.write_text(discovery.read_text().replace("ordinal(3)", "ordinal(4)"))
    commit(keystone, KEYSTONE_REF)


def keystones_answer(lab: Cli) -> str | None:
    return dict(json.loads(lab.ssh("controller-1", "curl -s $(hostname -i):5000/v3"))["version"]).get("mine")


def test_plain_pulumi_fetches_a_change_and_its_library_for_debians_release() -> None:
    """It is first, so that its cloud is down before the module's is built."""
    with described("compact", shipped("compact")) as made:
        lab = with_pulumi(made)
        keystone = patched_keystone(lab.folder / "p", "27.0.0")
        change(lab, f"code: [git+file://{keystone}@{KEYSTONE_REF}]")
        pulumi(lab, "stack init compact")
        pulumi(lab, PULUMI_UP)
        assert keystones_answer(lab) == "3rd"
        amend(keystone)
        pulumi(lab, "preview --expect-no-changes")
        assert "has moved from" in pulumi(lab, f"{PULUMI_UP} --skip-preview")
        assert keystones_answer(lab) == "4th"
        pulumi(lab, "destroy --yes")


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    """A new cloud with nova of 2026.2, and the patched keystone."""
    with described("compact", f"{shipped('compact')}    release: 2026.1\n") as made:
        project = made.folder / "p"
        nova = source_tree(project, "nova", locked_version("nova", "2026.2"))
        commit(nova, NOVA_REF)
        keystone = patched_keystone(project, locked_version("keystone", "2026.1"))
        change(made, f"code: [git+file://{nova}@{NOVA_REF}, git+file://{keystone}@{KEYSTONE_REF}]")
        preview = made.run("preview")
        print(preview[preview.index("up would create") :])
        print(made.run(*UP))
        yield made


def version_on(lab: Cli, node: str, service: str, package: str) -> str:
    """The version of the package that the service gets on the node, or ""."""
    python = lab.workspace.topology.stack.build.folder / "bin/python3"
    versions = f'[one.version for one in metadata.distributions(name="{package}")]'
    return lab.ssh(node, f"{python} -c 'import {service}; from importlib import metadata; print(*{versions}[:1])'")


def test_the_next_releases_nova_runs_with_newer_libraries_that_no_other_service_gets(lab: Cli) -> None:
    lab.run("verify")
    for node in ("controller-1", "compute-1"):
        assert version_on(lab, node, "nova", "nova").startswith("34.")
        assert version_on(lab, node, "nova", "oslo.policy").startswith("6.")
    assert version_on(lab, "controller-1", "placement", "oslo.policy").startswith("5.")
    # Like privsep's helper, this process imports a library without having imported nova.
    python = lab.workspace.topology.stack.build.folder / "bin/python3"
    helper = f"systemd-run --quiet --pipe --unit nova-helper {python} -c 'import oslo_privsep; print(oslo_privsep)'"
    assert "/nova.libraries/" in lab.ssh("compute-1", helper)
    # The last microversion of 2026.1 is 2.103.
    served = json.loads(lab.ssh("controller-1", "curl -s $(hostname -i):8774/"))["versions"][-1]["version"]
    assert int(served.partition(".")[2]) > 103


def test_a_patch_imports_a_library_that_no_release_has(lab: Cli) -> None:
    assert keystones_answer(lab) == "3rd"


def test_status_names_the_commit_and_nothing_has_drifted(lab: Cli) -> None:
    nova = lab.folder / "p/nova"
    expected = git(nova, "rev-parse", NOVA_REF)
    assert lab.json("status")["commits"][f"git+file://{nova}@{NOVA_REF}"] == expected
    assert f"code.nova: commit {expected[:12]} of git+file://" in lab.run("status")
    lab.run("status", "--drift")


def test_a_moved_ref_is_fetched_by_up_but_not_by_preview(lab: Cli) -> None:
    amend(lab.folder / "p/keystone")
    assert lab.json("preview")["steps"] == []
    said = lab.run(*UP)
    print(said)
    assert "has moved from" in said
    assert keystones_answer(lab) == "4th"


def test_up_needs_neither_the_repository_nor_an_index_again(lab: Cli) -> None:
    keystone = lab.folder / "p/keystone"
    shutil.rmtree(keystone)
    offline = Cli(lab.stack, lab.folder, {"UV_OFFLINE": "1", "PIP_NO_INDEX": "1"})
    assert offline.json(*UP)["changed"] is False


def test_an_import_runs_the_code_but_neither_fetches_nor_builds_it(lab: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, PASSPHRASE)
    lab.run("snapshot", "save", "mine")
    commits = lab.json("status")["commits"]
    with new_installation(lab.stack) as (colleague, folder):
        lab.run("snapshot", "export", "mine", f"{folder}/cloud.halab")
        lab.run("stop")
        colleague("snapshot", "import", folder / "cloud.halab", "--overcommit")
        assert json.loads(colleague("status", "--json"))["commits"] == commits
        with pytest.raises(AssertionError, match="halab builds no code from an import"):
            colleague("preview")
        assert not (folder / "c/git").exists()
    lab.run(*UP)


def test_the_libraries_go_with_the_code(lab: Cli) -> None:
    nova = f"git+file://{lab.folder}/p/nova@{NOVA_REF}"
    change(lab, f"code: [{nova}]")
    (removal,) = lab.json("preview")["own_changes"]
    print(removal)
    assert removal["subject"] == "code.keystone"
    assert [line.split()[0] for line in removal["lines"] if line.endswith("→ (none)")] == ["commit", LIBRARY]
    lab.run(*UP)
    assert keystones_answer(lab) is None
    assert lab.ssh("controller-1", f"find /usr/local/lib/halab -name {LIBRARY}") == ""
    lab.run("status", "--drift")


def test_a_migration_that_is_added_to_a_checkout_in_use_runs(lab: Cli) -> None:
    """The cloud is new, because a node keeps the files with which it has found libraries."""
    lab.down()
    keystone = keystone_source(lab.folder / "p", "2026.1")
    change(lab, "code: [keystone]")
    lab.run(*UP, "--no-verify")
    add_migration(keystone, "CREATE TABLE mine (id INT PRIMARY KEY)")
    lab.run(*UP, "--no-verify")
    assert lab.ssh("controller-1", "mariadb -Ne 'SELECT COUNT(*) FROM keystone.mine'") == "0"
