"""The files by which a core service's unit runs a build from wheels. Pure.

The services' own steps write the same units and configuration for every release, so an upgrade repeats none of them.
A unit runs a build while that build's drop-in is linked into the unit's folder.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from halab.components.own.code import unit_type
from halab.components.own.programs import Program
from halab.components.recipes.recipe import File
from halab.components.recipes.steps import Step
from halab.components.variant import Stack
from halab.components.variant.releases import CORE, RELEASES, Build, Launch, Release

#: Has a folder for each build, with a drop-in for each unit. release.sh knows it too.
DROP_INS = "/etc/halab/releases"
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
_UWSGI = "/usr/bin/uwsgi_python3"


def core(programs: Iterable[Program]) -> tuple[Program, ...]:
    """The programs of the core projects, which are the only ones that a release from wheels replaces."""
    return tuple(program for program in programs if program.project in CORE)


def files(stack: Stack, programs: Iterable[Program], steps: Iterable[Step]) -> Iterator[File]:
    """The drop-ins, uwsgi files and sudoers file with which one node runs the stack's build.

    `programs` are the node's core programs, and `steps` are the steps that configure them.
    """
    placed = {file.path: file for step in steps for file in step.files}
    build = stack.build
    rootwraps = set()
    for program in programs:
        for unit in program.units:
            yield from _of_unit(stack, program, unit.removesuffix(".service"), placed)
        if "DEFAULT.rootwrap_config" in RELEASES[build.release].options.get(program.project, {}):
            rootwraps.add(program.project)
    if rootwraps:
        yield _sudoers(build, sorted(rootwraps))


def _of_unit(stack: Stack, program: Program, unit: str, placed: Mapping[str, File]) -> Iterator[File]:
    build = stack.build
    launch = RELEASES[build.release].launches.get(unit, Launch())
    (command,) = re.findall(r"(?m)^ExecStart=(.*)", placed[f"/etc/systemd/system/{unit}.service"].content)
    executable, *arguments = command.split()
    if executable == _UWSGI:
        ini = _uwsgi(build, unit, launch, placed[arguments[-1]])
        yield ini
        command = f"{_UWSGI} --ini {ini.path}"
    elif launch.program:
        command = " ".join((f"{build.folder}/bin/{launch.program}", *arguments[1:]))
    else:
        command = f"{build.folder}{command.removeprefix('/usr')}"
    lines = ["[Service]", "ExecStart=", f"ExecStart={command}"]
    if kind := launch.kind or unit_type(stack, program.project, unit):
        lines.append(f"Type={kind}")
    lines += [f"Environment={name}={value}" for name, value in _environment(stack, program, launch).items()]
    yield File(f"{DROP_INS}/{build.name}/{unit}.service.conf", "\n".join(lines))


def _uwsgi(build: Build, unit: str, launch: Launch, usual: File) -> File:
    application = f"virtualenv = {build.folder}\nmodule = {launch.module}"
    return File(f"{DROP_INS}/{build.name}/{unit}.ini", re.sub(r"(?m)^wsgi-file = .*", application, usual.content))


def _environment(stack: Stack, program: Program, launch: Launch) -> dict[str, str]:
    """The unit's environment variables, among them the options that this release needs.

    oslo.config prefers variables to files, so an option that the user sets is left out.
    """
    build = stack.build
    users = {f"{setting.section}.{setting.option}" for _, setting in program.settings(stack.settings)}
    release = RELEASES[build.release]
    options = {**release.options.get(program.project, {}), **launch.options, **dict(_raised(release, program))}
    if program.project == "neutron" and release.times_bfd:
        options |= _bfd_options(stack)
    variables = {"PATH": f"{{folder}}/bin:{_PATH}", **launch.variables}
    variables |= {f"OS_{name.replace('.', '__').upper()}": options[name] for name in options if name not in users}
    return {name: value.format(folder=build.folder) for name, value in variables.items()}


def _bfd_options(stack: Stack) -> dict[str, str]:
    bfd = stack.timers.timing.bfd
    if bfd is None:
        return {}
    return {
        "ovn.ha_failover_strategy": "manual",
        "ovn.bfd_min_rx": str(bfd.interval),
        "ovn.bfd_min_tx": str(bfd.interval),
        "ovn.bfd_mult": str(bfd.missed),
    }


def _raised(release: Release, program: Program) -> Iterator[tuple[str, str]]:
    """The options that halab's files set lower than this release accepts, each with the lowest accepted value."""
    for name, least in release.minimums.items():
        line = re.compile(rf"(?m)^{name.partition('.')[2]} = ([0-9]+)$")
        if any(int(value) < least for file in program.files for value in line.findall(file.content)):
            yield name, str(least)


def _sudoers(build: Build, projects: Iterable[str]) -> File:
    """Lets each project run rootwrap with the build's filters. The file's name has no dot, or sudo would skip it."""
    rule = "{0} ALL = (root) NOPASSWD: /usr/bin/{0}-rootwrap {1}/etc/{0}/rootwrap.conf *\n"
    rules = "".join(rule.format(project, build.folder) for project in projects)
    return File(f"/etc/sudoers.d/halab-{build.name.replace('.', '-')}", rules, mode=0o440)
