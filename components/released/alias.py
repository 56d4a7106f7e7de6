"""`components` as a second name of `halab.components`, for copies of released `__main__.py` files.

pip installs this file as the top-level module `_halab_alias`, and alias.pth imports it in every Python process of the
environment. So it imports nothing until a program asks for `components`.

PYTEST_DONT_REWRITE, or every pytest run would warn that this module was imported before it.
"""

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from types import ModuleType

_OLD, _NEW = "components", "halab.components"


def offer() -> None:
    """Let `import components` find halab's package where the program has no package of that name."""
    if not any(isinstance(finder, _LastResort) for finder in sys.meta_path):
        sys.meta_path.append(_LastResort())


def adopt() -> None:
    """Make `components` and each of its modules the same object as in `halab.components`."""
    _alias(_OLD)
    if not any(isinstance(finder, _Submodules) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Submodules())


class _LastResort:
    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return _spec(name) if name == _OLD else None


class _Submodules:
    """Comes before Python's own finder, which would load each file a second time under the old name."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not name.startswith(f"{_OLD}.") or sys.modules.get(_OLD) is not sys.modules.get(_NEW):
            return None
        from importlib.util import find_spec

        return _spec(name) if find_spec(f"halab.{name}") else None


def _spec(name: str) -> ModuleSpec:
    from importlib.abc import Loader
    from importlib.machinery import ModuleSpec

    class AliasLoader(Loader):
        def exec_module(self, module: ModuleType) -> None:
            if name == _OLD:
                adopt()
            else:
                _alias(name)

    return ModuleSpec(name, AliasLoader())


def _alias(name: str) -> None:
    """An import returns whatever `sys.modules` holds after the module was executed."""
    from importlib import import_module

    sys.modules[name] = import_module(f"halab.{name}")
