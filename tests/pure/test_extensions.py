"""A service from an extension gets what halab's own get, and a broken extension costs one line."""

from __future__ import annotations

import ast
import json
import shutil
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml
from rich.console import Console

from halab import extension as public
from halab.access.masking import Mask
from halab.baseline import workers
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.own.steps import wanted_in
from halab.components.plan import managed, plan
from halab.components.services import haproxy, keystone
from halab.components.variant import Service, StackError, load, schema
from halab.components.variant.extension.manifest import POSITIONS
from halab.screen.progress import Reporter
from halab.stack.workspace import Workspace
from halab.status.polling import apis
from halab.status.polling.script import script
from halab.up import up
from halab.up.options import UpOptions
from tests.pure.support.extensions import CODE, FILES, MANIFEST, RAN, stack_text, write
from tests.pure.support.own_files import put
from tests.pure.support.stacks import PROJECT

pytestmark = pytest.mark.usefixtures("own_cache")
EXAMPLE = PROJECT / "examples/designate"


def topology_of(project: Path, *sources: Path | str, **keys: Any) -> Topology:
    put(project, {"stacks/Pulumi.mine.yaml": stack_text(*sources, **keys)})
    return derive(load(project, "mine"))


def refusal(project: Path, *sources: Path | str, **keys: Any) -> str:
    """The one line with which planning such a stack ends."""
    with pytest.raises(StackError) as raised:
        plan(topology_of(project, *sources, **keys))
    (line,) = str(raised.value).splitlines()
    return line


def content(topology: Topology, step: str, path: str) -> str:
    (file,) = (file for file in plan(topology).by_name[step].files if file.path == path)
    return file.content


@pytest.fixture
def notes(tmp_path: Path) -> Topology:
    write(tmp_path / "notes")
    return topology_of(tmp_path, "./notes")


def test_its_service_gets_a_vip_a_proxy_a_database_a_queue_a_user_and_a_catalog_entry(notes: Topology) -> None:
    service, steps = notes.stack.service("notes"), plan(notes).by_name
    assert notes.vip(service).ip == notes.cloud.cidr.network_address + 56
    assert len({vip.vrid for vip in notes.vips}) == len(notes.vips)
    assert [listener.port for listener in haproxy.listeners(notes) if listener.service == service] == [9999]
    assert "notes:NOTES_DB" in steps["database.ready"].env["DATABASES"].split()
    assert "NOTES_MQ" in steps["messaging.ready"].secrets
    assert json.loads(keystone.catalog(notes))["endpoints"]["notebook"]["public"] == "https://notes.mine.halab:9999"
    assert "notes.account@controller-2" in steps["notes.ready"].after
    assert "notes.install@controller-1" in steps["notes.configure@controller-1"].after
    assert "module = notes.wsgi:application" in content(
        notes, "notes.configure@controller-1", "/etc/notes/halab-uwsgi.ini"
    )


def test_a_step_gets_the_secrets_that_its_files_mention(notes: Topology) -> None:
    assert {"NOTES_KEY", "NOTES_MQ", "NOTES_DB"} <= plan(notes).by_name["notes.configure@controller-1"].secrets


def test_its_service_moves_no_address_of_halab_s_own(notes: Topology, tmp_path: Path) -> None:
    without = topology_of(tmp_path, services=())
    assert notes.vips[:-1] == without.vips
    assert [node.image for node in notes.nodes] == [node.image for node in without.nodes]
    assert max(service.facts.position for service in Service) < POSITIONS[0]
    assert notes.vips[0].ip + POSITIONS[-1] < notes.nodes[0].ip


def test_pacemaker_can_manage_it_and_the_gateway_can_open_it(tmp_path: Path) -> None:
    keys = {"cluster": {"manages": ["haproxy", "notes"]}, "networks": {"open": ["notes"]}}
    topology = topology_of(tmp_path, write(tmp_path / "notes"), **keys)
    assert [resource.parameters for resource in managed(topology)][-1] == {"unit": "notes-api.service"}
    assert "dport 9999" in content(topology, "gateway.configure@gateway-1", "/etc/nftables.conf")


def test_its_settings_and_packages_reach_its_nodes(tmp_path: Path, state: Path) -> None:
    topology_of(tmp_path, write(tmp_path / "notes"), settings={"notes": {"DEFAULT": {"debug": True}}})
    steps = Workspace.load(tmp_path, "mine", state).with_contents().plan.by_name
    wanted = wanted_in(steps["own.prepare@controller-1"].script())
    assert wanted["settings"]["/etc/notes/notes.conf"]["options"] == [
        ["settings.notes.DEFAULT.debug", "DEFAULT", "debug", True]
    ]
    assert wanted["bundles"] == {"roles.controller.packages": steps["notes.install@controller-1"].env["PACKAGES"]}
    assert "own.prepare@controller-1" in steps["notes.install@controller-1"].after


