"""Tempest against a cloud: its description of the cloud, the choice of tests, their results, and the cleanup."""

from __future__ import annotations

import asyncio
import configparser
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.variant.own import Settings
from halab.errors import RefusedError
from halab.stack.connection.account import Login
from halab.verify import command
from halab.verify.report import Finding, Report, Status, TempestResult
from halab.verify.tempest import cleanup, config, results
from halab.verify.tempest.config import Guest, Observed
from halab.verify.tempest.selection import Selection, choose, exclusions
from tests.pure.standins.cloud import Answers, Cloud, context
from tests.pure.support.scale import example

LOG = Path("/var/log/tempest.log")
TOKENS = "tempest.api.identity.v3.test_tokens.TokensV3Test.test_create_token"
IMAGES = "tempest.api.image.v2.test_images.BasicOperationsImagesTest.test_register"
SERVERS = "tempest.api.compute.servers.test_create_server.ServersTestJSON"
VERSIONS = "tempest.api.compute.test_versions.TestVersions.test_list_api_versions"
VERSIONS_ID = "id-6c0a0990-43b6-4529-9b61-5fd8daf7c55c"
GUEST = Guest(("i", "j"), ("f", "g"), "n", {"kernel_id": "k"})


def told(topology: Topology, **seen: Any) -> configparser.ConfigParser:
    parser = configparser.ConfigParser(interpolation=None, default_section="")
    login = Login("halab", "its own", "admin")
    parser.read_string(config.config(topology, login, Observed("t1", **seen), NodeKind.KVM))
    return parser


def result(test: str, status: str = "success", why: str = "") -> TempestResult:
    return TempestResult(test, Status(status), 1.0, why)


def judged(topology: Topology, selection: Selection, *found: TempestResult) -> dict[str, Finding]:
    return {one.check.removeprefix("tempest: "): one for one in results.findings(topology, selection, found, LOG)}


def test_only_services_that_the_stack_has_are_tested(collapsed: Topology) -> None:
    assert [name for name, there in told(collapsed)["service_available"].items() if there == "true"] == ["glance"]
    assert told(collapsed)["validation"]["run_validation"] == "false"


def test_it_logs_in_with_the_account_of_the_checks(collapsed: Topology) -> None:
    auth = told(collapsed)["auth"]
    assert (auth["admin_username"], auth["admin_password"]) == ("halab", "its own")


def test_instances_are_made_of_what_the_cloud_has_and_are_logged_in_to() -> None:
    found = told(example("instances"), guest=GUEST, extensions=("router", "qos"), middleware=("slo",))
    assert [found["compute"][f"{kind}_ref{alt}"] for kind in ("image", "flavor") for alt in ("", "_alt")] == [*"ijfg"]
    assert (found["validation"]["run_validation"], found["validation"]["image_ssh_user"]) == ("true", "tiny")
    assert found["network-feature-enabled"]["api_extensions"] == "router,qos"
    assert dict(found["object-storage-feature-enabled"]) == {"discoverable_apis": "slo", "container_sync": "false"}


@pytest.mark.parametrize(
    ("stack", "is_strict", "snapshots"),
    [("instances", True, "false"), ("instances", False, "true"), ("ceph", True, "true")],
)
def test_snapshots_are_claimed_only_where_cinder_makes_them(stack: str, is_strict: bool, snapshots: str) -> None:
    settings = Settings().read({"cinder": {"nfs": {"nas_secure_file_operations": is_strict}}})
    topology = derive(replace(example(stack).stack, settings=settings))
    assert told(topology)["volume-feature-enabled"]["snapshot"] == snapshots


@pytest.mark.parametrize(("enforced", "said"), [(True, "true"), (False, "false")])
def test_a_format_check_is_claimed_only_where_glance_makes_it(collapsed: Topology, enforced: bool, said: str) -> None:
    assert told(collapsed, formats_enforced=enforced)["image-feature-enabled"]["image_format_enforcement"] == said


def test_no_test_downloads_from_the_internet(collapsed: Topology) -> None:
    assert (told(collapsed)["image"]["http_image"], told(collapsed)["image"]["http_qcow2_image"]) == ("", "")


def test_the_names_of_all_endpoints_lead_to_their_addresses(collapsed: Topology) -> None:
    known = {name: address for address, name in map(str.split, config.hosts(collapsed).splitlines())}
    for vip in collapsed.vips:
        assert {known[collapsed.endpoint_host(service)] for service in vip.services} == {str(vip.ip)}


@pytest.mark.parametrize(
    ("arguments", "checks", "tests"),
    [
        (((), False), None, None),
        (((), True), None, Selection("smoke")),
        (((), "api"), None, Selection("smoke", "api")),
        ((("tempest",), False), [], Selection("smoke")),
        (((), False, "interop"), None, Selection("interop")),
    ],
)
def test_the_options_select_checks_and_tests(arguments: Any, checks: Any, tests: Selection | None) -> None:
    found = command.select(*arguments)
    assert found == (checks, tests)


@pytest.mark.parametrize(
    ("given", "said"), [(("smok",), "did you mean smoke"), (("all", "("), "no regular expression")]
)
def test_an_unknown_suite_or_a_bad_pattern_is_refused(given: tuple[str, ...], said: str) -> None:
    with pytest.raises(RefusedError, match=said):
        Selection(*given)


def test_a_pattern_selects_within_the_suite() -> None:
    tests = [f"{TOKENS}[id-1,smoke]", f"{IMAGES}[id-2]", "tempest.api.image.test_smoke_in_its_name[id-3]"]
    assert choose(Selection(), tests, {}) == (tests[:1], [])
    assert choose(Selection("smoke", "api.image"), tests, {}) == ([], [])
    assert choose(Selection("all", "api.image"), tests, {}) == (tests[1:], [])


