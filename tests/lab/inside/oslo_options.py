"""PROJECT FILE...: prints each option of the files that neither the project nor its libraries define in that section,
or whose value is not of its type."""

# OpenStack is in the images only.
# mypy: ignore-errors

import configparser
import sys

from keystoneauth1 import loading
from own.oslo import by_name, defined

project, *files = sys.argv[1:]
known = defined(project)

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
