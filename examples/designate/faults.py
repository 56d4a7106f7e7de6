"""A client that creates DNS records under every fault, and the check that none of them is lost."""

import secrets
import time

from halab import Cloud
from halab.fault import History, Verdict, workloads

#: Seconds that the name servers get, after the recovery, to catch up with designate's database.
_CATCHING_UP = 300


class Records(workloads.ServiceClient):
    service = "designate"
    interval = fast_interval = 2.0
    zone = ""

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        self.servers = [node for node in cloud.nodes if self.service in node.services]
        self.domain = f"probe-{secrets.token_hex(4)}.example.org."
        created = self.request("POST", "/v2/zones", {"name": self.domain, "email": "halab@example.org"}, timeout=60)
        self.zone = f"/v2/zones/{created['id']}"

    def invoke(self, n: int) -> str:
        record = {"name": f"r{n}.{self.domain}", "type": "A", "records": ["192.0.2.1"]}
        return str(self.request("POST", f"{self.zone}/recordsets", record)["name"])

    def final_read(self) -> list[str]:
        """The records that designate has and that every name server resolves."""
        listed = self.request("GET", f"{self.zone}/recordsets?type=A&limit=max", timeout=60)
        stored = {record["name"] for record in listed["recordsets"]}
        deadline = time.monotonic() + _CATCHING_UP
        while (resolved := self._resolved(stored)) != stored and time.monotonic() < deadline:
            time.sleep(5)
        return sorted(resolved)

    def _resolved(self, names: set[str]) -> set[str]:
        for server in self.servers:
            answers = server.run(f"dig +noall +answer @{server.address} {' '.join(names)}", check=False).stdout
            names = names & set(answers.split())
        return names

    def teardown(self) -> None:
        if self.zone:
            self.request("DELETE", self.zone, timeout=60)


def no_record_lost(history: History) -> Verdict:
    track = history["records"]
    acknowledged = {request.value for request in track.ok}
    lost = acknowledged - set(track.final)
    return Verdict(not lost, f"{len(lost)} of {len(acknowledged)} acknowledged records are lost")


PROBES = {"records": Records}
CHECKERS = {"designate: no acknowledged record is lost": no_record_lost}
