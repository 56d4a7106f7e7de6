"""What a Pulumi user expects of a project, tried with the official CLI."""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from halab.admission import admission
from halab.components.model.topology import derive
from halab.components.variant import Variant, load
from halab.image.cache import cache_root
from halab.selftest.checkout import copy_checkout
from halab.stack.workspace import Workspace
from tests import snippets
from tests.engine.cli import build, home
from tests.engine.noted_stack import ROOT
from tests.engine.notes import NOTES
from tests.learned import lend_tools

pytestmark = [pytest.mark.early(5), *build.needed(), pytest.mark.timeout(900)]
Run = Callable[..., str]


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return home.make(tmp_path_factory.mktemp("pulumi") / "home")


@pytest.fixture
def run(installed: Path, state: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Runs a shell's text in a folder, on a host with nothing of halab's but its Python, and gives what it says."""
    for name in ("HALAB_STACK", "HALAB_PROJECT", "PULUMI_CONFIG_PASSPHRASE_FILE"):
        monkeypatch.delenv(name, raising=False)
    cache = tmp_path / "cache"
    cache.mkdir()
    (cache / "venv").symlink_to(Path(sys.prefix).resolve().parent)
    environment = {
        **os.environ,
        "PATH": f"{installed / 'bin'}:{os.environ['PATH']}",
        "PULUMI_HOME": str(installed),
        "PULUMI_SKIP_UPDATE_CHECK": "true",
        "PULUMI_CONFIG_PASSPHRASE": "a test's",
        "PULUMI_BACKEND_URL": f"file://{state}/pulumi",
        "HALAB_STATE": str(state),
        "HALAB_CACHE": str(lend_tools(cache)),
        "HALAB_LIBVIRT_URI": "test:///default",
        "HALAB_DOMAIN_TYPE": "qemu",
        NOTES: str(tmp_path / "notes"),
    }
    (state / "pulumi").mkdir(parents=True)

    def call(text: str, folder: Path) -> str:
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", text],
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return call


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """With everything that is tracked here, as it is now."""
    folder = tmp_path_factory.mktemp("clone")
    copy_checkout(ROOT, folder)
    author = ["-c", "user.name=a", "-c", "user.email=a@example.org"]
    for command in (["init", "--quiet"], ["add", "--all"], [*author, "commit", "--quiet", "--message=all"]):
        subprocess.run(["git", *command], cwd=folder, check=True)
    return folder


@pytest.fixture
def checkout(clone: Path, tmp_path: Path) -> Path:
    """A copy of the clone in which the program can run."""
    folder = tmp_path / "checkout"
    subprocess.run(["cp", "-a", clone, folder], check=True)
    home.share_environment(folder)
    return folder


def test_pulumi_accepts_halabs_stack_files_and_shows_what_it_describes(run: Run, checkout: Path) -> None:
    (checkout / "__main__.py").write_text("")
    run("pulumi stack init any", checkout)
    for name in Variant:
        run(f"pulumi preview --stack any --config-file stacks/Pulumi.{name}.yaml", checkout)
    shown = json.loads(run("pulumi config --stack any --json --config-file stacks/Pulumi.endpoint.yaml", checkout))
    assert shown["halab:stack"]["objectValue"]["variant"] == "endpoint"


def test_what_is_no_description_is_refused_by_name(run: Run, checkout: Path) -> None:
    (checkout / "stacks" / "Pulumi.any.yaml").write_text("config: {halab:stack: collapsed}\n")
    run("pulumi stack init any", checkout)
    with pytest.raises(AssertionError, match="configuration key 'stack' must be of type 'object'"):
        run("pulumi preview --stack any", checkout)


def test_the_manuals_commands_leave_the_checkout_as_it_was(run: Run, checkout: Path) -> None:
    _login, create, update = snippets.commands("docs/guides/pulumi.md", "stack init alice")
    commands = f"{create}; {update.replace('pulumi up', 'pulumi preview')}"
    assert "to create" in run(commands, checkout)
    assert run("git status --porcelain", checkout) == ""


def test_pulumi_new_makes_a_project_whose_stacks_can_be_brought_up(run: Run, clone: Path, tmp_path: Path) -> None:
    for name in ("halab", "mine"):
        folder = tmp_path / name
        # without a stack, for which it would install a Python environment
        said = run(f"pulumi new {clone} --generate-only --yes --name {name} --dir {folder}", tmp_path)
        assert "pulumi stack init NAME && pulumi up" in said
        home.share_environment(folder)
        assert "to create" in run("pulumi stack init collapsed; pulumi preview", folder)
    assert "collapsed" in run("./halab preview --model", tmp_path / "halab")


def test_a_venv_that_an_early_pulumi_up_has_left_fails_the_cli_until_halab_has_run(run: Run, checkout: Path) -> None:
    (checkout / ".venv").unlink()
    subprocess.run([sys._base_executable, "-m", "venv", "--without-pip", checkout / ".venv"], check=True)
    (checkout / "__main__.py").write_text("import pulumi_libvirt")
    with pytest.raises(AssertionError, match="No module named pip"):
        run("pulumi stack init collapsed; pulumi preview", checkout)
    assert "to create" in run("./halab --version; pulumi preview", checkout)


def test_pulumi_tells_what_a_stack_is_and_whose(run: Run, checkout: Path, state: Path) -> None:
    run("pulumi stack init endpoint", checkout)
    with admission.by_hand(Workspace(checkout, derive(load(checkout, "endpoint")), state), {}, "test:///default", int):
        found = json.loads(run("pulumi stack tag ls --stack endpoint --json", checkout))
    assert found.keys() == {"architecture", "owner", "created"}
    assert "endpoint" in run("pulumi stack ls --tag architecture=endpoint", checkout)


@pytest.fixture(scope="module")
def packs_python() -> Path:
    """The environment that `pulumi install` makes for the policy pack, made once for each Python."""
    wanted = ROOT / "policy" / "requirements.txt"
    folder = cache_root() / "policy" / hashlib.sha256(wanted.read_bytes() + sys.version.encode()).hexdigest()[:16]
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "ready").exists():
            subprocess.run([sys.executable, "-m", "venv", "--clear", folder / "venv"], check=True)
            pip = [str(folder / "venv/bin/pip"), "install", "--quiet", "--disable-pip-version-check"]
            subprocess.run([*pip, "--requirement", str(wanted)], check=True)
            (folder / "ready").touch()
    return folder / "venv"


def test_a_preview_with_the_policy_pack_says_what_to_object_to_and_fails_where_it_is_to(
    run: Run, checkout: Path, packs_python: Path
) -> None:
    (checkout / "policy" / ".venv").symlink_to(packs_python)
    (checkout / "__main__.py").write_text("")  # the pack looks at what the stack's configuration means
    (checkout / "strict.json").write_text('{"all": "mandatory", "voters-on-one-host": "disabled"}')
    preview = "pulumi preview --stack collapsed --policy-pack policy --policy-pack-config strict.json"
    run("pulumi stack init collapsed", checkout)
    assert "halab@v0.1.0" in run(preview, checkout)
    file = checkout / "stacks" / "Pulumi.collapsed.yaml"
    file.write_text(file.read_text().replace("count: 3", "count: 1").replace("roles:", "trial: true\n    roles:"))
    with pytest.raises(AssertionError, match=r"mandatory.*no-single-node") as failed:
        run(preview, checkout)
    assert "Set roles.controller.count to 3, without trial." in str(failed.value)


def test_the_policy_pack_sees_the_hosts_on_which_the_program_puts_the_nodes(
    run: Run, checkout: Path, packs_python: Path
) -> None:
    (checkout / "policy" / ".venv").symlink_to(packs_python)
    (checkout / "__main__.py").write_text(
        "import pulumi, pulumi_libvirt as lv\n"
        "host = pulumi.ResourceOptions(provider=lv.Provider('two', uri='qemu+ssh://root@lab-2.invalid/system'))\n"
        "for n in (1, 2): lv.Domain(f'controller-{n}-domain', name=f'controller-{n}', opts=host)\n"
    )
    run("cp stacks/examples/Pulumi.three-hosts.yaml stacks; pulumi stack init three-hosts", checkout)
    assert "When host lab-2 is lost" in run("pulumi preview --policy-pack policy", checkout)
