"""The formats that an import reads. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from halab.admission.native import places
from halab.admission.native.haproxy import imitation, parsing
from halab.admission.native.lab import Lab
from halab.admission.native.option import Reading
from halab.admission.native.oslo import parsing as oslo_parsing
from halab.admission.native.programs import corosync, keepalived, mariadb, memcached, rabbitmq
from halab.admission.native.source import Source


@dataclass(frozen=True, slots=True)
class Format:
    """`sign`: a pattern for the beginning of a line that another program's file of the same name lacks."""

    title: str
    sign: str
    read: Callable[[Sequence[Source], Lab], Reading]


_SECTION = r"\[[^\]]+\]"
#: By service. The files of all other services are oslo.config's.
FORMATS: Mapping[str, Format] = {
    "haproxy": Format("HAProxy", rf"({'|'.join(parsing.HEADINGS)})\b", imitation.read),
    "keepalived": Format("keepalived", keepalived.TOP, keepalived.read),
    "corosync": Format("corosync", corosync.TOP, corosync.read),
    "galera": Format("MariaDB", rf"{_SECTION}|!include", mariadb.read),
    "rabbitmq": Format("RabbitMQ", r"(export )?[A-Za-z][\w.]*\s*=|\[", rabbitmq.read),
    "memcached": Format("memcached", "-", memcached.read),
}


def why_not_its_own(source: Source) -> str:
    """Why a file is not read although its name is known; "" if it is read."""
    if source.service == places.POLICIES or not any(source.statements(comments="#;%!")):
        return ""
    is_oslo = source.service not in FORMATS
    if not source.has(_SECTION if is_oslo else FORMATS[source.service].sign):
        return "another program's file of that name"
    is_of_one_host = is_oslo and places.is_of_one_host(source.name)
    is_override = is_of_one_host and not oslo_parsing.are_rendered(oslo_parsing.options(source))
    return "it applies to one host" if is_override else ""
