"""The stock host of test_stock_host.py, kept in the cache as it is after its first boot. It has no checkout then.

Writing its disk and booting it take minutes, and neither runs any of halab's code.
"""

from __future__ import annotations

import hashlib
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from halab.host import pins
from halab.image import build, spec
from halab.image.cache import image_directory
from halab.project import ROOT
from tests.engine.cli.build import cli
from tests.stock import host
from tests.stock.host import StockHost
from tests.stock.user import pulumi_cli

#: MiB
_MEMORY = 4096
#: What decides the disk and the machine, beside the folders on it.
_SOURCES = ("tests/stock/disk.sh", "tests/stock/host.py", "tests/stock/suspended.py", "tests/engine/cli/home.py")


def _images() -> dict[Path, Path]:
    """The packages for a container, and a VM's image.

    These VMs run no service, so a small image stands in for the controller's: emulation makes copying it slow.
    """
    packages, smallest = build([spec.installed("base"), spec.disk("gateway")])
    return {packages / "root": Path("/srv/tree"), smallest: image_directory("controller", Path("/var/cache/halab"))}


def _key() -> str:
    qemu = subprocess.check_output(["qemu-system-x86_64", "--version"], text=True)
    contents = [host.tree(), cli(), pins.PLUGINS, *_images().items()]
    sources = [(ROOT / name).read_text() for name in _SOURCES]
    return hashlib.sha256(repr([qemu, contents, sources]).encode()).hexdigest()


def suspended() -> Path:
    """The folder with its disk, RAM and SSH key."""
    return host.made_once("stock-host-suspended", _key(), _boot_and_suspend)


def _boot_and_suspend(folder: Path) -> None:
    (folder / "own/srv/halab").mkdir(parents=True)
    with pulumi_cli() as programs:
        host.write_disk(folder, host.tree(), _images() | programs)
    with StockHost(folder, host.tree(), _MEMORY, real_time=False) as machine:
        machine.power_on()
        machine.suspend()


@contextmanager
def resumed() -> Iterator[StockHost]:
    """The host, running, with this checkout in /srv/halab. What it writes is gone afterwards."""
    kept = suspended()
    with host.own_folder() as folder, StockHost(folder, host.tree(), _MEMORY, real_time=False) as machine:
        for name in ("disk", "ram", "key"):
            (folder / name).symlink_to(kept / name)
        machine.resume()
        host.write_checkout(folder / "srv")
        with subprocess.Popen(["tar", "-C", folder / "srv/halab", "-c", "."], stdout=subprocess.PIPE) as packing:
            machine.run("tar --extract --touch", stdin=packing.stdout)
        yield machine
