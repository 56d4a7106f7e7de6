"""PROJECT FILE...: prints each option of the files that neither the project nor its libraries define in that section,
or whose value is not of its type."""

# OpenStack is in the images only.
# mypy: ignore-errors

import configparser
import sys
from collections import defaultdict
from importlib.metadata import entry_points

from keystoneauth1 import loading

LIBRARIES = ("oslo", "keystonemiddleware", "castellan.config", "os_brick", "os_vif", "cotyledon")
project, *files = sys.argv[1:]
known = defaultdict(dict)


def by_name(options):
    return {option.dest: option for option in options}


for point in entry_points(group="oslo.config.opts"):
    if (
        point.name.startswith(LIBRARIES)
        or point.module.partition(".")[0] == project
        or point.name.startswith(f"{project}.")
    ):
        try:
            listed = point.load()()
        except ImportError:  # a plugin whose library the image lacks
            continue
        for group, options in listed.items() if isinstance(listed, dict) else listed:
            known[getattr(group, "name", group) or "DEFAULT"].update(by_name(options))

# What projects register when they start, and leave out of their lists.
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

for file in files:
    read = configparser.RawConfigParser(default_section="")
    read.optionxform = str
    read.read(file)
    # A backend's section has a name of the file's own choice.
    backends = read.get("DEFAULT", "enabled_backends", fallback="").split(",")
    kinds = {name: kind or "backend_defaults" for name, _, kind in (one.partition(":") for one in backends)}
    for section in read.sections():
        options = known[kinds.get(section, section)]
        if "auth_type" in options and "auth_type" in read[section]:
            options = {**by_name(loading.get_auth_plugin_conf_options(read[section]["auth_type"])), **options}
        for name, value in read[section].items():
            try:
                options[name].type(value)
            except (KeyError, ValueError):
                print(f"[{section}] {name}")
