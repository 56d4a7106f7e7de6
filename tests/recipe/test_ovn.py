"""Who founds the cluster of OVN's databases, beside a real ovsdb-server for each of the other nodes."""

from __future__ import annotations

import base64
import json
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest

from halab.components.model.secrets import OVN_PEM, Secrets

RECIPE = Path(__file__).resolve().parents[2] / "components" / "services" / "ovn" / "ovn.sh"
SCHEMAS = "/usr/share/ovn"
DATABASE, SCHEMA = "OVN_Southbound", {"name": "OVN_Southbound", "version": "1.0.0", "tables": {}}
FIRST, SECOND, THIRD = MEMBERS = ("127.83.0.1", "127.83.0.2", "127.83.0.3")
PORT, RAFT = 16641, 16644
#: What a leader says of a member and of a node that it sends the log to first.
STATUS = f"""Name: {DATABASE}
Status: cluster member
Adding server acae (acae at ssl:{SECOND}:{RAFT}) (adding: catchup)
Leader: self
Servers:
    0334 (0334 at ssl:{FIRST}:{RAFT}) (self) next_index=3 match_index=24
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    if shutil.which("ovsdb-tool") is None:
        pytest.skip("ovsdb-tool is not installed: its package openvswitch-common makes what is tested here")
    pem = base64.b64decode(Secrets(bytes(32), datetime.now(UTC)).value(OVN_PEM)).decode()
    (tmp_path / "ovn.pem").write_text(pem)
    (tmp_path / "ca.pem").write_text(pem[pem.index("-----BEGIN CERTIFICATE") :])
    (tmp_path / "ovn-sb.ovsschema").write_text(json.dumps(SCHEMA))
    return tmp_path


def make_database(folder: Path, address: str) -> Path:
    """What the node of that address makes of the recipe's start."""
    script = RECIPE.read_text()
    assert SCHEMAS in script
    own = folder / address
    own.mkdir()
    environment = {
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "PEM": str(folder / "ovn.pem"),
        "CA": str(folder / "ca.pem"),
        "FOLDER": str(own),
        "ELECTION": "1000",
        "PORT": str(PORT),
        "MEMBERS": " ".join(MEMBERS),
        "ADDRESS": address,
        "FIRST": "yes" if address == FIRST else "",
    }
    text = f"set -euo pipefail\n{script.replace(SCHEMAS, str(folder))}\nmake_database {DATABASE} {RAFT}"
    subprocess.run(["bash", "-c", text], env=environment, check=True, timeout=100)
    return own / f"{DATABASE}.db"


def founded(database: Path) -> bool:
    """Whether it has a cluster of its own, not only the addresses of one to join."""
    asked = subprocess.run(["ovsdb-tool", "db-cid", database], capture_output=True, text=True, timeout=20)
    return asked.returncode == 0


@contextmanager
def served(folder: Path, address: str, database: Path) -> Iterator[None]:
    tls = [f"--private-key={folder}/ovn.pem", f"--certificate={folder}/ovn.pem", f"--ca-cert={folder}/ca.pem"]
    control = f"--unixctl={database}.ctl"
    command = ["ovsdb-server", str(database), f"--remote=pssl:{PORT}:{address}", control, *tls]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            ask = ["ovsdb-client", *tls, "list-dbs", f"ssl:{address}:{PORT}"]
            deadline = time.monotonic() + 20
            while DATABASE not in subprocess.run(ask, capture_output=True, text=True, timeout=20).stdout:
                assert time.monotonic() < deadline, f"no ovsdb-server at {address}"
                time.sleep(0.05)
            yield
        finally:
            server.terminate()


def test_the_first_node_founds_the_cluster_while_the_others_already_wait_to_join_it(folder: Path) -> None:
    with ExitStack() as others:
        for address in (SECOND, THIRD):
            waiting = make_database(folder, address)
            assert not founded(waiting)
            others.enter_context(served(folder, address, waiting))
        assert founded(make_database(folder, FIRST))


def test_the_first_node_joins_the_cluster_that_another_one_has_kept(folder: Path) -> None:
    kept = folder / "kept.db"
    schema = folder / "ovn-sb.ovsschema"
    subprocess.run(["ovsdb-tool", "create-cluster", kept, schema, f"ssl:{SECOND}:{RAFT}"], check=True, timeout=20)
    with served(folder, SECOND, kept):
        assert not founded(make_database(folder, FIRST))


@pytest.mark.parametrize(("members", "complete"), [(FIRST, True), (f"{FIRST} {SECOND}", False)])
def test_a_node_that_still_gets_the_log_is_no_member_yet(tmp_path: Path, members: str, complete: bool) -> None:
    (tmp_path / "ovn-appctl").write_text(f"#!/bin/sh\ncat <<'EOF'\n{STATUS}EOF\n")
    (tmp_path / "ovn-appctl").chmod(0o755)
    text = f"set -uo pipefail\n{RECIPE.read_text()}\ncomplete {DATABASE} {RAFT}"
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin", "MEMBERS": members}
    asked = subprocess.run(["bash", "-c", text], env=environment, capture_output=True, text=True, timeout=20)
    assert (asked.returncode == 0) is complete, asked.stdout + asked.stderr
