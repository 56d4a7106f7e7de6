"""halab new"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from halab import project
from halab.cli import options
from halab.components.variant import Variant
from halab.components.variant.loading import example_files
from halab.errors import RefusedError

HELP = options.prose(
    """Create stacks/Pulumi.NAME.yaml as a copy of one of the five architectures, or of an example.

The name determines the stack's addresses, bridges and VRIDs. If its networks would overlap those of another stack, the
host's routes or libvirt, free ones are written into the file. An existing stack is never overwritten.
The file's first line points editors to stacks/halab.schema.json (see ./halab schema)."""
)

EPILOG = """Examples:

./halab new mine

./halab new mine --variant keepalived

./halab new mine --variant segregated --services instances --storage ceph

./halab new mine --example full

./halab new mine --config /etc/kolla/config

./halab new small --set roles.controller.memory=2560 --set roles.compute.count=2

./halab new tuned --set settings.rabbitmq.vm_memory_high_watermark.relative=0.2

docs/guides/own-change.md explains settings. Git ignores new stack files; use `git add -f` to commit one."""


def new(
    context: typer.Context,
    name: Annotated[str, typer.Argument(metavar="NAME", help="The stack's name: a-z, 0-9 and -.")],
    variant: Annotated[Variant, typer.Option(help="Start from this architecture.")] = Variant.COLLAPSED,
    services: Annotated[
        Literal["core", "instances", "full"],
        typer.Option(help="core: keystone, glance, placement; instances: those of that example; full: all services."),
    ] = "core",
    storage: Annotated[
        Literal["nfs", "ceph"],
        typer.Option(help="One NFS node, or Ceph on three nodes, for images, volumes and disks."),
    ] = "nfs",
    example: Annotated[
        str | None,
        typer.Option(metavar="NAME", help=f"Start from an example: {', '.join(example_files(project.ROOT))}."),
    ] = None,
    config: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Take the settings from a real cloud's files; see docs/guides/import.md."),
    ] = None,
    list_only: Annotated[
        bool, typer.Option("--list-only", help="List every option of --config as taken or left out; create no stack.")
    ] = False,
    settings: Annotated[
        list[str] | None, typer.Option("--set", metavar="KEY=VALUE", help="Give a key another value; may be repeated.")
    ] = None,
) -> int:
    for option, value, noun in (("variant", variant, "architecture"), ("services", services, "services")):
        if example is not None and _is_given(context, option):
            raise RefusedError(f"--{option}: {value}: an example has its own {noun}; give --{option} or --example")
    if list_only and config is None:
        raise RefusedError("--list-only: it lists the options in a folder, so --config FOLDER is needed")
    from halab.admission.new import run

    chosen = variant if _is_given(context, "variant") else None
    ceph, keys = storage == "ceph", tuple(settings or ())
    return run(
        project.current(), name, chosen, keys, example, services=services, ceph=ceph, config=config, list_only=list_only
    )


def _is_given(context: typer.Context, option: str) -> bool:
    source = context.get_parameter_source(option)
    return source is not None and source.name != "DEFAULT"
