"""Inside a tree: makes a virtual environment of the wheels that are unpacked in FOLDER/wheels.

environment.py FOLDER. The environment sees nothing of Debian's Python packages but those of FROM_DEBIAN.
"""

from __future__ import annotations

import compileall
import re
import shutil
import sys
import sysconfig
import venv
from importlib.metadata import distributions
from pathlib import Path

DEBIAN = Path("/usr/lib/python3/dist-packages")
_NATIVE = ("libvirtmod", "libvirtmod_qemu", "rados", "rbd")
#: Bindings that must match the node's own libraries, and what has no wheels. A link to one that a node lacks dangles.
FROM_DEBIAN = (
    *("MySQLdb", "libvirt.py", "libvirt_qemu.py", "ncclient", "ovs", "simplegeneric.py", "testresources"),
    *(name + sysconfig.get_config_var("EXT_SUFFIX") for name in _NATIVE),
)
#: The packages whose unit tests are a fifth of a release. No service imports them.
_WITH_TESTS = ("cinder", "glance", "keystone", "neutron", "nova", "openstack", "os_ken", "placement")
_SCRIPT = """#!{python}
import sys

from {module} import {first}

if __name__ == "__main__":
    sys.exit({function}())
"""


def main(folder: Path) -> None:
    venv.create(folder, symlinks=True)
    (site,) = folder.glob("lib/python*/site-packages")
    wheels = folder / "wheels"
    # These scripts name the host's Python.
    shutil.rmtree(wheels / "bin")
    (wheels / "etc").rename(folder / "etc")
    (wheels / ".lock").unlink(missing_ok=True)
    wheels.replace(site)
    for package in _WITH_TESTS:
        shutil.rmtree(site / package / "tests", ignore_errors=True)
    write_scripts(folder, site)
    point_rootwrap_here(folder)
    # A few files of some wheels are not meant for this Python, so the result is not checked.
    compileall.compile_dir(site, quiet=2, workers=0, rx=re.compile("/tests/"))
    for name in FROM_DEBIAN:
        if not (site / name).exists():
            (site / name).symlink_to(DEBIAN / name)


def write_scripts(folder: Path, site: Path) -> None:
    for distribution in distributions(path=[str(site)]):
        for point in distribution.entry_points.select(group="console_scripts"):
            script = folder / "bin" / point.name
            first = point.attr.partition(".")[0]
            python = folder / "bin" / "python3"
            script.write_text(_SCRIPT.format(python=python, module=point.module, first=first, function=point.attr))
            script.chmod(0o755)


def point_rootwrap_here(folder: Path) -> None:
    """With these files, rootwrap starts this release's privileged helpers, by this release's filters."""
    for file in folder.glob("etc/*/rootwrap.conf"):
        text = re.sub("(?m)^filters_path=.*", f"filters_path={file.parent}/rootwrap.d", file.read_text())
        file.write_text(re.sub("(?m)^exec_dirs=", f"exec_dirs={folder}/bin,", text))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
