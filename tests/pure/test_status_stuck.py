"""What `status` says of stuck servers and volumes, and of a node that keeps out of its clusters."""

from __future__ import annotations

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.project import ROOT
from halab.status import assess
from halab.status.advice import next_command
from halab.status.answers import NodeAnswer
from halab.status.assessment import stuck
from halab.status.model import Reason, Stuck


def test_only_a_cloud_with_servers_or_volumes_is_asked_for_them() -> None:
    assert stuck.query(derive(load(ROOT, "collapsed"))) == ""
    assert stuck.query(derive(load(ROOT, "instances"))).count("HAVING age > 180;") == 3


def test_a_resource_is_listed_once_although_every_member_reports_it() -> None:
    answer = NodeAnswer("running", {"stuck": "volume\tb\tcreating\t200\nserver\ta\tspawning\t400\nERROR 1047"})
    resources = stuck.resources([answer, answer, NodeAnswer("off", problem="off")])
    assert resources == (Stuck("server", "a", "spawning", 400), Stuck("volume", "b", "creating", 200))
    assert stuck.lines(resources)[0] == "stuck: server a has been spawning for 6 min 40 s"


def test_a_long_list_is_cut_and_has_one_way_out_for_each_kind() -> None:
    lines = stuck.lines([Stuck("server", str(number), "deleting", 300) for number in range(11)])
    assert lines[8:] == [
        "stuck: 3 more, which --json lists",
        "to give up on a server and make it deletable: openstack server set --state error ID",
    ]


def test_a_bad_link_is_named_before_the_services_that_it_keeps_down() -> None:
    topology = derive(load(ROOT, "keepalived"))
    answers = {node.name: NodeAnswer("running", {"addresses": ""}) for node in topology.nodes}
    answers["controller-2"] = NodeAnswer("running", {"link": "it does not reach controller-1"})
    report = assess.report(topology, answers, {})
    assert report.reason is Reason.LINK_BAD
    assert report.troubles[0] == "controller-2 keeps out of its clusters: it does not reach controller-1"
    assert "logs controller-2 --unit halab-link-guard" in next_command(topology, report)
