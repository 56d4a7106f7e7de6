"""The program: a stack file becomes a cloud (`pulumi up -s collapsed`, or `./halab up`)."""

import sys
from pathlib import Path

import pulumi

sys.path[:0] = [str(Path(__file__).resolve().parent), str(Path(__file__).resolve().parent / "src")]

from halab.components.lab import Lab  # noqa: E402
from halab.components.parts import endpoints  # noqa: E402
from halab.components.plan import plan  # noqa: E402
from halab.components.services import PARTS  # noqa: E402
from halab.components.topology import derive  # noqa: E402
from halab.components.variant import parse  # noqa: E402
from halab.program import REFUSALS, REPORTED, take  # noqa: E402

name, preview = pulumi.get_stack(), pulumi.runtime.is_dry_run()
try:
    described = pulumi.Config("halab").get_object("stack")
    topology = derive(parse(name, described, f"stacks/Pulumi.{name}.yaml"))
    host = take(topology, described, preview)
except (*REFUSALS, pulumi.RunError) as error:
    pulumi.log.error(str(error))
    sys.exit(REPORTED)
urls, keys = endpoints(topology, PARTS), host.keys
lab = Lab(topology, plan(topology), keys.secrets, host.images, host.uri, host.domain_type, urls, str(keys.ca))
for output, value in lab.outputs.items():
    pulumi.export(output, value)
pulumi.Output.all(*(step.id for step in lab.bootstrap.commands.values())).apply(lambda _: host.built())
