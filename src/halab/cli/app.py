"""All commands under one name, and how their errors become exit codes."""

from __future__ import annotations

import os
import sys
import time
from functools import cache
from importlib import import_module
from typing import Annotated, Any

import typer

from halab import debug
from halab.backend.hypervisor.paths import state_folder
from halab.components.variant import StackError
from halab.errors import DONE, FAILED, REFUSED, HalabError, of_host
from halab.project import VERSION
from halab.stack import settings

#: The commands that users see, in the groups and the order of the help.
GROUPS = {
    "Build a cloud, and take it down": ("up", "preview", "new", "stop", "down"),
    "Break it, and measure": ("fault", "upgrade", "node", "compare", "dashboard"),
    "Look at it, and use it": ("status", "verify", "env", "open", "ssh", "console", "logs", "graph"),
    "Repair, save and copy it": ("recover", "replace", "reset", "snapshot", "fork"),
    "Look after this host": ("doctor", "list", "prune", "image", "release", "uninstall"),
    "Work on halab and its stack files": ("schema", "bench", "test"),
}
#: The module of each command. Only halab's own Pulumi program runs those outside GROUPS.
_MODULES = {
    **{name: name for names in GROUPS.values() for name in names},
    **{name: name for name in ("plugin", "upload", "step", "egress", "host")},
    "host-link": "host_link",
    "sweep-layers": "layers",
    "fence-daemon": "fence_daemon",
}
_HELP_OPTIONS = ["-h", "--help"]
#: What typer makes of a KeyboardInterrupt.
_INTERRUPTED = 130


def application(*names: str) -> typer.Typer:
    """The command line with these commands. Without names it has all, which takes longer to load."""
    app = typer.Typer(
        name="halab",
        help="Highly available OpenStack test clouds on libvirt, one stack per architecture.\n\nTo begin, "
        "[bold]./halab up[/bold] builds and verifies the default stack, collapsed. "
        "docs/tutorial.md goes on from there.",
        epilog="[bold]Where data is lost:[/bold] down, prune and uninstall delete a cloud with all its data. "
        "snapshot restore, fault run and compare --run put a snapshot in place of the cloud. reset deletes what "
        "tenants have made. replace and up --at-once give nodes empty disks.\n\nExit codes: 0 done, 1 failed, 2 bad "
        "input or a missing requirement.",
        no_args_is_help=True,
        rich_markup_mode="rich",
        pretty_exceptions_enable=False,
        add_completion=False,
        context_settings={"help_option_names": _HELP_OPTIONS},
    )
    app.callback()(_options)
    for name in names or _MODULES:
        _register(app, name)
    return app


def _register(app: typer.Typer, name: str) -> None:
    """Add a command: by its module's `register`, as its module's group, or else as its function of the same name."""
    module = import_module(f"halab.cli.{_MODULES[name]}")
    if hasattr(module, "register"):
        module.register(app)
    elif hasattr(module, "app"):
        app.add_typer(module.app, name=name)
    else:
        app.command(name, help=module.HELP, epilog=module.EPILOG)(getattr(module, name))


def _print_version(asked: bool) -> None:
    if asked:
        print(f"halab {VERSION}")
        raise typer.Exit


def _options(
    version: Annotated[bool, typer.Option("--version", callback=_print_version, help="Print halab's version.")] = False,
    write_debug_log: Annotated[
        bool, typer.Option("--debug", help="Log what halab runs, awaits and ignores. Put it before the command.")
    ] = False,
) -> None:
    if write_debug_log:
        file = state_folder() / "log" / f"debug-{time.strftime('%Y%m%dT%H%M%S')}-{os.getpid()}.log"
        debug.start(file)
        _say(f"debug log: {file}")
    else:
        debug.join_parent()


@cache
def command_tree(*names: str) -> Any:
    """The root command, with these commands or else all below it, as the help shows them."""
    root: Any = typer.main.get_command(application(*names))
    _hide_python_types(root)
    for title, members in GROUPS.items():
        for name in members:
            if name not in root.commands:
                continue
            root.commands[name] = root.commands.pop(name)  # The help follows the order of this dictionary.
            root.commands[name].rich_help_panel = title
    return root


def run(arguments: list[str]) -> int:
    """Run one command line, and return its exit code. Only mistakes in halab itself leave as a traceback."""
    asks_for_help = any(argument in _HELP_OPTIONS for argument in arguments)
    if not asks_for_help and (problems := settings.problems(os.environ)):
        _say("\n".join(problems))
        return REFUSED
    try:
        return _dispatch(arguments)
    except typer.TyperException as error:
        _report_usage_error(error)
        return REFUSED
    except typer.Abort, KeyboardInterrupt:
        debug.handled()
        _say("interrupted: run the command again to continue, or ./halab down")
        return FAILED
    except StackError as error:
        _say(str(error))
        return REFUSED
    except Exception as error:
        debug.log.debug("the command has failed", exc_info=True)
        known = error if isinstance(error, HalabError) else of_host(error)
        if known is None:
            raise
        _say(str(known))
        return known.code


def _dispatch(arguments: list[str]) -> int:
    named = [word for word in arguments[:1] if word in _MODULES]
    code = command_tree(*named)(arguments, prog_name="halab", standalone_mode=False)
    if code == _INTERRUPTED:
        raise KeyboardInterrupt
    return code if isinstance(code, int) else DONE


def _say(text: str) -> None:
    """Print each line after halab's name, with control characters escaped."""
    for line in text.splitlines() or [""]:
        characters = (char if char.isprintable() else repr(char)[1:-1] for char in line.expandtabs(4))
        print(f"halab: {''.join(characters)}", file=sys.stderr)


def _hide_python_types(command: Any) -> None:
    """Typer's help would print `<bool>` after a flag, as if it took a value, and `<list[str]>` after an argument."""
    for parameter in command.get_params(typer.Context(command, help_option_names=_HELP_OPTIONS)):
        if getattr(parameter, "is_flag", False):
            parameter.metavar = ""
        elif parameter.param_type_name == "argument":
            parameter.display_type_rich = lambda ctx: ""
    for subcommand in getattr(command, "commands", {}).values():
        _hide_python_types(subcommand)


def _report_usage_error(error: typer.TyperException) -> None:
    """Print the error in one line, with the command that prints the help."""
    # A group without a command shows its help instead. Typer does not export the class of that error.
    if type(error).__name__ == "NoArgsIsHelpError":
        error.show()  # type: ignore[attr-defined]
        return
    message = " ".join(error.format_message().replace("Value error, ", "").rstrip(".").split())
    context = getattr(error, "ctx", None)
    path = context.command_path if context else "halab"
    if getattr(error, "option_name", None) == "--debug":
        _say(f"--debug: it belongs before the command: ./{path.replace('halab', 'halab --debug', 1)}")
    else:
        _say(f"{message}; ./{path} --help")
