"""The root in which the tests run: a Debian 13 in the cache with the programs that they use (images/tests.list).

So the tests install nothing on the host, and find the same programs on every host.
"""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from halab import children, image, tools
from halab.backend.hypervisor.paths import state_folder
from halab.errors import HalabError, RefusedError
from halab.image import cache, spec
from halab.project import cache_root
from halab.selftest.tiers import search_path
from halab.tools.debian import SetupError, hosts_apt, python

_PREPARE = Path(__file__).with_suffix(".sh")
#: The variables that may name a file or a folder which the tests need.
_NAMING_PATHS = ("HOME", "TMPDIR", "SSL_CERT_FILE", "PIP_CERT", "PIP_CONFIG_FILE", "PULUMI_HOME")


def _layer(*, with_go: bool) -> spec.Layer:
    plain = spec.installed("tests")
    if not with_go:
        return plain
    return replace(plain, name="tests-go-packages", settings={"PACKAGES": "golang-go"}, below={"BELOW": plain})


def _own_go() -> Path | None:
    """The folder of a Go that is no package of the host, and so runs in any root."""
    program = shutil.which("go")
    folder = Path(program).resolve().parent.parent if program else None
    is_packaged = folder is None or (folder.is_relative_to("/usr") and not folder.is_relative_to("/usr/local"))
    return None if is_packaged else folder


def entering(project: Path, say: Callable[[str], None], *, may_build: bool, needs_go: bool) -> list[str]:
    """The words before a command that make it run in that root. Raises HalabError.

    There are none for a user other than root, and none if the root is missing and may not be built.
    """
    layer = _layer(with_go=needs_go and _own_go() is None)
    is_built = os.geteuid() == 0 and cache.built(layer) is not None
    if not is_built and not (may_build and os.geteuid() == 0):
        return []
    if not is_built:
        say("building the Debian root in which the tests run, once")
    (folder,) = image.build([layer])
    (folder / "entered").mkdir(exist_ok=True)
    state_folder().mkdir(parents=True, exist_ok=True)
    shared = [project, cache_root(), state_folder(), Path(sys.prefix), "/etc/pip.conf", *filter(None, [_own_go()])]
    shared += [os.environ[name] for name in _NAMING_PATHS if os.environ.get(name)]
    interpreter = Path(sys.executable).resolve()
    if Path(sys.base_prefix) == Path("/usr"):
        stand_in = _stand_in_for(interpreter, say)
    else:
        stand_in = interpreter
        shared.append(sys.base_prefix)
    apart = ["env", f"PATH={children.search()}", "unshare", "--mount", "--propagation", "slave"]
    enter = [*apart, "sh", tools.ENTER, folder, *shared, "--"]
    return [str(word) for word in (*enter, "sh", _PREPARE, interpreter, stand_in, search_path())]


def variables() -> dict[str, str]:
    """What those words need in their environment, because it may have a password."""
    return {"HOSTS_APT_CONF": hosts_apt.settings_as_text()}


def _stand_in_for(interpreter: Path, say: Callable[[str], None]) -> Path:
    """Debian's Python, because one that is a package of the host does not run in another root."""
    if interpreter.parent != Path("/usr/bin"):  # Anywhere else, the stand-in could replace a file of the user's.
        raise RefusedError(f"test: {interpreter} is a copy of the host's Python; run ./halab test")
    try:
        return python.ensure(cache_root(), say)
    except SetupError as error:
        raise HalabError(str(error)) from None