def test_a_reset_knows_its_workers(notes: Topology) -> None:
    assert "notes-worker" in [worker.unit for worker in workers.of(notes)]


def test_status_asks_its_api_and_its_units_without_running_its_code(notes: Topology, tmp_path: Path) -> None:
    assert apis.authenticated(notes.stack.services)[-1].listing == "/v1/notes"
    assert "notes-api notes-worker" in script(notes, notes.nodes[0], 3)
    assert haproxy.listeners(notes)
    assert not (tmp_path / "notes" / RAN).exists()


def test_a_cloud_outlives_its_extension(notes: Topology, tmp_path: Path, state: Path) -> None:
    Workspace.load(tmp_path, "mine", state).describe()
    shutil.rmtree(tmp_path / "notes")
    deployed = Workspace.deployed(tmp_path, "mine", state).topology
    assert deployed.vips == notes.vips
    assert deployed.stack.service("notes").api == notes.stack.service("notes").api
    with pytest.raises(StackError, match="a folder is needed at"):
        plan(deployed)


def test_the_logs_of_a_cloud_whose_extension_is_gone_are_still_masked(
    notes: Topology, tmp_path: Path, state: Path, secrets: Secrets
) -> None:
    Workspace.load(tmp_path, "mine", state).describe()
    steps = plan(notes).by_name.keys()
    shutil.rmtree(tmp_path / "notes")
    known = Workspace.deployed(tmp_path, "mine", state).known_plan
    assert known.by_name.keys() == steps
    assert Mask.of(secrets, known).text(secrets.value("NOTES_DB")) == "[secret]"


def test_a_stack_that_is_down_can_be_taken_down_without_its_extension(
    notes: Topology, tmp_path: Path, state: Path
) -> None:
    shutil.rmtree(tmp_path / "notes")
    assert [node.name for node in Workspace.deployed(tmp_path, "mine", state).topology.nodes] == [
        node.name for node in notes.nodes
    ]


def test_the_record_of_format_1_opens(tmp_path: Path, state: Path) -> None:
    manifest = json.dumps({"name": "ab", "api": {"port": 2000, "wsgi": "/a", "catalog_type": "a", "listing": "/"}})
    note = f"# The extensions, format 1: {json.dumps([{'source': './x', 'folder': '/x', 'service': manifest}])}\n"
    put(state, {"stacks/mine/stack.yaml": stack_text("./x", services=("ab",)) + note})
    topology = Workspace.deployed(tmp_path, "mine", state).topology
    assert len(topology.running(topology.stack.service("ab"))) == 3


def test_an_installed_package_is_found_by_its_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(tmp_path / "site/halab_notes")
    monkeypatch.syspath_prepend(tmp_path / "site")
    topology = topology_of(tmp_path, "halab-notes")
    assert "halab_notes" not in sys.modules
    try:
        assert "notes.ready" in plan(topology).by_name
    finally:
        del sys.modules["halab_notes"]


def test_an_installed_package_that_the_stack_file_does_not_name_brings_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(write(tmp_path / "site/halab_notes").parent)
    assert "roles.controller.services: 'notes': one of galera" in refusal(tmp_path)


def test_halab_writes_nothing_into_the_folder(notes: Topology, tmp_path: Path) -> None:
    plan(notes)
    assert {file.name for file in (tmp_path / "notes").iterdir()} == {*FILES, RAN}


def test_files_that_were_saved_on_windows_give_the_same_steps(notes: Topology, tmp_path: Path) -> None:
    put(tmp_path / "windows", {name: "\ufeff" + text.replace("\n", "\r\n") for name, text in FILES.items()})
    saved = topology_of(tmp_path, "./windows")
    assert [step.script() for step in plan(saved).steps] == [step.script() for step in plan(notes).steps]


