"""Imports the Python files of a stack's extensions. This is the only place that runs their code.

An existing cloud's extensions are in `topology.stack.extensions`. `Workspace.extensions()` has those that the user's
stack file names now, so that a new fault needs no `up`.
"""

from __future__ import annotations

import hashlib
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

from halab.components.variant.extension import Extension as Extension
from halab.components.variant.extension.manifest import ExtensionError as ExtensionError
from halab.components.variant.problems import Problem, StackError, shown
from halab.components.variant.values import Wrong

#: The name by which `module` finds the package itself.
PACKAGE = "__init__"


def folder_of(extension: Extension) -> Path:
    """Raises ExtensionError for an extension that is gone, or that only an imported snapshot knows of."""
    if not extension.source:
        rule = f"{extension.service} came with an imported snapshot; name its extension in the stack file, and run up"
        raise ExtensionError("extensions", [rule])
    try:
        return extension.locate()
    except Wrong as wrong:
        ((value, rule),) = wrong.faults
        raise ExtensionError("extensions", [Problem((), shown(value, 200), rule)]) from None


def module(extension: Extension, name: str) -> ModuleType | None:
    """The extension's file NAME.py, imported; None if it has none. Raises ExtensionError."""
    file = folder_of(extension) / f"{name}.py"
    if not file.is_file():
        return None
    with blamed(file), _without_bytecode():
        package = extension.package or _package_for(file.parent)
        return import_module(package if name == PACKAGE else f"{package}.{name}")


@contextmanager
def blamed(file: Path) -> Iterator[None]:
    """Turns an error in the block into an ExtensionError with the last line that ran in the folder of `file`."""
    try:
        yield
    except StackError:
        raise
    except SyntaxError as error:
        problem = Problem((), "", f"SyntaxError: {error.msg}", error.lineno or 0)
        raise ExtensionError(error.filename or str(file), [problem]) from None
    except (Exception, SystemExit) as error:
        frames = traceback.extract_tb(error.__traceback__)
        own_frames = [frame for frame in frames if Path(frame.filename).is_relative_to(file.parent)]
        reason = " ".join(f"{type(error).__name__}: {error}".split())
        if not own_frames:
            raise ExtensionError(str(file), [reason]) from error
        last = own_frames[-1]
        raise ExtensionError(last.filename, [Problem((), "", reason, last.lineno or 0)]) from error


def _package_for(folder: Path) -> str:
    """Make a folder importable as a package, and return its name. Two folders of one name get different ones."""
    name = f"halab_extension_{hashlib.sha256(bytes(folder)).hexdigest()[:12]}"
    if name in sys.modules:
        return name
    init = folder / f"{PACKAGE}.py"
    spec = spec_from_file_location(name, init) if init.is_file() else ModuleSpec(name, None, is_package=True)
    assert spec is not None
    spec.submodule_search_locations = [str(folder)]
    package = module_from_spec(spec)
    sys.modules[name] = package
    try:
        if init.is_file() and spec.loader:
            spec.loader.exec_module(package)
    except BaseException:
        del sys.modules[name]
        raise
    return name


@contextmanager
def _without_bytecode() -> Iterator[None]:
    """halab often runs as root, and must not leave a __pycache__ of root's in the user's folder."""
    before = sys.dont_write_bytecode
    sys.dont_write_bytecode = True
    try:
        yield
    finally:
        sys.dont_write_bytecode = before
