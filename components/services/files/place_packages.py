"""Installs the role's packages on a running node ahead of the user's other changes, since a new service needs them.

A new node has them already. `own.apply` later restarts the services whose files they have changed.
"""

# The package `own` is beside this file only on a node.
# mypy: disable-error-code="import-not-found"

import sys

from own import debs, disk


def is_packages(key: str) -> bool:
    return key.startswith("roles.") and key.endswith(".packages")


def main() -> None:
    placed = disk.load("placed")
    wanted = disk.load("wanted")
    with (disk.OWN / "stale").open("a", buffering=1) as stale:
        for path in debs.place(placed, wanted):
            stale.write(f"{path}\n")
    placed["bundles"] |= {key: digest for key, digest in wanted["bundles"].items() if is_packages(key)}
    disk.save("placed", placed)


try:
    main()
except (disk.ChangeError, OSError) as error:
    sys.exit(str(error))
