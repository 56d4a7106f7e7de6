"""`import components`, as released `__main__.py` files have it: in a checkout, and where pip has installed halab."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest

from halab.project import ROOT
from tests.engine import installation

pytestmark = pytest.mark.thorough
SAME_MODULES = """
from components.variant.keys import TOP
from components import plan
import components.services.galera
import halab.components.variant.keys, halab.components.plan
assert components is halab.components and plan is halab.components.plan
assert TOP is halab.components.variant.keys.TOP
assert components.services.galera.__spec__.name == "halab.components.services.galera"
try:
    import components.nothing
except ModuleNotFoundError as error:
    print(error)
"""


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return installation.shared(tmp_path_factory) / "bin" / "python"


def test_in_a_checkout_both_names_give_the_same_modules(tmp_path: Path) -> None:
    said = installation.run(sys.executable, "-c", SAME_MODULES, cwd=tmp_path, PYTHONPATH=f"{ROOT}:{ROOT / 'src'}")
    assert said == "No module named 'components.nothing'\n"


def test_installed_both_names_give_the_same_modules(python: Path, tmp_path: Path) -> None:
    assert installation.run(python, "-c", SAME_MODULES, cwd=tmp_path) == "No module named 'components.nothing'\n"


@pytest.mark.parametrize("files", [("plan.py",), ("plan.py", "__init__.py")], ids=["namespace", "package"])
def test_the_users_own_package_wins_the_name(python: Path, tmp_path: Path, files: tuple[str, ...]) -> None:
    (tmp_path / "components").mkdir()
    for name in files:
        (tmp_path / "components" / name).write_text("OWNER = 'user'\n")
    program = "import halab.components.plan as ours, components.plan as own; print(own.OWNER, ours.plan.__name__)"
    assert installation.run(python, "-c", program, cwd=tmp_path) == "user plan\n"


def test_other_programs_of_the_environment_import_one_small_module(python: Path, tmp_path: Path) -> None:
    program = "import sys; print([name for name in sys.modules if 'halab' in name])"
    assert installation.run(python, "-c", program, cwd=tmp_path) == "['_halab_alias']\n"


def test_the_package_has_its_types_and_cloud_init_and_no_other_top_level_name(python: Path) -> None:
    (packages,) = python.parents[1].glob("lib/*/site-packages")
    assert (packages / "halab/py.typed").is_file()
    assert (packages / "halab/components/cloud-init/base.yaml").is_file()
    assert [path.name for path in packages.iterdir() if "halab" not in path.name and path.suffix != ".pth"] in (
        [],
        ["__pycache__"],
    )


@pytest.mark.parametrize("program", sorted(Path(__file__).with_name("programs").glob("released_main*.py")))
def test_the_installed_command_runs_the_users_released_program(python: Path, tmp_path: Path, program: Path) -> None:
    (tmp_path / "Pulumi.yaml").write_text("name: halab\nruntime: python\n")
    (tmp_path / "extra.py").write_text("open(__file__ + '.ran', 'w').close()\n")
    (tmp_path / "__main__.py").write_text(program.read_text() + "import extra\n")
    homes = {"HALAB_STATE": str(tmp_path / "s"), "HALAB_CACHE": str(tmp_path / "c")}
    preview = json.loads(installation.run(python, "-m", "halab", "preview", "--json", cwd=tmp_path, **homes))
    assert preview["failures"] == []
    assert (tmp_path / "extra.py.ran").exists(), "the program in the user's folder ran"
