"""halab_start for real: a small service is prepared as the image's build does it, then started by another Python."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from halab.components.variant import Service

SOURCES = Path(__file__).resolve().parents[2] / "images" / "start" / "halab_start"
FILES = {
    "placement/__init__.py": "",
    "placement/app.py": """
import re
import stevedore._cache
from oslo_vmware import api

NAME = re.compile(r"(?P<first>[a-zß]+) (\\d+)", re.IGNORECASE)


def setting():
    return api.SETTING
""",
    "neutron/__init__.py": "",
    "neutron/db/__init__.py": "",
    "neutron/db/ovn_hash_ring_db.py": """
written = []


def touch_node(context, node_uuid):
    written.append(node_uuid)
""",
    "oslo_policy/__init__.py": "",
    "oslo_policy/policy.py": """
class Enforcer:
    rules, looks = None, 0

    def load_rules(self, force_reload=False):
        self.rules = {"rule": "it"}
        self.looks += 1
""",
    "oslo_service/__init__.py": "",
    "oslo_service/backend/__init__.py": "",
    "oslo_service/backend/eventlet/__init__.py": "",
    "oslo_service/backend/eventlet/service.py": """
class ProcessLauncher:
    def __init__(self, conf, wait_interval=0.01, restart_method="reload"):
        self.seen = conf, wait_interval, restart_method
""",
    "oslo_vmware/__init__.py": "",
    "oslo_vmware/api.py": "import sys\nsys.api_ran = True\nSETTING = 7\n",
    "placement-1.dist-info/entry_points.txt": "[drivers]\nfile = a:b\n",
    "stevedore/__init__.py": "",
    "stevedore/_cache.py": """
import sys


def _build_cacheable_data():
    sys.scanned = True
    groups = {"drivers": [("file", "a:b", "drivers")]}
    return {"groups": groups, "sys.executable": sys.executable, "sys.prefix": sys.prefix}
""",
}
BEGIN = """
import sys
import halab_start
from halab_start import prepared
prepared.FILE, halab_start.EMULATED = sys.argv[1:3]
halab_start.install()
"""
START = """
import gc, json, re
if sys.argv[3:]:
    re._parser.parse = None  # nothing can be compiled any more
import placement.app as app
from stevedore._cache import _build_cacheable_data

match = app.NAME.fullmatch("STRASSE 12")
print(json.dumps({
    "loader": type(app.__loader__).__name__,
    "file": app.__file__,
    "pattern": [app.NAME.pattern, app.NAME.flags, app.NAME.groups, match["first"], match[2]],
    "entry points": _build_cacheable_data(),
    "scanned": hasattr(sys, "scanned"),
    "gc": gc.get_threshold(),
    "patches": "halab_start.emulated" in sys.modules,
    "early": hasattr(sys, "api_ran"),
    "setting": app.setting(),
}))
"""
TOUCH = """
from neutron.db import ovn_hash_ring_db as ring

for row in range(5):
    ring.touch_node(None, "first")
    ring.touch_node(None, "second")
print(*ring.written)
"""
LOOK = """
import time
import neutron
from oslo_policy.policy import Enforcer

def looks(**options):
    enforcer.load_rules(**options)
    return enforcer.looks

enforcer = Enforcer()
print(looks(), looks(), looks(force_reload=True), looks(), end=" ")
enforcer.rules.clear()
print(looks(), looks(), end=" ")
later = time.monotonic() + 11
time.monotonic = lambda: later
print(looks(), looks())
"""

COUNT = """
from oslo_service.backend.eventlet.service import ProcessLauncher

