"""power_off.py STACK FOLDER NODE...: a process of its own, because it has to enter the stack's network."""

import sys
from pathlib import Path

from halab.stack import cloud
from halab.stack.power import Power
from halab.stack.workspace import Workspace

if __name__ == "__main__":
    stack, folder, *nodes = sys.argv[1:]
    workspace = Workspace.standing(Path(folder, "p"), stack, Path(folder, "s"))
    power = Power(workspace.topology, cloud.enter(workspace))
    for node in nodes:
        power.off(node)
