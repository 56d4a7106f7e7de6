"""What the tests of releases and upgrades do with a live cloud."""

from __future__ import annotations

import json
import shutil
import sys
from pathlib import Path
from typing import Any

from halab import children
from halab.components.variant.releases import RELEASES
from halab.image import locks
from tests.lab.cli import Cli

#: Prints the unit and the command of each Python in a core service's unit, and whether it has the libraries of $1.
_PROCESSES = r"""
for group in /sys/fs/cgroup/system.slice/{keystone,glance,placement,neutron,cinder,nova}*.service; do
    for pid in $(cat "$group/cgroup.procs" 2>/dev/null); do
        case $(readlink "/proc/$pid/exe") in *python* | *uwsgi*) ;; *) continue ;; esac
        foreign=$(grep -oE '/usr/(lib/python3/dist-packages|local/lib/halab/releases)/[^ ]+' "/proc/$pid/maps" |
            grep -vE "/releases/$1[-/]|/(MySQLdb|ovs)/|/(libvirtmod|rados|rbd)" | head -n 1)
        echo "${group##*/} ${foreign:-new}"
    done
done 2>/dev/null
"""
_MIGRATIONS = "keystone/common/sql/migrations/versions"
_MIGRATION = """from alembic import op
revision, down_revision = 'a1b2c3d4e5f6', '{head}'
def upgrade():
    op.execute('{statement}')
"""


def core_processes(lab: Cli, release: str) -> dict[str, set[str]]:
    """By unit: "new" for a process that has loaded only that release or build, and otherwise a library of another."""
    seen: dict[str, set[str]] = {}
    for node in lab.workspace.topology.nodes:
        for line in lab.ssh(node.name, f"set -- {release}; {_PROCESSES}").splitlines():
            unit, what = line.split()
            seen.setdefault(unit, set()).add(what)
    return seen


def assert_only(lab: Cli, release: str) -> None:
    seen = core_processes(lab, release)
    assert "keystone.service" in seen
    assert {unit: what for unit, what in seen.items() if what != {"new"}} == {}


def keystone_source(project: Path, release: str) -> Path:
    """The source tree of the release's keystone, in the project's folder keystone/."""
    return source_tree(project, "keystone", locked_version("keystone", release))


def add_migration(keystone: Path, statement: str) -> None:
    """Gives keystone's source tree one more expansion, which runs the statement."""
    head = (keystone / _MIGRATIONS / "EXPAND_HEAD").read_text().strip()
    (folder,) = {file.parent for file in (keystone / _MIGRATIONS).glob(f"*/expand/{head}_*.py")}
    (folder / "a1b2c3d4e5f6_mine.py").write_text(_MIGRATION.format(head=head, statement=statement))


def locked_version(name: str, release: str) -> str:
    return locks.versions(RELEASES[release].lock.read_text())[name]


def source_tree(project: Path, name: str, version: str) -> Path:
    """The source tree of a service in that version, in the project's folder of the service's name."""
    download = ("download", "--no-deps", "--use-pep517", "--ignore-requires-python", "--no-binary", name)
    done = children.ask([sys.executable, "-m", "pip", *download, f"{name}=={version}", "-d", project])
    assert done.returncode == 0, done.stderr
    shutil.rmtree(project / name, ignore_errors=True)
    shutil.unpack_archive(project / f"{name}-{version}.tar.gz", project)
    return (project / f"{name}-{version}").rename(project / name)


def rehearsal(lab: Cli, *arguments: str, code: int = 0) -> dict[str, Any]:
    """The result of `halab upgrade`. It prints the phases."""
    result, _ = json.JSONDecoder().raw_decode(lab.run("upgrade", *arguments, "--json", code=code))
    for phase in result["phases"]:
        lost = {probe: seconds for probe, seconds in phase["lost"].items() if seconds}
        print(f"[lab] {phase['name']}: {phase['seconds']} s; {lost}; {phase['created']}; {phase['problem']}")
    print(f"[lab] {result['verdict']} after {result['seconds']} s; lost: {result['lost']}")
    return dict(result)