print(*ProcessLauncher("conf", restart_method="mutate").seen, *ProcessLauncher("conf", wait_interval=5).seen)
"""
UNDER_UWSGI = """
import gc, types
uwsgi = sys.modules["uwsgi"] = types.ModuleType("uwsgi")
print(gc.get_threshold()[0])
import placement.app
print(gc.get_threshold()[0])
uwsgi.post_fork_hook()
print(gc.get_threshold()[0])
"""

IMPORTED = (
    "placement.app",
    "neutron.db.ovn_hash_ring_db",
    "oslo_policy.policy",
    "oslo_service.backend.eventlet.service",
)


class Guest:
    def __init__(self, root: Path) -> None:
        self.packages, self.prepared = root / "dist-packages", root / "start"
        self.emulated, self.local = root / "emulated", root / "local" / "dist-packages"
        shutil.copytree(SOURCES, self.packages / SOURCES.name, ignore=shutil.ignore_patterns("__pycache__"))
        with (self.packages / "halab_start/__init__.py").open("a") as file:  # as prepare.sh does
            file.write(f"PACKAGES += {tuple(filter(None, (one.facts.start_package for one in Service)))}\n")
        for name, text in FILES.items():
            (self.packages / name).parent.mkdir(parents=True, exist_ok=True)
            (self.packages / name).write_text(text)
        self.script = root / "placement-api"
        self.script.write_text(f"import {', '.join(IMPORTED)}\n")

    def python(self, *arguments: str) -> bytes:
        environment = {**os.environ, "PYTHONPATH": f"{self.local}:{self.packages}", "PYTHONDONTWRITEBYTECODE": "1"}
        return subprocess.run([sys.executable, *arguments], env=environment, check=True, stdout=subprocess.PIPE).stdout

    def begin(self, program: str, *arguments: str) -> str:
        """What a program prints that begins from what was prepared."""
        return self.python("-c", BEGIN + program, str(self.prepared), str(self.emulated), *arguments).decode()

    def start(self, *arguments: str) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.begin(START, *arguments))
        return found


@pytest.fixture
def guest(tmp_path: Path) -> Guest:
    made = Guest(tmp_path)
    made.prepared.write_bytes(made.python("-m", "halab_start", str(made.script)))
    return made


@pytest.fixture
def emulated(guest: Guest) -> Guest:
    guest.emulated.touch()
    return guest


@pytest.fixture(params=["native", "emulated"])
def either(guest: Guest, request: pytest.FixtureRequest) -> Guest:
    if request.param == "emulated":
        guest.emulated.touch()
    return guest


def test_outside_emulation_a_service_starts_as_it_does_without_the_caches(guest: Guest) -> None:
    cached = guest.start("nothing is compiled")
    plain = json.loads(guest.python("-c", f"import sys\n{START}"))
    assert (cached.pop("scanned"), plain.pop("scanned")) == (False, True)
    assert (cached.pop("loader"), plain.pop("loader")) == ("PreparedLoader", "SourceFileLoader")
    assert cached == plain


def test_garbage_is_collected_as_usual_once_uwsgi_has_loaded_the_application(either: Guest) -> None:
    before, loading, after = either.begin(UNDER_UWSGI).split()
    assert before == after != loading


def test_outside_emulation_no_module_is_patched(guest: Guest) -> None:
    assert guest.begin(TOUCH) == " ".join(["first second"] * 5) + "\n"
    assert guest.begin(LOOK) == "1 2 3 4 5 6 7 8\n"
    assert guest.begin(COUNT) == "conf 0.01 mutate conf 5 reload\n"


def test_under_emulation_a_service_starts_from_prepared_code_and_loads_rare_modules_late(emulated: Guest) -> None:
    found = emulated.start("nothing is compiled")
    assert (found["loader"], found["scanned"], found["early"], found["setting"]) == ("PreparedLoader", False, False, 7)


def test_a_source_file_edited_in_the_guest_is_the_one_that_runs(either: Guest) -> None:
    with (either.packages / "placement" / "app.py").open("a") as file:
        file.write('NAME = re.compile("(?P<first>[A-Z]+) (1)2")\n')
    assert either.start()["pattern"][-1] == "1"


def test_a_package_earlier_on_the_path_is_the_one_that_runs(either: Guest) -> None:
    for package in ("placement", "oslo_vmware"):
        shutil.copytree(either.packages / package, either.local / package)
    (either.local / "oslo_vmware" / "api.py").write_text("import sys\nsys.api_ran = True\nSETTING = 8\n")
    found = either.start()
    assert (found["file"], found["loader"]) == (str(either.local / "placement" / "app.py"), "SourceFileLoader")
    assert (found["early"], found["setting"]) == (True, 8)


def test_a_users_copy_of_a_module_is_not_patched_even_under_emulation(emulated: Guest) -> None:
    shutil.copytree(emulated.packages / "oslo_policy", emulated.local / "oslo_policy")
    assert emulated.begin(LOOK) == "1 2 3 4 5 6 7 8\n"


@pytest.mark.parametrize("folder", ["dist-packages/placement-1", "dist-packages/new-1", "local/dist-packages/new-1"])
def test_entry_points_that_were_edited_or_installed_are_read(either: Guest, tmp_path: Path, folder: str) -> None:
    (tmp_path / f"{folder}.dist-info").mkdir(parents=True, exist_ok=True)
    (tmp_path / f"{folder}.dist-info" / "entry_points.txt").write_text("[drivers]\nother = c:d\n")
    assert either.start()["scanned"]


def test_another_build_of_python_uses_nothing_that_was_prepared(emulated: Guest) -> None:
    found = json.loads(emulated.begin(f"sys.version += '+'\n{START}"))
    assert (found["loader"], found["scanned"]) == ("SourceFileLoader", True)


def test_under_emulation_neutron_writes_one_heartbeat_however_many_rows_ovn_changes(emulated: Guest) -> None:
    assert emulated.begin(TOUCH) == "first second\n"


def test_under_emulation_policy_files_are_checked_every_ten_seconds(emulated: Guest) -> None:
    assert emulated.begin(LOOK) == "1 1 2 2 3 3 4 4\n"


def test_under_emulation_a_launcher_looks_for_ended_processes_every_second(emulated: Guest) -> None:
    assert emulated.begin(COUNT) == "conf 1 mutate conf 5 reload\n"
