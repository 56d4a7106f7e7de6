"""Debian 13 as a host, with nothing installed but apt and Python: one story, in order."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children
from halab.image import build, spec
from halab.project import ROOT
from halab.selftest.checkout import copy_checkout
from tests import hosts_python
from tests.lab.cli import LIMIT

pytestmark = [
    pytest.mark.long("api"),
    pytest.mark.timeout(LIMIT),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]
USER = "runuser -u dev --"


@pytest.fixture(scope="module")
def host() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        subprocess.run(["cp", "-a", build([spec.DEBIAN])[0] / "root", name], check=True)
        hosts_python.install(Path(name, "root"))
        copy_checkout(ROOT, Path(name, "root/srv/halab"))
        yield Path(name, "root")


def on(host: Path, script: str, *codes: int) -> str:
    # Nice, because the clouds beside it have timers.
    done = children.ask(["nice", Path(__file__).with_name("other_host.sh"), host, "sh", "-ec", script], timeout=LIMIT)
    assert done.returncode in (codes or (0,)), done.stdout[-4000:] + done.stderr[-4000:]
    return done.stdout + done.stderr


def failed(host: Path, who: str = "") -> dict[str, str]:
    """What doctor says to mend, but for room: other tests' clouds take that."""
    rows = json.loads(on(host, f"{who} ./halab doctor --json 2>/dev/null", 0, 2))["checks"]
    return {
        row["name"]: row["mend"] for row in rows if row["verdict"] == "fail" and row["name"] not in ("room", "disk")
    }


def test_halab_sets_its_tools_up_without_a_terminal_a_home_or_git_and_installs_nothing(host: Path) -> None:
    of_apt = "find /var/lib/dpkg/status /etc/apt -type f -exec cksum {} +"
    before = on(host, of_apt)
    on(host, "PYTHONHOME=/none ./halab doctor --yes", 0, 2)
    # The mirror ends it where the images would begin.
    said = on(host, "HALAB_MIRROR=file:/none ./halab up --overcommit", 2)
    assert "a mirror with dists/trixie/InRelease is needed" in said
    on(host, "./halab down")
    assert failed(host) == {}
    assert on(host, of_apt) == before


def test_a_user_builds_an_image_once_the_admin_has_done_what_doctor_says(host: Path) -> None:
    on(host, "apt-get -q update; apt-get -qy install passwd")
    on(host, "useradd --create-home --home-dir '/home/a b' --key SUB_UID_COUNT=0 dev")
    on(host, f"{USER} install -d '/home/a b/.cache/halab'; ln -s /var/cache/halab/venv '/home/a b/.cache/halab'")
    on(host, f"{USER} ./halab doctor --yes", 2)
    for lacking in ("uidmap", "subuids"):
        mend = failed(host, USER)["image build"]
        (line,) = on(host, f"{USER} ./halab image build gateway", 2).splitlines()
        assert lacking in mend
        assert mend in line
        on(host, f"yes | {mend.removeprefix('ask the admin for: ')}")
    on(host, f"{USER} ./halab image build gateway")
    assert len(list(host.glob("home/a b/.cache/halab/images/gateway-*/root.qcow2"))) == 1
