"""Ceph in a stack: its rules, the order of its steps, its health, and the changes that would lose its data."""

from __future__ import annotations

import base64
import json
from typing import Any

import pytest
import yaml

from halab.admission import impact
from halab.components.model.secrets import Secrets
from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.services import rbd
from halab.components.variant import Service, StackError, load, parse
from halab.project import ROOT
from halab.status import assess
from halab.status.advice import next_command
from halab.status.model import Health, Reason, Report
from tests.pure.status_answers import CEPH_STATUS, OFF, change, healthy

CEPH, NFS = (derive(load(ROOT, name)) for name in ("ceph", "instances"))
NODES = tuple(node.name for node in CEPH.running(Service.CEPH))


@pytest.mark.parametrize(
    ("storage", "said"),
    [
        ({"count": 2}, "ceph needs 3 nodes"),
        ({"count": 5}, "ceph runs on exactly 3 nodes"),
        ({"services": ["ceph", "nfs"]}, "takes the place of nfs"),
        ({"services": []}, "give role storage that service, or ceph"),
        ({"memory": 640}, "the idle system and its services would use"),
    ],
)
def test_a_storage_role_that_cannot_run_ceph_is_refused(storage: dict[str, Any], said: str) -> None:
    keys = yaml.safe_load((ROOT / "stacks/examples/Pulumi.ceph.yaml").read_text())["config"]["halab:stack"]
    keys["roles"]["storage"] |= storage
    with pytest.raises(StackError, match=said):
        parse("ceph", keys)


def test_every_client_waits_for_the_pools_and_nothing_is_left_of_nfs() -> None:
    graph = plan(CEPH)
    for name in (
        "glance.configure@controller-2",
        "cinder-volume.configure@controller-3",
        "nova-compute.start@compute-2",
    ):
        assert "ceph.ready" in graph.ancestors(name)
    assert [file.path for step in graph.steps for file in step.files if "nfs" in file.content.lower()] == []


def test_members_restart_one_after_the_other() -> None:
    assert {f"ceph.refresh@{name}" for name in NODES[:2]} <= plan(CEPH).ancestors(f"ceph.refresh@{NODES[2]}")


def test_only_ceph_s_own_nodes_have_its_admin_key() -> None:
    assert {step.node for step in plan(CEPH).steps if "CEPH_ADMIN_KEY" in step.secrets} == set(NODES)


def test_a_key_has_cephx_s_header_and_16_bytes_of_its_own(secrets: Secrets) -> None:
    keys = {base64.b64decode(secrets.value(one.secret)) for one in (rbd.GLANCE, rbd.CINDER, rbd.NOVA)}
    assert [(key[:2], key[10:12], len(key)) for key in keys] == [(b"\x01\x00", b"\x10\x00", 28)] * 3


def seen(nodes: tuple[str, ...] = NODES, **sections: Any) -> Report:
    answers = healthy(CEPH)
    for node in nodes:
        change(answers, node, **{name.replace("_", "-"): json.dumps(said) for name, said in sections.items()})
    return assess.report(CEPH, answers, {})


def warning(code: str, message: str, *, muted: bool = False) -> dict[str, Any]:
    return CEPH_STATUS | {"health": {"checks": {code: {"summary": {"message": message}, "muted": muted}}}}


def groups(state: str) -> dict[str, Any]:
    return CEPH_STATUS | {"pgmap": {"num_pgs": 32, "pgs_by_state": [{"state_name": state, "count": 5}]}}


@pytest.mark.parametrize(
    ("status", "health", "said"),
    [
        (warning("OSD_DOWN", "1 osds down"), Health.DEGRADED, "1 osds down"),
        (warning("OSD_FULL", "3 full osd(s)"), Health.FAILED, "3 full osd(s)"),
        (warning("OSDMAP_FLAGS", "pauserd,pausewr flag(s) set"), Health.FAILED, "pausewr"),
        (groups("undersized+peered"), Health.FAILED, "5 of 32 placement groups are inactive"),
        (groups("active+recovering"), Health.DEGRADED, "5 of 32 placement groups lack a copy"),
        (CEPH_STATUS | {"mgrmap": {"available": False}}, Health.UNKNOWN, "no manager"),
    ],
)
def test_the_cluster_s_own_report_decides(status: Any, health: Health, said: str) -> None:
    report = seen(ceph_status=status)
    assert (report.health, report.reason) == (health, Reason.CEPH_WARNING)
    assert said in report.troubles[0]
    assert "ceph health detail" in next_command(CEPH, report)


def test_a_clean_cluster_is_healthy_also_with_a_warning_that_its_operator_has_muted() -> None:
    assert seen().healthy
    assert seen(ceph_status=warning("OSDMAP_FLAGS", "noout flag(s) set", muted=True)).healthy


@pytest.mark.parametrize(("section", "state"), [("ceph_mon", "probing"), ("ceph_osd", "booting")])
def test_a_daemon_outside_the_cluster_fails_only_its_node(section: str, state: str) -> None:
    report = seen(NODES[:1], **{section: {"state": state}})
    assert (report.health, report.serving(Service.CEPH)) == (Health.DEGRADED, set(NODES[1:]))
    assert report.troubles == (f"ceph on storage-1: {section.replace('_', '-')} is {state}",)


def test_a_cluster_that_does_not_answer_is_unknown() -> None:
    answers = healthy(CEPH) | {NODES[0]: OFF}
    for node in NODES[1:]:
        change(answers, node, **{"ceph-status": "", "ceph-status timeout": ""})
    assert assess.report(CEPH, answers, {}).health is Health.UNKNOWN


def test_one_node_may_be_rebuilt_at_a_time_and_only_while_the_others_serve() -> None:
    assert impact.losses(CEPH, CEPH, impact.Change(rebuilt=NODES[:1], emptied=NODES[:1])) == []
    assert "ceph: " in impact.losses(CEPH, CEPH, impact.Change(rebuilt=NODES[:2], emptied=NODES[:2]))[0]
    assert impact.short_of_votes(CEPH, NODES[0], {Service.CEPH: frozenset(NODES[1:])}) == []
    assert "only 1 of 3" in impact.short_of_votes(CEPH, NODES[0], {Service.CEPH: frozenset(NODES[:2])})[0]


def test_a_change_between_nfs_and_ceph_names_the_data_that_it_deletes() -> None:
    to_nfs = impact.Change(removed=NODES[1:], rebuilt=NODES[:1], emptied=NODES)
    to_ceph = impact.Change(added=NODES[1:], rebuilt=NODES[:1], emptied=NODES[:1])
    for losses in (impact.losses(CEPH, NFS, to_nfs), impact.losses(NFS, CEPH, to_ceph)):
        assert "the volumes of cinder" in losses[-1]
