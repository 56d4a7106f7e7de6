"""halab's program without nodes, steps and real images. Its fence daemons act on libvirt's test driver."""

import os
import runpy
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "src"))

from halab.components import cloud, lab, machine  # noqa: E402
from halab.components.documents import hosts  # noqa: E402
from halab.components.model.images import ImageFile  # noqa: E402
from halab.components.recipes.steps import StepGraph  # noqa: E402

attachments, upload = hosts.attachments, machine.Fabric._upload
hosts.attachments = lambda *given: (replace(one, libvirt="test+unix:///default") for one in attachments(*given))
machine.Fabric._upload = lambda self, *_: upload(
    self, "small", ImageFile(Path(os.path.realpath("/bin/sh")), "small"), "raw"
)
lab.Machine = lambda fabric, *_, **__: SimpleNamespace(domain=fabric.pool)
cloud.plan = lambda topology: StepGraph(())
runpy.run_path(str(ROOT / "__main__.py"))
