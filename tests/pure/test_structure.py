"""Rules of the source's design that import-linter cannot state."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from halab.project import ROOT

SOURCE = sorted((ROOT / "src/halab").rglob("*.py"))
#: One file for each command, service or check.
FLAT_PACKAGES = {"src/halab/cli", "src/halab/verify/checks", "components/services", "components/services/files"}
#: They run on a lab host, among halab's tools or as a hook of libvirt, where halab cannot be imported.
STANDALONE_PROGRAMS = {"helper_program.py", "probe_program.py", "cgroup2.py"}
DOMAIN_TYPES = {"lxc", "qemu", "kvm"}
#: ./halab runs it on a Python that is too old for the rest of halab.
STANDALONE_PACKAGE = ROOT / "src/halab/tools/debian"


def places(files: Iterable[Path], matches: Callable[[ast.AST], bool]) -> list[str]:
    return [
        f"{file.relative_to(ROOT)}:{node.lineno}"
        for file in files
        for node in ast.walk(ast.parse(file.read_text()))
        if matches(node)
    ]


def occurs(source: str, matches: Callable[[ast.AST], bool]) -> bool:
    return any(map(matches, ast.walk(ast.parse(source))))


def names_a_backend(node: ast.AST) -> bool:
    if isinstance(node, ast.Constant):
        return node.value in DOMAIN_TYPES
    if isinstance(node, ast.Attribute):
        return node.attr in ("KVM", "CONTAINERS", "EMULATED", "EMBEDDED")
    if isinstance(node, ast.Tuple | ast.Set | ast.List):
        return any(map(names_a_backend, node.elts))
    return isinstance(node, ast.Name) and node.id == "EMBEDDED"


def asks_which_backend(node: ast.AST) -> bool:
    """Whether it compares with a kind of node or hypervisor, looks one up, or tests the class of an image."""
    if isinstance(node, ast.Compare):
        return any(map(names_a_backend, (node.left, *node.comparators)))
    if isinstance(node, ast.Dict):
        return sum(names_a_backend(key) for key in node.keys if key) > 1
    if isinstance(node, ast.MatchValue):
        return names_a_backend(node.value)
    is_isinstance = isinstance(node, ast.Call) and ast.unparse(node.func) == "isinstance"
    return is_isinstance and ast.unparse(node.args[1]) in ("Tree", "Image")


def drops_an_exception_silently(node: ast.AST) -> bool:
    """Whether it is `suppress`, or a handler that neither raises, nor uses its exception, nor logs it."""
    if isinstance(node, ast.Call):
        return ast.unparse(node.func) in ("suppress", "contextlib.suppress")
    if not isinstance(node, ast.ExceptHandler) or node.name:
        return False
    body = [inner for statement in node.body for inner in ast.walk(statement)]
    raises = any(isinstance(inner, ast.Raise) for inner in body)
    logs = any(isinstance(inner, ast.Call) and ast.unparse(inner.func).startswith("debug.") for inner in body)
    return not raises and not logs


def imports_a_test_module(node: ast.AST) -> bool:
    if isinstance(node, ast.Import):
        modules = [alias.name for alias in node.names]
    elif isinstance(node, ast.ImportFrom):
        modules = [f"{node.module}.{alias.name}" for alias in node.names]
    else:
        return False
    return any(module.startswith("tests.") and ".test_" in module for module in modules)


@pytest.mark.parametrize(
    ("rule", "breaks_it", "keeps_it"),
    [
        (asks_which_backend, "kind is NodeKind.CONTAINERS", "kind.has_own_kernel"),
        (asks_which_backend, "domain_type in ('lxc', 'auto')", "engine == 'cli'"),
        (asks_which_backend, "isinstance(image, Tree)", "isinstance(image, str)"),
        (drops_an_exception_silently, "try: a()\nexcept OSError: pass", "try: a()\nexcept OSError: debug.handled()"),
        (drops_an_exception_silently, "with suppress(OSError): a()", "with ignoring(OSError): a()"),
        (imports_a_test_module, "from tests.pure import test_a", "from tests.pure.support import a"),
    ],
)
def test_each_rule_tells_a_violation_from_good_code(
    rule: Callable[[ast.AST], bool], breaks_it: str, keeps_it: str
) -> None:
    assert occurs(breaks_it, rule)
    assert not occurs(keeps_it, rule)


def test_at_most_ten_places_outside_the_backend_ask_which_kind_of_node_or_hypervisor_they_have() -> None:
    callers = [file for file in SOURCE if not file.is_relative_to(ROOT / "src/halab/backend")]
    branches = places(callers, asks_which_backend)
    print(*branches, sep="\n")
    assert len(branches) <= 10


def test_no_package_has_more_than_twenty_modules() -> None:
    modules = [file for file in (*SOURCE, *(ROOT / "components").rglob("*.py")) if file.name != "__init__.py"]
    sizes = Counter(str(file.parent.relative_to(ROOT)) for file in modules)
    assert {package for package, size in sizes.items() if size > 20} <= FLAT_PACKAGES


def test_no_exception_is_dropped_without_a_line_in_the_debug_log() -> None:
    files = [file for file in SOURCE if file.name not in STANDALONE_PROGRAMS and file.parent != STANDALONE_PACKAGE]
    assert places(files, drops_an_exception_silently) == []


def test_no_test_module_is_imported() -> None:
    """The recorders in tests/released are exempt: they run in the checkout of the release that they record."""
    files = [file for file in (ROOT / "tests").rglob("*.py") if file.parent.name != "released"]
    assert places(files, imports_a_test_module) == []
