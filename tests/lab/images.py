"""`python -m tests.lab.images` builds all that the lab's nodes run on."""

from halab import children
from halab.image import build, spec

if __name__ == "__main__":
    children.terminable()
    roots = map(spec.root, ("controller", "compute", "storage", "gateway", "controller-full", "compute-full"))
    build([*roots, *map(spec.disk, ("controller", "storage", "gateway"))])
