"""Tempest against a cloud: what it is told of it, and what a verification makes of what it says."""

from __future__ import annotations

import configparser
from pathlib import Path

import pytest

from halab.components.topology import Topology
from halab.stack.account import Login
from halab.verify import tempest
from halab.verify.tempest import Guest, Result
from tests.pure.test_scale import example

EXTENSIONS = ["router", "external-net"]
LOG = Path("/var/log/tempest.log")
TOKENS = "tempest.api.identity.v3.test_tokens.TokensV3Test.test_create_token"
IMAGES = "tempest.api.image.v2.test_images.BasicOperationsImagesTest.test_register"
SERVERS = "setUpClass (tempest.api.compute.servers.test_create_server.ServersTestJSON)"


def told(topology: Topology, guest: Guest | None = None) -> configparser.ConfigParser:
    parser = configparser.ConfigParser(interpolation=None, default_section="")
    parser.read_string(tempest.config(topology, Login("halab", "its own", "admin"), guest, EXTENSIONS))
    return parser


def test_only_services_that_the_stack_has_are_tested(collapsed: Topology) -> None:
    assert [name for name, there in told(collapsed)["service_available"].items() if there == "true"] == ["glance"]
    assert set(told(example("instances"))["service_available"].values()) == {"true", "false"}


def test_it_logs_in_with_the_account_of_the_checks(collapsed: Topology) -> None:
    auth = told(collapsed)["auth"]
    assert (auth["admin_username"], auth["admin_password"]) == ("halab", "its own")


def test_instances_are_made_of_what_the_cloud_has() -> None:
    found = told(example("instances"), Guest("i", "f", "n", "own"))
    assert (found["compute"]["image_ref"], found["compute"]["flavor_ref"]) == ("i", "f")
    assert found["network"]["public_network_id"] == "n"
    assert found["compute"]["fixed_network_name"] == "own"
    assert found["network-feature-enabled"]["api_extensions"] == "router,external-net"


def test_the_names_of_all_endpoints_lead_to_their_addresses(collapsed: Topology) -> None:
    known = {name: address for address, name in map(str.split, tempest.hosts(collapsed).splitlines())}
    for vip in collapsed.vips:
        assert {known[collapsed.endpoint_host(service)] for service in vip.services} == {str(vip.ip)}


def test_each_service_has_its_answer_and_one_that_the_stack_has_not_has_none(collapsed: Topology) -> None:
    results = [
        Result(TOKENS, "success", 1.0, ""),
        Result(IMAGES, "success", 1.0, ""),
        Result(IMAGES, "skip", 0.0, "no conversion"),
        Result(SERVERS, "skip", 0.0, "nova is not available"),
    ]
    found = {finding.check: finding for finding in tempest.findings(collapsed, results, LOG)}
    assert {check: finding.ok for check, finding in found.items()} == {
        "tempest: identity": True,
        "tempest: image": True,
    }
    assert found["tempest: image"].evidence == "1 passed, 1 skipped"


def test_of_some_tests_only_those_services_are_told_that_they_are_of(collapsed: Topology) -> None:
    (found,) = tempest.findings(collapsed, [Result(TOKENS, "success", 1.0, "")], LOG, some=True)
    assert (found.check, found.ok) == ("tempest: identity", True)


@pytest.mark.parametrize(
    ("results", "said"),
    [
        ([Result(TOKENS, "fail", 1.0, "Details: no")], f"{TOKENS}: Details: no; log {LOG}"),
        ([Result(TOKENS, "success", 1.0, ""), Result(TOKENS, "inprogress", 1.0, "")], f"{TOKENS}: inprogress"),
        ([Result(TOKENS, "skip", 0.0, "not now")], "0 passed, 1 skipped"),
        ([], "0 passed, 0 skipped"),
    ],
)
def test_a_service_whose_tests_did_not_pass_is_told_with_the_log(
    collapsed: Topology, results: list[Result], said: str
) -> None:
    found = next(one for one in tempest.findings(collapsed, results, LOG) if one.check == "tempest: identity")
    assert not found.ok
    assert said in found.evidence


def test_a_failure_is_told_whatever_it_is_of(collapsed: Topology) -> None:
    found = tempest.findings(collapsed, [Result(SERVERS, "fail", 1.0, "why")], LOG)
    assert [finding.ok for finding in found if finding.check == "tempest: compute"] == [False]
