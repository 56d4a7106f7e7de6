"""With these classes, a service declares where halab can observe its workers and its data."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from halab.components.variant import Service

#: SQL for the seconds since the time in a column.
AGE = "TIMESTAMPDIFF(SECOND, {}, UTC_TIMESTAMP())"


@dataclass(frozen=True, slots=True)
class WorkerList:
    """The list in which an API shows whether its workers have reported lately. `status` reads it."""

    service: Service
    #: The units that must appear in the list, once for each node that runs them.
    units: tuple[str, ...]
    #: The path of the API request that returns the list.
    path: str
    #: The key of the rows in the response.
    key: str = "services"
    #: The field of a row that tells whether the worker is alive, and the value that says it is.
    field: str = "state"
    alive: object = "up"


@dataclass(frozen=True, slots=True)
class WorkerTable:
    """The table in which a service's workers register. A node that leaves the cloud is removed from it."""

    service: Service
    #: SQL for a worker's id, host, binary, whether it is disabled, the reason in hex, whether it is forced down, and
    #: the seconds since its last report.
    fields: str
    #: The table, with a condition that leaves out deleted rows.
    source: str
    #: SQL that removes the workers of the host `{}`. It is empty where the API has a request for that.
    removal: str = ""


@dataclass(frozen=True, slots=True)
class Holding:
    """Data that a service replicates over several nodes. `up` looks for last copies before it deletes a disk."""

    service: Service
    #: The name of the function in `script` that lists a node's items, in the format of halab/up/holdings.sh.
    check: str
    script: Path
    #: The variables that the function reads.
    values: Mapping[str, str]
    #: The word that messages use for each kind of item.
    nouns: Mapping[str, str]
