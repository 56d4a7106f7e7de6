"""./halab from end to end, in the environments that its callers have."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from halab.embedded.engine.storage.cipher import Cipher
from halab.project import ROOT
from halab.selftest.checkout import copy_checkout
from tests.learned import lend_tools

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(
        os.geteuid() != 0 or not Path(sys.prefix, ".ready").exists(), reason="needs root and the launcher's environment"
    ),
]
#: Of no user of this host, so that no other process counts against its limits.
UID = 61234
USER = ("setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups")


@dataclass(frozen=True)
class Caller:
    """Has nothing in its environment but the place of halab's cache and state."""

    folder: Path

    @property
    def checkout(self) -> Path:
        return self.folder / "checkout"

    def run(self, line: str, code: int = 0, by: Sequence[str] = (), **environment: str) -> str:
        own = {"PATH": "/usr/bin:/bin", "HALAB_CACHE": f"{self.folder}/cache", "HALAB_STATE": f"{self.folder}/s"}
        command = [*by, str(self.checkout / "halab"), *line.split()]
        done = subprocess.run(
            command, env=own | environment, cwd=self.folder, input=b"", capture_output=True, timeout=60
        )
        said = (done.stdout + done.stderr).decode("latin-1")
        assert done.returncode == code, said
        assert "Traceback" not in said
        return said


@pytest.fixture(scope="module")
def caller() -> Iterator[Caller]:
    with tempfile.TemporaryDirectory(prefix="hl") as name:
        made = Caller(Path(name))
        copy_checkout(ROOT, made.checkout)
        (made.folder / "cache/pycache").mkdir(parents=True)
        (made.folder / "cache/venv").symlink_to(Path(sys.prefix).resolve().parent)
        lend_tools(made.folder / "cache")
        (made.folder / "s").mkdir()
        subprocess.run(["chown", "-R", f"{UID}:{UID}", name], check=True)
        yield made


def test_under_sudo_nothing_in_the_checkout_becomes_root_s(caller: Caller) -> None:
    for line in ("new mine", "preview -s mine"):
        caller.run(line, SUDO_UID=str(UID), SUDO_GID=str(UID))
    assert [path for path in caller.checkout.rglob("*") if path.lstat().st_uid != UID] == []


@pytest.mark.parametrize(("language", "charset"), [("en_US", "ISO-8859-1"), ("de_DE", "UTF-8")])
def test_every_locale_gets_what_it_can_show(caller: Caller, language: str, charset: str) -> None:
    subprocess.run(["localedef", "-i", language, "-f", charset, caller.folder / language], check=True)
    said = {
        line: caller.run(line, LOCPATH=str(caller.folder), LC_ALL=language).encode("latin-1")
        for line in ("preview", "graph --kind steps", "fault list", "up --help", "graph --format svg")
    }
    assert ("≤" if charset == "UTF-8" else "<=") in said["fault list"].decode(charset)
    assert "</svg>" in said["graph --format svg"].decode()


def test_the_caller_s_python_settings_count_for_nothing(caller: Caller) -> None:
    (caller.folder / "yaml.py").write_text("raise ImportError")
    said = caller.run("preview --json", PYTHONPATH=str(caller.folder), PYTHONHOME="/nowhere", PYTHONWARNINGS="error")
    assert '"failures": []' in said


def test_a_checkout_whose_path_has_a_colon_works(caller: Caller) -> None:
    moved = caller.folder / "job:1" / "checkout"
    copy_checkout(ROOT, moved)
    other = Caller(moved.parent)
    folders = {"HALAB_CACHE": f"{caller.folder}/cache", "HALAB_STATE": f"{caller.folder}/s"}
    assert '"failures": []' in other.run("preview --json", **folders)


def test_pulumi_install_can_use_the_venv_and_it_has_halab_s_packages(caller: Caller, tmp_path: Path) -> None:
    copy_checkout(ROOT, tmp_path / "checkout")
    venv = tmp_path / "checkout/.venv"
    venv.symlink_to(Path(sys.prefix).resolve())  # as halab 0.2.0 left it
    Caller(tmp_path).run("--version", HALAB_CACHE=f"{caller.folder}/cache", HALAB_STATE=f"{caller.folder}/s")
    # What `pulumi install` runs first; Python refuses a link.
    subprocess.run([sys._base_executable, "-m", "venv", "--without-pip", venv], check=True)
    subprocess.run([venv / "bin/python", "-I", "-c", "import pulumi_libvirt, lxml"], check=True)


