"""All commands under one name, and how their errors become exit codes."""

from __future__ import annotations

import os
import sys
from importlib import import_module
from typing import Annotated, Any

import typer

from halab.cli import fault, fence_daemon, image, snapshot
from halab.components.variant import StackError
from halab.errors import DONE, FAILED, REFUSED, HalabError, of_host
from halab.project import VERSION
from halab.stack import settings

_HELP = ["-h", "--help"]
app = typer.Typer(
    name="halab",
    help="Highly available OpenStack test clouds on libvirt, one stack per architecture.\n\nTo begin, "
    "[bold]./halab up[/bold] builds and verifies the default stack, collapsed; [bold]./halab down[/bold] "
    "removes it.",
    epilog="Exit codes: 0 done, 1 failed, 2 bad input or a missing requirement.",
    no_args_is_help=True,
    rich_markup_mode="rich",
    pretty_exceptions_enable=False,
    add_completion=False,
    context_settings={"help_option_names": _HELP},
)
#: The modules of the commands, in the order of the help.
_COMMANDS = (
    *("up", "stop", "down", "recover", "replace", "fork", "new", "schema", "list", "prune", "preview", "status"),
    *("dashboard", "verify", "compare", "env", "open", "ssh", "console", "logs", "node", "doctor", "graph", "bench"),
    *("test", "plugin", "upload", "egress", "host", "host_link", "layers"),
)
for name in _COMMANDS:
    if hasattr(module := import_module(f"halab.cli.{name}"), "register"):
        module.register(app)
    else:
        app.command(name, help=module.HELP, epilog=module.EPILOG)(getattr(module, name))
app.add_typer(snapshot.app, name="snapshot")
app.add_typer(fault.app, name="fault")
app.add_typer(image.app, name="image")
app.add_typer(fence_daemon.app, name="fence-daemon", hidden=True)


def _version(asked: bool) -> None:
    if asked:
        print(f"halab {VERSION}")
        raise typer.Exit


@app.callback()
def _options(
    version: Annotated[bool, typer.Option("--version", callback=_version, help="Print halab's version.")] = False,
) -> None:
    pass


#: What typer makes of a KeyboardInterrupt.
_INTERRUPTED = 130


def _say(text: str) -> None:
    """Print each line after halab's name, with control characters escaped."""
    for line in text.splitlines() or [""]:
        plain = "".join(one if one.isprintable() else repr(one)[1:-1] for one in line.expandtabs(4))
        print(f"halab: {plain}", file=sys.stderr)


def _plain_flags(command: Any) -> Any:
    """Typer's help prints `<bool>` after every flag that has no metavar, as if the flag took a value."""
    for parameter in command.get_params(typer.Context(command, help_option_names=_HELP)):
        if getattr(parameter, "is_flag", False):
            parameter.metavar = ""
    for subcommand in getattr(command, "commands", {}).values():
        _plain_flags(subcommand)
    return command


def _usage(error: typer.TyperException) -> str:
    """A usage error in one line, with the command that prints the help."""
    told = error.format_message().replace("Value error, ", "").rstrip(".")
    context = getattr(error, "ctx", None)
    path = context.command_path if context else "halab"
    return f"{' '.join(told.split())}; ./{path} --help"


def run(arguments: list[str]) -> int:
    """One command line; its exit code. Only mistakes in halab itself leave as a traceback."""
    if not {*_HELP} & {*arguments} and (wrong := settings.problems(os.environ)):
        _say("\n".join(wrong))
        return REFUSED
    try:
        code = _plain_flags(typer.main.get_command(app))(arguments, prog_name="halab", standalone_mode=False)
        if code == _INTERRUPTED:
            raise KeyboardInterrupt
        return code if isinstance(code, int) else DONE
    except typer.TyperException as error:
        # A group without a command shows its help.
        error.show() if type(error).__name__ == "NoArgsIsHelpError" else _say(_usage(error))  # type: ignore[attr-defined]
        return REFUSED
    except (typer.Abort, KeyboardInterrupt):
        _say("interrupted: run the command again to continue, or ./halab down")
        return FAILED
    except StackError as error:
        _say(str(error))
        return REFUSED
    except HalabError as error:
        _say(str(error))
        return error.code
    except Exception as error:
        if not (known := of_host(error)):
            raise
        _say(str(known))
        return known.code
