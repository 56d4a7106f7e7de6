"""Changes the user's own files of a live cloud."""

from __future__ import annotations

import yaml

from halab.components.arguments import merge
from tests.lab.cli import Cli

UP = ("up", "--no-fence-proof", "--no-golden", "--overcommit")


def change(cloud: Cli, keys: str) -> None:
    """Merges the keys into the stack file; null removes a key."""
    file = cloud.folder / "p/stacks" / f"Pulumi.{cloud.stack}.yaml"
    tree = merge(yaml.safe_load(file.read_text()), {"config": {"halab:stack": yaml.safe_load(keys)}})
    file.write_text(yaml.safe_dump(tree))
