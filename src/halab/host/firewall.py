"""Whether the host's firewall lets a cloud on the host's own network reach it, and the rule that is missing.

Rules are not interpreted: a copy of them meets real packets in network namespaces that end with the trial.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Interface
from pathlib import Path

from halab import children
from halab.host.doctor import Check, Verdict

_TRIAL = Path(__file__).with_name("firewall_trial.py")
_UFW = Path("/etc/ufw/ufw.conf")
#: Runs a command on the host, and returns what it prints, also if it fails.
Output = Callable[[Sequence[str]], str]


@dataclass(frozen=True, slots=True)
class Traffic:
    """What comes in on `bridge` from `node`: answers to the host's connections, and fence requests to the multicast
    `group` at the UDP `port`, which is 0 where nothing is fenced."""

    bridge: str
    host: IPv4Interface
    node: IPv4Interface
    group: str
    port: int


def _here(words: Sequence[str]) -> str:
    return children.ask(words).stdout


def check(traffic: Traffic, output: Output = _here) -> Check:
    """Nothing is changed. Only root can read all rules."""
    port, bridge = traffic.port, traffic.bridge
    fencing = f"fence requests (UDP {port} on {bridge})"
    ufw = f"ufw allow in on {bridge} to any port {port} proto udp"
    # libvirt puts a bridge into that zone when it makes it: no rule is about it before.
    if port and output(["firewall-cmd", "--zone=libvirt", f"--query-port={port}/udp"]).strip() == "no":
        rule = f"firewall-cmd --permanent --zone=libvirt --add-port={port}/udp && firewall-cmd --reload"
        return Check("firewall", Verdict.FAIL, f"firewalld rejects {fencing}", rule)
    if os.geteuid() != 0:
        if not port:
            return Check("firewall", Verdict.OK, "no node connects to this host")
        has_ufw = output is _here and os.access(_UFW, os.R_OK) and "ENABLED=yes" in _UFW.read_text()
        fix = f"ask the admin for: {ufw}" if has_ufw else "run sudo ./halab doctor to test the rules"
        return Check("firewall", Verdict.WARN, f"only root can read its rules; {fencing} must pass", fix)
    untried = []
    for name, rules, load, allow in _rule_sets(traffic, output):
        dropped = _trial(traffic, rules, load)
        if dropped is None:
            untried.append(name)
        elif dropped:
            fix = ufw if "ufw-user-input" in rules else "; ".join(allow[what] for what in dropped)
            seen = " and ".join(fencing if what == "fencing" else "the nodes' replies" for what in dropped)
            return Check("firewall", Verdict.FAIL, f"{name} drops {seen}", fix)
    if untried:
        return Check(
            "firewall",
            Verdict.WARN,
            f"cannot test {', '.join(untried)}",
            f"make sure that it accepts traffic from {bridge}",
        )
    return Check("firewall", Verdict.OK, f"lets {fencing if port else 'replies from the nodes'} through")


def _rule_sets(traffic: Traffic, output: Output) -> Iterator[tuple[str, str, list[str], dict[str, str]]]:
    """Each set that can drop a packet by itself: name, rules, what loads them, and what would let each kind in."""
    port, bridge = traffic.port, traffic.bridge
    known = {"inet firewalld"}
    other = "iptables-nft" if "legacy" in output(["iptables", "--version"]) else "iptables-legacy"
    for tool in ("iptables", other):
        rules = output([f"{tool}-save"])
        if re.search(r"\b(DROP|REJECT)\b", rules):
            known |= {f"ip {table}" for table in re.findall(r"^\*(\w+)", rules, re.MULTILINE) if "nf_tables" in rules}
            matches = {"fencing": f"-p udp --dport {port}", "answers": "-m conntrack --ctstate ESTABLISHED"}
            allow = {what: f"{tool} -I INPUT -i {bridge} {match} -j ACCEPT" for what, match in matches.items()}
            yield tool, rules, [f"{tool}-restore"], allow
    for table in re.findall(r"^table ((?:ip|inet) \S+)", output(["nft", "list", "tables"]), re.MULTILINE):
        rules = output(["nft", "list", "table", *table.split()])
        chains = re.findall(r"chain (\S+) \{\s+type filter hook input", rules)
        if table not in known and chains and re.search(r"\b(drop|reject)\b", rules):
            matches = {"fencing": f"udp dport {port}", "answers": "ct state established"}
            allow = {
                what: "; ".join(f"nft insert rule {table} {chain} iifname {bridge} {match} accept" for chain in chains)
                for what, match in matches.items()
            }
            # The trial has none of the host's interfaces, which a rule by index needs.
            yield f"nftables' table {table}", re.sub(r"\b([io]if) ", r"\1name ", rules), ["nft", "-f", "-"], allow


def _trial(traffic: Traffic, rules: str, load: list[str]) -> list[str] | None:
    """Which of "fencing" and "answers" did not arrive; None where the rules cannot be tried."""
    about = map(str, (traffic.bridge, traffic.host, traffic.node, traffic.group, traffic.port))
    command = [sys.executable, "-IS", str(_TRIAL), *about, *load]
    done = children.run(command, input=rules, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    return None if done.returncode else done.stdout.split()
