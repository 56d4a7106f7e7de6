"""The rows that a database member gives for computes and their servers."""

from __future__ import annotations

import json
from dataclasses import dataclass, field

from halab.fleet import records
from halab.fleet.model import Fleet


def _hex(text: str | None) -> str | None:
    return None if text is None else text.encode().hex()


@dataclass
class Rows:
    """A compute has room for eight servers of the default size."""

    rows: list[list[object]] = field(default_factory=list)
    numbers: dict[str, int] = field(default_factory=dict)

    @classmethod
    def of(cls, *computes: str) -> Rows:
        rows = cls()
        for name in computes:
            rows.compute(name)
        return rows

    def add(self, *row: object) -> Rows:
        self.rows.append(list(row))
        return self

    def without(self, kind: str, first_field: object) -> Rows:
        self.rows = [row for row in self.rows if row[:2] != [kind, first_field]]
        return self

    def compute(self, name: str, *, disabled: str | None = None, silence: int = 3, forced_down: bool = False) -> Rows:
        number = self.numbers[name] = len(self.numbers) + 1
        self.add(
            "nova", f"service-{name}", name, "nova-compute", disabled is not None, _hex(disabled), forced_down, silence
        )
        self.add("node", name, f"provider-{name}").add("mapped", name)
        self.add("provider", number, f"provider-{name}", _hex(f"{name}.instances.halab"))
        self.add("inventory", number, "VCPU", 2, 0, 4.0, 2).add("inventory", number, "DISK_GB", 100, 0, 1.0, 100)
        return self.add("inventory", number, "MEMORY_MB", 1536, 512, 1.0, 1536)

    def server(
        self,
        name: str,
        host: str,
        *,
        state: str = "active",
        task: str | None = None,
        memory: int = 128,
        zone: str | None = None,
        specs: dict[str, str] | None = None,
        policy: str = "",
    ) -> Rows:
        self.add(
            "server", f"id-{name}", _hex(name), host, state, task, _hex(json.dumps(zone)), _hex(json.dumps(specs or {}))
        )
        if policy:
            self.add("member", f"id-{name}", "group", policy, _hex("{}"))
        return self.claim(f"id-{name}", host, memory)

    def claim(self, consumer: str, host: str, memory: int) -> Rows:
        number = self.numbers[host]
        return self.add("allocation", number, consumer, "MEMORY_MB", memory).add(
            "allocation", number, consumer, "VCPU", 1
        )

    @property
    def text(self) -> str:
        return "".join(json.dumps(row) + "\n" for row in self.rows) + "end"

    @property
    def fleet(self) -> Fleet:
        fleet = records.parse(self.text)
        assert fleet is not None
        return fleet
