"""What programs that halab starts have of its caller's environment: neither language nor Python settings."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children, tools
from halab.access import ssh
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.stack.keys import Keys
from halab.stack.provenance import versions
from halab.stack.workspace import Workspace

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "src" / "halab"


def test_programs_have_the_caller_s_settings_but_those_of_language_and_python(monkeypatch: pytest.MonkeyPatch) -> None:
    foreign = ("LANG", "LANGUAGE", "LC_TIME", "PYTHONPATH", "PYTHONHOME", "PYTHONWARNINGS", "GIT_DIR")
    for name in foreign:
        monkeypatch.setenv(name, "foreign")
    monkeypatch.setenv("https_proxy", "http://proxy:3128")
    found = children.environment(MORE="1")
    assert not {*foreign} & {*found}
    assert (found["LC_ALL"], found["https_proxy"], found["MORE"]) == ("C.UTF-8", "http://proxy:3128", "1")


def test_root_s_programs_are_found_with_the_path_of_a_cron_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    assert children.search() == tools.around("/usr/bin:/bin:/usr/local/sbin:/usr/sbin:/sbin")
    monkeypatch.delenv("PATH")
    assert "/usr/sbin" in children.search()


def test_a_python_that_halab_starts_finds_halab_and_not_the_caller_s_modules(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "yaml.py").write_text("raise SystemExit('another yaml')")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    command = [sys.executable, "-c", "import yaml, halab.children, halab.components.plan"]
    done = children.ask(command, env=children.environment(**children.modules()))
    assert (done.returncode, done.stderr) == (0, "")


def test_a_program_that_is_not_installed_is_an_answer_and_no_traceback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(children, "_SBIN", ())
    done = children.ask(["git", "--version"])
    assert (done.returncode, done.stderr) == (127, "git is not installed; run ./halab doctor")
    # what is kept of a fault, and of an accepted cloud, says no commit then
    found = versions(Workspace(ROOT, derive(load(ROOT, "collapsed")), tmp_path))
    assert found["halab"] == ""
    assert found["suite"]


def test_a_daemon_keeps_nothing_by_which_a_ci_service_would_find_and_end_it(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("JENKINS_NODE_COOKIE", "BUILD_ID", "RUNNER_TRACKING_ID", "CI_JOB_ID", "TMPDIR", "LD_PRELOAD"):
        monkeypatch.setenv(name, "of-the-job")
    assert {*children.daemons()} == {"PATH", "LC_ALL"}


def test_every_program_is_started_by_the_one_module_for_it_or_with_its_environment() -> None:
    # These are programs themselves, or parts of one, and cannot import that module.
    programs = ("host/firewall_trial.py", "verify/tempest/runner.py", "tools/debian/hosts_apt.py")
    apart = [SOURCE / name for name in ("children.py", *programs)]
    assert [line for file in sorted(SOURCE.rglob("*.py")) if file not in apart for line in begun(file)] == []


def begun(file: Path) -> Iterator[str]:
    """Where a file starts a program by itself, in an environment that it does not name."""
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            called = ast.unparse(node.func)
            own = called.startswith("subprocess.") and not called.endswith(("TimeoutExpired", "CompletedProcess"))
            spawned = called.startswith(("asyncio.create_subprocess", "os.popen", "os.system", "os.spawn"))
            if own or (spawned and not any(word.arg == "env" for word in node.keywords)):
                yield f"{file.relative_to(SOURCE)}:{node.lineno}: {called}"


def test_ssh_finds_its_files_in_a_home_with_a_space(tmp_path: Path) -> None:
    workspace = Workspace(ROOT, Workspace.load(ROOT, "cloned").topology, tmp_path.parent / "a b")
    keys = Keys.create("cloned", workspace.state)
    said = children.ask([*ssh.command(Keys.of(workspace), workspace.topology.nodes[0]), "-G"]).stdout.splitlines()
    assert {f"identityfile {keys.client}", f"userknownhostsfile {keys.known_hosts}"} <= set(said)
