"""halab sweep-layers: what the program's resource snapshot-layers runs when it is deleted; not for people."""

from __future__ import annotations

import typer

from halab.cli import options


def register(app: typer.Typer) -> None:
    app.command("sweep-layers", hidden=True)(sweep_layers)


def sweep_layers(stack: options.Stack = options.DEFAULT_STACK) -> None:
    """Remove the snapshots' unused layers from a stack's pool, and the AppArmor profiles of its deleted VMs."""
    from halab.backend import traces
    from halab.backend.hypervisor.paths import Paths
    from halab.snapshot.storage import layers
    from halab.stack import hypervisors

    if not Paths.of(stack).root.exists():  # `pulumi destroy` may follow a `halab down`.
        return
    workspace = options.deployed(stack)
    if workspace.record():
        backend = hypervisors.recorded(workspace)
        layers.sweep(backend)
        traces.remove(backend.apparmor_profiles(hypervisors.owner_of(workspace)))
