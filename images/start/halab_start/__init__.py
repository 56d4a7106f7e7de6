"""OpenStack's services start with results that the image's build computed, instead of computing them at every start.

The `.pth` file beside this package calls `install` in every Python of a node. Nothing else is loaded until one of
PACKAGES is imported. Then `prepared` applies on every node, and `emulated` only on an emulated VM.
`python3 -m halab_start` computes the results.
"""

import os
import sys
from _frozen_importlib_external import PathFinder

#: The image's build appends a line to this file that adds the services' own packages (prepare.sh).
PACKAGES = ("oslo_rootwrap", "oslo_privsep", "oslo_service", "eventlet")
#: A step writes this file on emulated VMs, before any service starts.
EMULATED = "/etc/halab/emulated"


def install():
    """Stand directly before the search of `sys.path`, so that every other finder keeps its precedence."""
    if Trigger not in sys.meta_path:
        sys.meta_path.insert(sys.meta_path.index(PathFinder), Trigger)


class Trigger:
    """Waits for the first import of one of PACKAGES, and then gives its place to the finder."""

    @staticmethod
    def find_spec(name, path=None, target=None):
        if name not in PACKAGES or Trigger not in sys.meta_path:
            return None
        if os.path.exists(EMULATED):
            from halab_start.emulated import begin
        else:
            from halab_start.prepared import begin
        finder = sys.meta_path[sys.meta_path.index(Trigger)] = begin()
        return finder.find_spec(name, path, target)
