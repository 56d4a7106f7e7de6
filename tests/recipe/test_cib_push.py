"""What a push and a repair change in a live CIB: the recipe's merge, and Pacemaker's tools on its result."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass, replace
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from halab.components.cluster import cib
from halab.components.cluster.files import cib_merge
from halab.components.model.topology import Cluster, Topology, derive
from halab.components.plan import managed
from halab.components.variant import Role, load
from halab.up import resets
from tests.recipe.support.cib import every_cluster, newest_schema

PROJECT = Path(__file__).resolve().parents[2]
pytestmark = pytest.mark.skipif(
    shutil.which("crm_diff") is None, reason="crm_diff is absent: install pacemaker-cli-utils"
)
TRANSIENT = """<node_state id="1001" uname="controller-1" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="1001"><instance_attributes id="s-1">
<nvpair id="s-1-galera" name="master-galera" value="100"/></instance_attributes></transient_attributes></node_state>"""
MINE = '<primitive id="mine" class="ocf" provider="pacemaker" type="Dummy"/>'
DEFAULT = """cibadmin --modify --allow-create --scope rsc_defaults --xml-text \\
'<meta_attributes id="rsc-defaults"><nvpair id="{0}" name="{0}" value="{1}"/></meta_attributes>'"""
#: What an operator adds, with Pacemaker's own tools.
OWN = (
    f"cibadmin --create --scope resources --xml-text '{MINE}'",
    """cibadmin --create --scope constraints --xml-text '<rsc_order id="my-order" first="vip-galera" then="mine"/>'""",
    "crm_attribute --type crm_config --name placement-strategy --update balanced",
    DEFAULT.format("priority", 3),
    "crm_resource --resource vip-galera --ban --node controller-1",
)


def topology(computes: int = 1, recheck: int = 0) -> Topology:
    stack = load(PROJECT, "collapsed")
    roles = (replace(s, count=computes) if s.role is Role.COMPUTE else s for s in stack.roles)
    timers = replace(stack.timers, recheck=recheck or stack.timers.recheck)
    return derive(replace(stack, roles=tuple(roles), timers=timers))


def wanted(of: Topology) -> str:
    return cib.document(of, of.clusters[0], managed(of))


@dataclass
class Live:
    """A cluster's CIB in a file, on which Pacemaker's tools work as on a running cluster."""

    folder: Path

    @property
    def file(self) -> Path:
        return self.folder / "live.xml"

    @property
    def root(self) -> ET.Element:
        return ET.parse(self.file).getroot()

    def write(self, root: ET.Element) -> None:
        self.file.write_text(ET.tostring(root, encoding="unicode"))

    def edit(self, *commands: str) -> None:
        for command in commands:
            subprocess.run(command, shell=True, env={**os.environ, "CIB_file": str(self.file)}, check=True)

    def merge(self, action: str, document: str = "") -> tuple[str, list[str]]:
        """As the recipe does it. Returns the patch, "" for none, and the edits that it undid."""
        merged, files = self.folder / "merged.xml", (self.file, self.folder / "wanted.xml", self.folder / "former.xml")
        files[1].write_text(document)
        command = [sys.executable, "-IS", cib_merge.__file__, action, *map(str, files)]
        done = subprocess.run(command, capture_output=True, text=True, check=True)
        merged.write_text(done.stdout)
        verified = subprocess.run(["crm_verify", "--xml-file", merged, "-VV"], capture_output=True, text=True)
        assert "error" not in verified.stderr.lower(), "it only warns of the nodes that are absent here"
        command = ["crm_diff", "--no-version", "--original", str(self.file), "--new", str(merged)]
        patch = subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
        if patch:
            (self.folder / "patch.xml").write_text(patch)
            self.edit(f"cibadmin --patch --xml-file {self.folder}/patch.xml")
        return patch, done.stderr.splitlines()

    def push(self, of: Topology) -> tuple[str, list[str]]:
        return self.merge("push", wanted(of))

    def has(self, id_: str) -> bool:
        return self.root.find(f"configuration//*[@id='{id_}']") is not None

    def value(self, name: str) -> str | None:
        return next((pair.get("value") for pair in self.root.iterfind(f".//nvpair[@name='{name}']")), None)

    def forget_the_last_push(self) -> None:
        self.edit(f"""cibadmin --delete --xml-text '<cluster_property_set id="{cib_merge.RECORD}"/>'""")


@pytest.fixture
def formed(tmp_path: Path) -> Live:
    """A cluster before its first push, with what the cluster wrote into its CIB itself."""
    of = topology()
    root = ET.fromstring(cib.initial(of, of.clusters[0]))
    root.attrib |= {"validate-with": min(newest_schema(), cib.SCHEMA), "have-quorum": "1"}
    root.set("crm_feature_set", "3.16.0")
    (options,), (nodes,), (status,) = (root.findall(path) for path in (".//cluster_property_set", ".//nodes", "status"))
    ET.SubElement(options, "nvpair", id="cib-bootstrap-options-dc-version", name="dc-version", value="3.0.0")
    node = ET.SubElement(nodes, "node", id="1001", uname="controller-1")
    attributes = ET.SubElement(node, "instance_attributes", id="nodes-1001")
    ET.SubElement(attributes, "nvpair", id="nodes-1001-standby", name="standby", value="on")
    status.append(ET.fromstring(TRANSIENT))
    live = Live(tmp_path)
    live.write(root)
    return live


@pytest.fixture
def running(formed: Live) -> Live:
    formed.push(topology())
    return formed


def test_the_first_push_turns_fencing_on_brings_every_resource_and_resets_nothing(formed: Live) -> None:
    patch, edits = formed.push(topology())
    for part in ("stonith-enabled", "fence-a", "galera-clone", "vip-galera", "compute-1", "fencing-topology"):
        assert part in patch
    assert edits == []


def test_a_second_push_and_a_repair_change_nothing(running: Live) -> None:
    assert running.push(topology()) == running.merge("repair") == ("", [])


@every_cluster
def test_no_cluster_has_drift_after_its_first_push(topology: Topology, cluster: Cluster) -> None:
    live = cib_merge.configuration(ET.fromstring(cib.initial(topology, cluster)))
    cib_merge.push(live, None, cib.configuration(topology, cluster, managed(topology)))
    base, before = cib_merge.pushed(live), ET.tostring(live)
    assert base is not None
    assert cib_merge.repair(live, base) == []
    assert ET.tostring(live) == before
    assert {one.get("id") for one in base.iter()} <= {one.get("id") for one in live.iter()}


def test_what_the_cluster_wrote_stays(running: Live) -> None:
    patch, _ = running.push(topology(computes=2))
    assert "compute-2" in patch
    assert [running.value(name) for name in ("standby", "master-galera", "dc-version")] == ["on", "100", "3.0.0"]


def test_what_left_the_stack_file_leaves_the_cluster_and_nothing_else_changes(running: Live) -> None:
    before = ET.canonicalize(ET.tostring(cib_merge.configuration(running.root)), strip_text=True)
    assert running.push(topology(computes=2))[1] == running.push(topology())[1] == []
    assert ET.canonicalize(ET.tostring(cib_merge.configuration(running.root)), strip_text=True) == before


@pytest.mark.parametrize("action", ["push", "repair"])
def test_the_users_own_resource_constraints_and_properties_stay(running: Live, action: str) -> None:
    running.edit(*OWN)
    assert running.merge(action, wanted(topology())) == ("", [])


def test_a_push_names_the_edit_that_it_resets_and_not_the_timer_that_changed(running: Live) -> None:
    running.edit(*OWN, "crm_attribute --type crm_config --name no-quorum-policy --update freeze")
    assert running.push(topology(recheck=77))[1] == ["property no-quorum-policy is freeze, should be stop"]
    assert (running.value("no-quorum-policy"), running.value("cluster-recheck-interval")) == ("stop", "77s")
    assert all(map(running.has, ("mine", "my-order", "cli-ban-vip-galera-on-controller-1")))


def test_a_push_leaves_a_disabled_resource_disabled(running: Live) -> None:
    running.edit("crm_resource --resource haproxy-clone --meta --set-parameter target-role --parameter-value Stopped")
    assert running.push(topology()) == ("", [])


def meta(resource: str, name: str, value: str) -> str:
    return f"crm_resource --resource {resource} --meta --set-parameter {name} --parameter-value {value}"


def delete(*ids: str) -> str:
    path = "|".join(f"/cib/configuration//*[@id='{id_}']" for id_ in ids)
    return f'cibadmin --delete-all --force --xpath "{path}"'


@pytest.mark.parametrize(
    ("edit", "line"),
    [
        (
            "crm_attribute -t crm_config -n stonith-enabled -v false",
            "property stonith-enabled is false, should be true",
        ),
        ("crm_attribute -t crm_config -n batch-limit --delete", "property batch-limit is missing"),
        ("crm_attribute -t crm_config -n stop-all-resources -v true", "property stop-all-resources is true"),
        (DEFAULT.format("is-managed", "false"), "meta attribute is-managed of rsc_defaults is false"),
        (
            meta("haproxy-clone", "target-role", "Stopped"),
            "meta attribute target-role of resource haproxy-clone is Stopped",
        ),
        (meta("vip-galera", "is-managed", "false"), "meta attribute is-managed of resource vip-galera is false"),
        (
            meta("haproxy-clone", "clone-max", "2"),
            "meta attribute clone-max of resource haproxy-clone is 2, should be 3",
        ),
        ("crm_resource -r fence-a -p password -v hunter2", "parameter password of resource fence-a was added"),
        (delete("vip-glance-monitor"), "operation monitor of resource vip-glance is missing"),
        (delete("vip-glance-with-haproxy"), "constraint vip-glance-with-haproxy is missing"),
        (delete("vip-glance", "vip-glance-with-haproxy", "vip-glance-prefers"), "resource vip-glance is missing"),
        (delete("level-compute-1"), "fencing level level-compute-1 is missing"),
        (
            """cibadmin --modify --xml-text '<op id="vip-glance-monitor" enabled="false"/>'""",
            "operation monitor of resource vip-glance has enabled false, should be unset",
        ),
    ],
)
def test_a_repair_names_an_edit_in_one_line_and_undoes_it(running: Live, edit: str, line: str) -> None:
    running.edit(*OWN, edit)
    patch, edits = running.merge("repair")
    assert edits == [line]
    assert patch
    assert running.merge("repair") == running.push(topology()) == ("", [])
    assert running.has("mine")


def test_a_resource_that_was_disabled_and_enabled_again_is_no_edit(running: Live) -> None:
    running.edit(meta("haproxy-clone", "target-role", "Stopped"), meta("haproxy-clone", "target-role", "Started"))
    assert running.merge("repair") == ("", [])


def test_a_resource_stays_in_the_group_that_the_user_put_it_into(running: Live) -> None:
    root = running.root
    (resources,), (vip,) = root.findall(".//resources"), root.findall(".//primitive[@id='vip-glance']")
    resources.remove(vip)
    ET.SubElement(resources, "group", id="my-group").extend((vip, ET.fromstring(MINE)))
    running.write(root)
    assert running.push(topology()) == ("", [])


def test_a_resource_that_was_taken_out_of_its_clone_goes_back(running: Live) -> None:
    root = running.root
    (resources,), (clone,) = root.findall(".//resources"), root.findall(".//clone[@id='memcached-clone']")
    resources.remove(clone)
    resources.extend(clone.findall("primitive"))
    running.write(root)
    assert running.push(topology())[1] == ["resource memcached-clone is missing"]
    assert len(running.root.findall(".//primitive[@id='memcached']")) == 1


def test_the_users_constraint_on_a_resource_that_leaves_goes_with_it_and_is_named(running: Live) -> None:
    running.push(topology(computes=2))
    running.edit("crm_resource --resource compute-2 --ban --node controller-1")
    assert running.push(topology())[1] == [
        "constraint cli-ban-compute-2-on-controller-1 names compute-2, which is removed"
    ]


def older(of: Topology) -> ET.Element:
    """A document as older releases wrote it: VIPs by an agent of halab's, with a parameter that is gone since."""
    root = ET.fromstring(wanted(of))
    (vip,) = root.findall(".//primitive[@id='vip-galera']")
    vip.attrib |= {"provider": "halab", "type": "vip"}
    ET.SubElement(vip.findall("instance_attributes")[0], "nvpair", id="vip-galera-params-old", name="old", value="1")
    return root


