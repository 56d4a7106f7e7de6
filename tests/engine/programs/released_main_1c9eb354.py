"""The program: a stack file becomes a cloud (`pulumi up -s collapsed`, or `./halab up`)."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "src"))

import pulumi

from halab.pulumi import Cloud

for name, value in Cloud.from_config().outputs.items():
    pulumi.export(name, value)