def test_the_guideline_finds_a_renamed_test_by_its_id_and_names_those_that_are_gone() -> None:
    same, subclass = f"{VERSIONS}[{VERSIONS_ID},smoke]", f"tempest.api.compute.Other.test_versions[{VERSIONS_ID}]"
    chosen, others = choose(Selection("interop"), [same, subclass, f"{IMAGES}[id-2]"], {})
    assert (chosen, len(others), {one.status for one in others}) == ([same], 272, {Status.ABSENT})
    assert choose(Selection("interop"), [subclass], {})[0] == [subclass]


def test_an_excluded_test_has_its_reason(collapsed: Topology) -> None:
    web = "tempest.api.image.v2.test_images.ImportImagesTest.test_image_web_download_import[id-1]"
    assert choose(Selection("all"), [web], exclusions(collapsed, serving=True))[0] == [web]
    chosen, others = choose(Selection("all"), [web], exclusions(collapsed, serving=False))
    (line,) = results.reasons(others)
    assert (chosen, line.startswith("excluded: tempest.api.image."), "port 80" in line) == ([], True, True)


def test_every_test_of_a_class_gets_the_result_of_its_setup_and_a_test_without_a_result_fails() -> None:
    teardown = result(f"tearDownClass ({SERVERS})", "fail", "busy")
    reported = [result(f"setUpClass ({SERVERS})", "skip", "no nova"), result(TOKENS), teardown]
    found = results.per_test([f"{SERVERS}.test_a", f"{SERVERS}.test_b", TOKENS, IMAGES], reported)
    assert [one.status for one in found] == ["skip", "skip", "success", "fail", "fail"]
    assert list(results.reasons(found)) == ["skipped: 2 tests: no nova"]


def test_junit_has_a_case_for_each_test() -> None:
    tests = (result(TOKENS), result(IMAGES, "excluded", "why"), result(f"tearDownClass ({SERVERS})", "fail", "\x1bno"))
    suite = etree.fromstring(Report("s", (Finding("tempest: image", True, ""),), tempest=tests).junit())
    assert [suite.get(count) for count in ("tests", "failures", "skipped")] == ["4", "1", "1"]
    assert [(case.get("classname"), case.get("name")) for case in suite[1:]] == [
        tuple(TOKENS.rsplit(".", 1)),
        tuple(IMAGES.rsplit(".", 1)),
        (SERVERS, "tearDownClass"),
    ]
    assert suite.find("*/skipped").get("message") == "why"


def test_each_service_of_the_stack_has_a_finding_and_no_other_has(collapsed: Topology) -> None:
    found = judged(
        collapsed, Selection(), result(TOKENS), result(IMAGES), result(IMAGES, "skip"), result(SERVERS, "skip")
    )
    assert {name: finding.ok for name, finding in found.items()} == {"identity": True, "image": True}
    assert found["image"].evidence == "1 passed, 1 skipped"


def test_a_pattern_is_judged_by_its_own_tests_and_must_select_some(collapsed: Topology) -> None:
    assert judged(collapsed, Selection("all", "token"), result(TOKENS)).keys() == {"identity"}
    assert not judged(collapsed, Selection("all", "typo"))["tests are selected"].ok


@pytest.mark.parametrize(
    ("found", "said"),
    [
        ([result(TOKENS, "fail", "Details: no")], f"{TOKENS}: Details: no; log {LOG}"),
        ([result(TOKENS, "skip", "not now")], "0 passed, 1 skipped"),
        ([], "0 passed, 0 skipped"),
    ],
)
def test_a_service_whose_tests_did_not_pass_fails(collapsed: Topology, found: list[TempestResult], said: str) -> None:
    finding = judged(collapsed, Selection(), *found)["identity"]
    assert not finding.ok
    assert said in finding.evidence


def test_a_failure_counts_also_for_a_service_that_the_stack_lacks(collapsed: Topology) -> None:
    assert not judged(collapsed, Selection(), result(SERVERS, "fail"))["compute"].ok


@pytest.mark.parametrize(("status", "ok"), [("skip", False), ("excluded", False), ("absent", True)])
def test_a_required_test_must_run_if_this_tempest_has_it(collapsed: Topology, status: str, ok: bool) -> None:
    assert judged(collapsed, Selection("interop"), result(TOKENS), result(TOKENS, status))["identity"].ok is ok


def test_the_cleanup_deletes_the_run_s_resources_and_no_others(
    secrets: Secrets, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    names = {"new": "tempest-Servers-1", "old": "tempest-Servers-2", "demo": "demo"}
    projects = [{"id": key, "name": name, "domain_id": "other"} for key, name in names.items()]
    cloud = Cloud(
        example("ceph"), [Answers("GET /v3/projects", 200, {"projects": projects}), Answers("DELETE /v3/.*", 404)]
    )
    servers = {"a": ("any", "new"), "b": ("t1-server", "demo"), "c": ("any", "old"), "d": ("t12-server", "demo")}
    for key, (name, project) in servers.items():
        cloud.openstack.things[f"/v2.1/servers/{key}"] = {"id": key, "name": name, "tenant_id": project}
    assert asyncio.run(cleanup.sweep(context(cloud, secrets, tmp_path, monkeypatch), "t1", frozenset({"old"}))) == []
    deleted = {request.path for request in cloud.requests if request.method == "DELETE"}
    assert deleted == {"/v2.1/servers/a", "/v2.1/servers/b", "/v3/projects/new"}