BROKEN = {
    "an unknown key": (
        "service__yaml",
        MANIFEST + "pakages: []\n",
        "service.yaml:11: pakages: a list: unknown key; did",
    ),
    "no YAML": ("service__yaml", "name: [\n", "service.yaml:"),
    "an empty file": ("service__yaml", "", "service.yaml: nothing: a mapping of name, api"),
    "a name of halab's": ("service__yaml", MANIFEST.replace("notes", "swift"), ":1: name: 'swift': halab or another"),
    "a name for a shell": ("service__yaml", MANIFEST.replace(": notes\n", ": a;b\n"), ":1: name: 'a;b': a name of"),
    "a taken port": ("service__yaml", MANIFEST.replace("9999", "5000"), ":6: api.port: 5000: keystone has this port"),
    "a taken type": ("service__yaml", MANIFEST.replace("notebook", "image"), "api.catalog_type: 'image': glance has"),
    "a foreign unit": ("service__yaml", MANIFEST.replace("notes-worker", "ssh"), "api.workers: 'ssh': a name like"),
    "an unknown need": ("service__yaml", MANIFEST + "needs: {neutrn: why}\n", "did you mean neutron?"),
    "a port of 0": ("service__yaml", MANIFEST + "instance_ports: [0]\n", ":11: instance_ports: 0: a whole number"),
    "an unmet need": ("service__yaml", MANIFEST + "needs: {redis: locks}\n", "needs redis, which no role runs (locks)"),
    "a syntax error": ("__init____py", "def (\n", "__init__.py:1: SyntaxError: invalid syntax"),
    "a missing module": ("__init____py", "\nimport gone\n", "__init__.py:2: ModuleNotFoundError: No module named"),
    "an exit": ("__init____py", "raise SystemExit(3)\n", "__init__.py:1: SystemExit: 3"),
    "no part": ("__init____py", "", "__init__.py: PART = api_part(__file__, config) is needed"),
    "a failing config": ("__init____py", CODE.replace("site.database", "site.db"), "__init__.py:5: AttributeError"),
    "no queue": ("service__yaml", MANIFEST.replace("true", "false"), "__init__.py:5: ValueError: transport_url needs"),
    "no redis": ("__init____py", CODE.replace("site.transport", "site.coordination"), "needs a role that runs redis"),
    "a secret's name": ("__init____py", CODE.replace('("key")', '("a b")'), "__init__.py:5: ValueError: 'a b': a secr"),
    "no schema": ("notes__sh", "true\n", "notes.sh: a shell file with a function like this is needed: schema()"),
}


@pytest.mark.parametrize(("file", "text", "reason"), BROKEN.values(), ids=BROKEN)
def test_a_broken_extension_gets_one_line_with_its_file_and_the_reason(
    tmp_path: Path, file: str, text: str, reason: str
) -> None:
    assert reason in refusal(tmp_path, write(tmp_path / "notes", **{file: text}))


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("./gone", "extensions: './gone': a folder is needed at"),
        ("./stacks", "has none of service.yaml, checks.py, faults.py"),
        ("notes", "no such package is installed beside halab; for a folder, write ./notes"),
        ("os", "no such package is installed"),
    ],
)
def test_a_name_that_leads_to_no_extension_gets_one_line(tmp_path: Path, source: str, reason: str) -> None:
    assert reason in refusal(tmp_path, source)


def test_up_refuses_a_broken_checks_py_before_it_creates_anything(tmp_path: Path, state: Path) -> None:
    topology_of(tmp_path, write(tmp_path / "notes", checks__py="CHECKS = [print]\n"))
    with pytest.raises(StackError, match=r"notes/checks.py: CHECKS: a list of async functions"):
        up.run(Workspace.load(tmp_path, "mine", state), UpOptions(), Reporter(Console(quiet=True)))
    assert list(state.iterdir()) == []


def test_two_extensions_cannot_bring_one_service(tmp_path: Path) -> None:
    line = refusal(tmp_path, write(tmp_path / "first"), write(tmp_path / "second"))
    assert "second/service.yaml:1: name: 'notes': halab or another extension uses this name" in line


def test_a_ninth_service_is_refused(tmp_path: Path) -> None:
    def manifest(number: int) -> str:
        return MANIFEST.replace("note", f"n{number}").replace("9999", f"999{number}")

    folders = [write(tmp_path / str(number), service__yaml=manifest(number)) for number in range(9)]
    assert "at most 8 extensions can bring a service" in refusal(tmp_path, *folders, services=())


def test_the_schema_takes_a_foreign_service_only_beside_the_key_extensions() -> None:
    validator = jsonschema.Draft7Validator(schema.schema())
    tree = yaml.safe_load(stack_text("./notes", settings={"notes": {"DEFAULT": {"debug": True}}}))
    assert list(validator.iter_errors(tree)) == []
    del tree["config"]["halab:stack"]["extensions"]
    assert len(list(validator.iter_errors(tree))) == 2


def test_the_example_lets_instances_ask_its_name_servers(tmp_path: Path) -> None:
    put(tmp_path, {"stacks/Pulumi.dns.yaml": (EXAMPLE / "Pulumi.dns.yaml").read_text()})
    (tmp_path / "examples").symlink_to(EXAMPLE.parent)
    topology = derive(load(tmp_path, "dns"))
    servers = ", ".join(str(node.ip) for node in topology.running(topology.stack.service("designate")))
    rule = f"ip daddr {{ {servers} }} meta l4proto {{ tcp, udp }} th dport {{ 53 }} accept"
    assert rule in content(topology, "gateway.configure@gateway-1", "/etc/nftables.conf")


def test_the_example_imports_only_public_modules() -> None:
    nodes = [node for file in EXAMPLE.glob("*.py") for node in ast.walk(ast.parse(file.read_text()))]
    imported = {node.module for node in nodes if isinstance(node, ast.ImportFrom) and node.module}
    imported |= {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    of_halab = {name for name in imported if name.startswith("halab")}
    assert public.__name__ in of_halab
    assert of_halab <= {"halab", "halab.extension", "halab.extension.checks", "halab.fault"}
