"""Somebody on the stock host who types the manual's commands. The host gets the Pulumi CLI and a small stack."""

import json
import shlex
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests import snippets
from tests.engine.cli import home
from tests.lab import trial
from tests.stock.host import StockHost

_INSTALLATION = Path("/opt/pulumi")
#: What a person would answer at Pulumi's prompts, on a host without a network.
_ANSWERS = "PULUMI_CONFIG_PASSPHRASE=secret PULUMI_SKIP_CONFIRMATIONS=true PULUMI_SKIP_UPDATE_CHECK=true"
_ONE_NODE = trial.ONE_NODE.replace("    hypervisor: {uri: embedded, domain_type: qemu}\n", "")


@contextmanager
def pulumi_cli() -> Iterator[dict[Path, Path]]:
    """A folder with the CLI, and its place on the host."""
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as folder:
        yield {home.make(Path(folder, "pulumi"), portable=True): _INSTALLATION}


@dataclass(frozen=True)
class User:
    host: StockHost
    name: str = "root"
    checkout: str = "/srv/halab"
    stack: str = "collapsed"

    def run(self, command: str) -> str:
        script = f"set -e; cd {self.checkout}; export PATH=~/.pulumi/bin:$PATH {_ANSWERS}; {command}"
        print(f"[stock] {self.name}$ {command[:100]}", flush=True)
        return self.host.run(f"runuser --login {self.name} --command {shlex.quote(script)}")

    def install_pulumi(self) -> None:
        self.run(f"mkdir ~/.pulumi; ln -s {_INSTALLATION}/bin ~/.pulumi; cp -r {_INSTALLATION}/plugins ~/.pulumi")

    def follow(self, page: str, containing: str) -> str:
        """Run a block of the manual, and return what it printed."""
        return "".join(self.run(command) for command in snippets.commands(page, containing))

    def leave_services_out(self, *steps: str) -> None:
        """The stack becomes one node, which gets only these steps."""
        program = trial.program_text(Path(self.checkout), steps, main="whole.py")
        stack_file = f"{_ONE_NODE}  halab:verify: false\n"
        self.run(f"mv __main__.py whole.py; echo {shlex.quote(program)} >__main__.py")
        self.run(f"echo {shlex.quote(stack_file)} >stacks/Pulumi.{self.stack}.yaml")

    def resources(self, type_: str) -> list[dict[str, Any]]:
        """The inputs of these resources, from the state in the user's own backend."""
        state = json.loads(self.run(f"cat ~/.pulumi/stacks/halab/{self.stack}.json"))
        resources = state["checkpoint"]["latest"].get("resources", [])
        return [resource["inputs"] for resource in resources if resource["type"] == type_]
