"""halab sweep-layers: what the program's resource snapshot-layers runs when it is deleted; not for people."""

from __future__ import annotations

import typer

from halab.cli import options


def register(app: typer.Typer) -> None:
    app.command("sweep-layers", hidden=True)(sweep_layers)


def sweep_layers(stack: options.Stack = options.DEFAULT_STACK) -> None:
    """Remove the snapshots' unused layers from a stack's pool, and the AppArmor profiles of its deleted VMs."""
    from halab.embedded.hypervisor.paths import Paths
    from halab.snapshot import layers
    from halab.up import traces

    if Paths.of(stack).root.exists():  # `pulumi destroy` may follow a `halab down`.
        workspace = options.deployed(stack)
        layers.sweep(workspace)
        traces.remove_profiles(workspace)
