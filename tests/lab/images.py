"""`python -m tests.lab.images` builds what the default cloud runs on; with `all`, all that the lab needs."""

import sys

from halab import children
from halab.image import build, spec
from tests.stock.suspended import suspended

if __name__ == "__main__":
    children.terminable()
    layers = [*map(spec.root, ("controller", "compute", "storage", "gateway"))]
    if sys.argv[1:] == ["all"]:
        layers += [*map(spec.root, ("controller-full", "compute-full"))]
        layers += [*map(spec.disk, ("controller", "storage", "gateway"))]
    build(layers)
    if sys.argv[1:] == ["all"]:
        suspended()
