"""What a stack shares with its host, on hosts that are network namespaces with real firewall rules."""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children
from halab.admission import sharing
from halab.components.cluster import fencing
from halab.components.variant.hosts import SYSTEM
from halab.host.doctor import Check, Verdict
from halab.project import ROOT
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from tests.backends import backend_of

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")
ANSWERS = "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT"
NFT = "nft 'table inet mine {{ chain gate {{ type filter hook input priority 0; {} }}; }}'"


@pytest.fixture(autouse=True)
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """This thread, and what it starts, is in a new network namespace."""
    monkeypatch.setenv("HALAB_STATE", str(tmp_path))
    with open("/proc/thread-self/ns/net") as before:
        os.unshare(os.CLONE_NEWNET)
        yield
        os.setns(before)


def sh(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True, env=children.environment())


def objections(stack: str = "collapsed", engine: str = "embedded") -> list[Check]:
    found = sharing.checks(backend_of(Workspace.load(ROOT, stack), SYSTEM), engine)
    return [check for check in found if check.verdict is not Verdict.OK]


@pytest.mark.parametrize(
    "rules",
    [
        "iptables -P INPUT DROP",
        f"{ANSWERS}; iptables -A INPUT -j DROP",
        "iptables -A INPUT -d 224.0.0.0/4 -j DROP",
        NFT.format("policy drop; iif lo accept; ct state established accept;"),
    ],
)
def test_a_firewall_that_cuts_fencing_off_fails_until_the_named_rule_is_added(rules: str) -> None:
    sh(rules)
    (found,) = objections()
    assert (found.verdict, "drops fence requests" in found.seen) == (Verdict.FAIL, True)
    sh(found.fix)
    assert objections() == []


def test_a_firewall_that_is_in_nobody_s_way_passes() -> None:
    sh("iptables -P FORWARD DROP; iptables -A INPUT -i eth0 -j DROP")
    assert objections() == []
    sh(f"{ANSWERS}; iptables -P INPUT DROP")
    assert objections("keepalived") == []


def test_packets_that_are_lost_once_are_no_objection() -> None:
    sh(NFT.format("ip protocol tcp numgen inc mod 1000 < 1 drop; ip protocol udp numgen inc mod 1000 < 1 drop;"))
    assert objections() == []


def test_the_rule_is_in_the_words_of_the_firewall_s_manager(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sh(f"{ANSWERS}; iptables -N ufw-user-input; iptables -P INPUT DROP")
    assert objections()[0].fix == "ufw allow in on hl1ce789c6c to any port 14216 proto udp"
    (tmp_path / "firewall-cmd").write_text("#!/bin/sh\necho no\nexit 1\n")
    (tmp_path / "firewall-cmd").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert "--zone=libvirt --add-port=14216/udp" in objections()[0].fix


def test_only_the_stack_s_own_fence_port_has_to_be_free() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as hosts, socket.socket(type=socket.SOCK_DGRAM) as other:
        hosts.bind(("", 1229))
        other.bind(("", fencing.port(Workspace.load(ROOT, "cloned").topology)))
        assert objections() == []
        assert [check.name for check in objections("cloned")] == ["fence port"]


def test_pulumi_s_plugin_needs_the_proxy_of_modular_daemons(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hypervisors, "SOCKETS", (f"{tmp_path}/libvirt-sock", f"{tmp_path}/virtqemud-sock"))
    (tmp_path / "virtqemud-sock").touch()
    assert objections() == []
    assert [check.fix for check in objections(engine="cli")] == ["systemctl enable --now virtproxyd.socket"]