def test_the_cluster_of_an_older_release_is_merged_with_the_document_that_it_left(formed: Live) -> None:
    former = ET.tostring(older(topology(computes=2)), encoding="unicode")
    formed.merge("push", former)
    formed.forget_the_last_push()
    (formed.folder / "former.xml").write_text(former)
    formed.edit(*OWN)
    assert formed.push(topology())[1] == []
    assert [formed.has(id_) for id_ in ("mine", "compute-2", "vip-galera-params-old")] == [True, False, False]
    (vip,), (new,) = (
        root.findall(".//primitive[@id='vip-galera']") for root in (formed.root, ET.fromstring(wanted(topology())))
    )
    assert vip.attrib == new.attrib


def test_without_any_record_a_push_removes_nothing(running: Live) -> None:
    running.edit(*OWN, "crm_attribute --type crm_config --name stonith-enabled --update false")
    running.forget_the_last_push()
    assert running.push(topology())[1] == ["property stonith-enabled is false, should be true"]
    assert running.has("mine")
    assert running.merge("repair") == ("", [])


def test_a_stored_record_of_format_1_is_read_and_a_damaged_one_counts_as_none() -> None:
    stored = "eNqzSc7PS8tMLy1KLMnMz7OzKUotzi8tSk4ttrMpKMrMzSzJLEtVyEyxVUpU0rez0UeS1kfVCQD75Bs+"
    pair = f'<nvpair id="halab-pushed-1" name="halab-pushed-1" value="{stored}"/>'
    record = f'<cluster_property_set id="halab-pushed">{pair}</cluster_property_set>'
    text = f"<configuration><crm_config>{record}</crm_config></configuration>"
    base = cib_merge.pushed(ET.fromstring(text))
    assert base is not None
    assert [one.get("id") for one in base.iterfind("resources/*")] == ["a"]
    assert cib_merge.pushed(ET.fromstring(text.replace(stored, stored[:20]))) is None


