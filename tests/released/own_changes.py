"""The sample of what a node keeps of the user's changes: a setting, a file that covers another, and a wheel."""

import tarfile
import tempfile
from pathlib import Path
from unittest import mock

from halab.overlay import bundles, wheels
from tests.pure.support.own_files import put, wheel
from tests.pure.support.own_settings import DEBUG
from tests.recipe.test_own_node import Node

_BEFORE = {
    "etc/keystone/keystone.conf": "[DEFAULT]\n",
    "var/lib/halab/placed-1/files/%etc%keystone%keystone.conf": "[DEFAULT]\n",
    "etc/glance/old": "Debian's",
}


def record(file: Path) -> None:
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict("os.environ", HALAB_CACHE=folder):
        node = Node(Path(folder, "node"))
        put(node.root, _BEFORE)
        code = wheels.bundle(wheel(Path(folder, "a.whl"), "placement", {"placement/__init__.py": ""}))
        files = bundles.pack({"etc/glance/old": bundles.Entry(b"mine")})
        node.apply({code.key: code.digest, "roles.controller.files": files}, DEBUG)
        node.run("accept")
        with tarfile.open(file, "w:xz") as archive:
            archive.add(node.root, ".")
