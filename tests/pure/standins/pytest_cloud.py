"""A conftest.py that replaces halab.Cloud for the plugin. Stack files are really read; the calls go to calls.txt."""

import os
import shutil
from pathlib import Path

from halab.api import inputs
from halab.errors import HalabError, NoRoomError, RefusedError
from halab.pytest_plugin import lease
from halab.status import Report


def note(line):
    with Path(__file__).with_name("calls.txt").open("a") as calls:
        print(line, file=calls)


class Cloud:
    def __init__(self, workspace):
        self.workspace, self.name, self.injections = workspace, workspace.stack, 0
        self.disruptions, self.report = 0, Report(self.name, (), (), (), (), (), ())

    @classmethod
    @inputs.translated()
    def up(cls, stack, *, name, keep, progress, set=None, project=None, state=None, **options):
        cloud = cls(inputs.workspace(stack, name, set or {}, *inputs.folders(name, project, state)))
        cloud.options, root = options, cloud.workspace.paths.root
        if "REFUSAL" in os.environ:
            raise RefusedError(os.environ["REFUSAL"])
        if "ONE_CLOUD" in os.environ:
            try:
                Path(os.environ["ONE_CLOUD"]).mkdir()
            except FileExistsError:
                while not list(root.parent.glob("pytest-*")):
                    pass
                note(f"refused {name}")
                raise NoRoomError("too little memory; add --overcommit") from None
        note(f"{'reuse' if root.exists() else 'up'} {name}")
        cloud.workspace.describe()
        if "FAILURE" in os.environ:
            raise HalabError(os.environ["FAILURE"])
        return cloud

    def down(self):
        note(f"down {self.name}")
        shutil.rmtree(self.workspace.paths.root)
        if "ONE_CLOUD" in os.environ:
            Path(os.environ["ONE_CLOUD"]).rmdir()

    def close(self): ...

    def reset(self):
        note("reset")
        if getattr(self, "has_drifted", False):
            raise RefusedError("it has drifted")

    def status(self):
        if self.report is None:
            raise HalabError("no node answers")
        return self.report

    def snapshot(self, name, *, as_it_is):
        note(f"save as_it_is={as_it_is}")

    def export_snapshot(self, name, file, passphrase):
        if passphrase == "fails":
            raise HalabError("the disk is full")
        file.write_text(passphrase)

    def delete_snapshot(self, name):
        note("delete")

    def logs(self, folder):
        Path(folder, "node.log").write_text("journal")


lease.Cloud = Cloud