def test_new_fills_a_file_that_pulumi_stack_init_wrote_and_keeps_its_salt(caller: Caller) -> None:
    file = caller.checkout / "stacks/Pulumi.dev.yaml"
    file.write_text("encryptionsalt: v1:a:v1:b:c\n")
    os.chown(file, UID, UID)
    caller.run("new dev --variant keepalived")
    written = yaml.safe_load(file.read_text())
    assert (written["encryptionsalt"], written["config"]["halab:stack"]["variant"]) == ("v1:a:v1:b:c", "keepalived")
    assert "already exists" in caller.run("new dev", 2)


def test_a_tilde_that_no_shell_has_expanded_is_the_home(caller: Caller) -> None:
    said = caller.run("list --json", HOME=str(caller.folder), HALAB_STATE="~/other", HALAB_CACHE="~/cache")
    assert f"{caller.folder}/other" in {row["state"] for row in json.loads(said)["stacks"]}
    assert not (caller.folder / "~").exists()


@pytest.mark.parametrize(
    "setting", ["HALAB_SNAPSHOT_LIMIT=40G", "HALAB_DOMAIN_TYPE=xen", "HALAB_STATE=~no-one/s", "HALAB_CACHE=~no-one"]
)
def test_a_bad_setting_is_one_line_before_anything_starts(caller: Caller, setting: str) -> None:
    name, _, value = setting.partition("=")
    (line,) = caller.run("new never", 2, ("env", setting)).splitlines()
    assert f"{name}: '{value}': " in line
    assert not (caller.checkout / "stacks/Pulumi.never.yaml").exists()


@pytest.mark.parametrize(("line", "place"), [("new never", "stacks"), ("compare --write", "docs/comparison.json")])
def test_a_checkout_that_the_user_may_not_write_in_is_one_line(caller: Caller, line: str, place: str) -> None:
    os.chown(caller.checkout / place, 0, 0)
    (said,) = caller.run(line, 2, USER).splitlines()
    os.chown(caller.checkout / place, UID, UID)
    assert f"{place}: this user may not write there" in said


@pytest.mark.parametrize("limit", ["--nproc=12", "--nproc=40", "--as=600000000"])
def test_with_too_few_threads_or_too_little_memory_a_preview_ends_and_says_so(caller: Caller, limit: str) -> None:
    assert "ulimit" in caller.run("preview", 2, ("prlimit", limit, *USER))


def test_doctor_tells_of_a_full_state_folder_among_its_rows_and_leaves_nothing_there(caller: Caller) -> None:
    # A full folder cannot keep the result of the KVM probe, which takes up to ten seconds. So the device is hidden.
    fill = "touch none; [ ! -e /dev/kvm ] || mount --bind -r none /dev/kvm; "
    fill += 'mount -t tmpfs -o size=4k tmpfs s && echo >s/full && { "$@"; [ $? = 2 ] && [ "$(ls -A s)" = full ]; }'
    rows = json.loads(caller.run("doctor --json", 0, ("unshare", "--mount", "sh", "-c", fill, "sh")))["checks"]
    assert {("state", "fail"), ("privilege", "ok")} <= {(row["name"], row["verdict"]) for row in rows}


@pytest.mark.parametrize("ten", ["10.0.0.0/8", "10.0.0.0/9 10.128.0.0/9"])
def test_a_new_stack_has_networks_whatever_a_vpn_routes(caller: Caller, ten: str) -> None:
    routes = f'for to in {ten} 172.16.0.0/12 192.168.0.0/16; do ip route add blackhole $to; done; exec "$@"'
    assert "no other network is free" not in caller.run(
        f"new vpn{len(ten)}", 0, ("unshare", "--net", "sh", "-ec", routes, "sh")
    )


def test_a_file_with_tabs_and_another_project_s_secret_is_the_same_cloud(caller: Caller) -> None:
    theirs, tree = Cipher.new("theirs"), yaml.safe_load((ROOT / "stacks/Pulumi.collapsed.yaml").read_text())
    tree["config"]["aws:secretKey"] = {"secure": theirs.encrypt("hunter2")}
    text = yaml.safe_dump({**tree, "encryptionsalt": theirs.salt}).replace(": ", ":\t").replace("\n", "\t\n")
    (caller.checkout / "stacks/Pulumi.shared.yaml").write_text(text)
    assert "'aws:secretKey' is encrypted, and halab needs none of it" in caller.run("preview -s shared")
