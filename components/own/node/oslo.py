"""The options that an OpenStack project and its libraries define. As a program: PROJECT, and `kinds` as JSON."""

from __future__ import annotations

import json
import sys
from collections import defaultdict
from collections.abc import Iterable
from importlib import import_module
from importlib.metadata import entry_points
from typing import Any

_LIBRARIES = ("oslo", "keystonemiddleware", "castellan.config", "os_brick", "os_vif", "cotyledon", "osprofiler")


def by_name(options: Iterable[Any]) -> dict[str, Any]:
    return {option.dest: option for option in options}


def defined(project: str) -> defaultdict[str, dict[str, Any]]:
    """By section and name."""
    loading = import_module("keystoneauth1.loading")
    known: defaultdict[str, dict[str, Any]] = defaultdict(dict)
    for point in entry_points(group="oslo.config.opts"):
        if point.name.startswith((*_LIBRARIES, f"{project}.")) or point.module.partition(".")[0] == project:
            try:
                listed = point.load()()
            except ImportError:  # a plugin whose library the image lacks
                continue
            for group, options in listed.items() if isinstance(listed, dict) else listed:
                known[getattr(group, "name", group) or "DEFAULT"].update(by_name(options))
    # Projects register these when they start, and leave them out of their lists.
    login = by_name([*loading.get_auth_common_conf_options(), *loading.get_session_conf_options()])
    if project in ("aodh", "ceilometer"):
        known["service_credentials"].update(login)
    elif project == "cinder":
        known["service_user"].update(login)
        known["backend_defaults"]["backend_host"] = known["DEFAULT"]["host"]
    elif project == "octavia":
        known["neutron"].update(login, **by_name(loading.get_adapter_conf_options()))
    elif project == "glance":
        known["os_glance_staging_store"] = known["os_glance_tasks_store"] = known["file"]
        # glance_store lists a driver under the first of its names.
        known["rbd"] = known["glance.store.rbd.Store"]
    return known


def _kind(option: Any) -> str:
    if option.multi:
        return "repeated"
    types = import_module("oslo_config.types")
    if not isinstance(option.type, types.List | types.Dict):
        return "single"
    return "bracketed" if option.type.bounds else "joined"


def kinds(project: str) -> dict[str, str]:
    """How each SECTION.OPTION takes values, deprecated names included. `*` stands for the section of a backend."""
    password = by_name(import_module("keystoneauth1.loading").get_auth_plugin_conf_options("password"))
    by_full_name: dict[str, str] = {}
    for section, options in defined(project).items():
        for name, option in {**(password if "auth_type" in options else {}), **options}.items():
            names = [f"{section}.{name}"]
            names += [f"{old.group or section}.{old.name or name}" for old in option.deprecated_opts]
            if (project, section) in (("cinder", "backend_defaults"), ("glance", "file"), ("glance", "rbd")):
                names.append(f"*.{name}")
            by_full_name |= dict.fromkeys(names, _kind(option))
    return by_full_name


if __name__ == "__main__":
    print(json.dumps(kinds(sys.argv[1])))