def foreseen(live: Live, of: Topology) -> resets.Resets:
    configuration = ET.tostring(cib_merge.configuration(live.root), encoding="unicode")
    return resets.of_cib(of, of.clusters[0], configuration, "")


def test_the_preview_names_what_the_push_then_resets(running: Live) -> None:
    running.edit(*OWN, "crm_attribute --type crm_config --name no-quorum-policy --update freeze")
    changed = topology(recheck=77)
    found = foreseen(running, changed)
    assert found.refusals == ()
    assert (
        found.edits == tuple(f"cluster {changed.clusters[0].name}: {line}" for line in running.push(changed)[1]) != ()
    )


@pytest.mark.parametrize(
    ("edit", "way"),
    [
        ("--type crm_config --name maintenance-mode", "controller-1 -- pcs property set maintenance-mode=false"),
        ("--node controller-1 --name maintenance", "controller-2 -- pcs node unmaintenance controller-1"),
    ],
)
def test_maintenance_mode_refuses_a_push_and_names_the_command_that_ends_it(running: Live, edit: str, way: str) -> None:
    running.edit(f"crm_attribute {edit} --update on")
    (refusal,) = foreseen(running, topology()).refusals
    assert refusal.endswith(f"is in maintenance mode; to end it: ./halab ssh --stack collapsed {way}")
    running.edit(f"crm_attribute {edit} --update false")
    assert foreseen(running, topology()).refusals == ()
