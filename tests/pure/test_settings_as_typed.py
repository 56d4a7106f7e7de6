"""Settings and files on their way from the user to the plan: `--set`, Python, the engines and the commands."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from halab.api import inputs
from halab.cli.app import run
from halab.components import arguments
from halab.components.model.topology import derive
from halab.components.own.paths import BY_RECIPES
from halab.components.variant import CONFIG_KEY, load, load_deployed, parse, stack_file
from halab.engines import config
from halab.errors import RefusedError
from halab.overlay import ineffective, typed
from halab.project import ROOT
from halab.stack.workspace import Workspace
from tests.pure.support.many_stacks import written
from tests.pure.support.own_files import put

pytestmark = pytest.mark.usefixtures("own_cache")


TYPED = "{galera: {mysqld: {a: ON, b: 3.0, c: 0.50, d: , on: [yes]}}, haproxy: {global: {z: 1, a: 2}}}"


def saved(folder: Path, more: str, stack: str = "collapsed") -> Path:
    put(folder, {"stacks/Pulumi.mine.yaml": f"{stack_file(ROOT, stack).read_text()}    {more}\n"})
    return folder / "stacks/Pulumi.mine.yaml"


@pytest.mark.parametrize(
    ("argument", "place", "value"),
    [
        ("rabbitmq.vm_memory_high_watermark.relative=0.2", ("", "vm_memory_high_watermark.relative"), 0.2),
        ("haproxy.global.tune.ssl.default-dh-param=2048", ("global", "tune.ssl.default-dh-param"), 2048),
        ("haproxy.listen glance.+option=httplog", ("listen glance", "+option"), "httplog"),
        ("corosync.totem.interface.knet_pong_count=2", ("totem.interface", "knet_pong_count"), 2),
        ("corosync.totem.interface={knet_pong_count: 2}", ("totem.interface", "knet_pong_count"), 2),
        ("keystone.auth.methods=password,token", ("auth", "methods"), "password,token"),
        ('keystone.auth.methods="1e3"', ("auth", "methods"), "1e3"),
        ("galera.mysqld.userstat=ON", ("mysqld", "userstat"), "ON"),
        ("galera.mysqld.long_query_time=3.0", ("mysqld", "long_query_time"), 3.0),
        ("galera.mysqld.skip-name-resolve=", ("mysqld", "skip-name-resolve"), None),
    ],
)
def test_set_writes_a_setting_as_it_is_typed(
    project: Path, argument: str, place: tuple[str, str], value: object
) -> None:
    assert run(["new", "mine", "--set", "settings.keystone.auth.external=x", "--set", f"settings.{argument}"]) == 0
    values = {(setting.section, setting.option): setting.value for setting in load(project, "mine").settings}
    assert repr(values[place]) == repr(value)


def test_pythons_set_takes_dotted_names_too(tmp_path: Path) -> None:
    changes = {"settings.ceph.osd.1.osd_max_backfills": 2, "settings.rabbitmq.a.b": "1e3", "settings.rabbitmq.c": "d,e"}
    settings = inputs.workspace("ceph", "mine", changes, tmp_path, tmp_path).topology.stack.settings
    assert [(setting.section, setting.option, setting.value) for setting in settings] == [
        ("osd.1", "osd_max_backfills", 2),
        ("", "a.b", "1e3"),
        ("", "c", "d,e"),
    ]


def test_the_engine_and_a_later_command_read_the_same_settings_as_the_check(tmp_path: Path) -> None:
    file = saved(tmp_path, f"settings: {TYPED}")
    checked = load(tmp_path, "mine").settings
    assert [setting.encoded for setting in checked] == ['"ON"', "3.0", '"0.50"', "null", '["yes"]', "1", "2"]
    assert parse("mine", json.loads(json.dumps(config.needed(file)))["config"][CONFIG_KEY]).settings == checked
    deployed = load_deployed("mine", file)
    assert deployed is not None
    assert deployed.settings == checked


@pytest.mark.parametrize(("number", "restored"), [(3, True), (4, False)])
def test_the_file_restores_what_the_pulumi_cli_has_sorted_and_rounded(
    tmp_path: Path, number: int, restored: bool
) -> None:
    file = saved(tmp_path, f"settings: {TYPED}")
    mysqld = {"a": "ON", "b": number, "c": 0.5, "d": None, "on": ["yes"]}
    description = config.needed(file)["config"][CONFIG_KEY]
    description["settings"] = {"galera": {"mysqld": mysqld}, "haproxy": {"global": {"a": 2, "z": 1}}}
    topology, stored = typed.restored(derive(parse("mine", description)), description, file)
    assert (topology.stack.settings == load(tmp_path, "mine").settings) is restored
    assert parse("mine", stored).settings == topology.stack.settings


def test_the_component_passes_an_option_without_a_value_on() -> None:
    settings = {"galera": {"mysqld": {"skip-name-resolve": None}}}
    assert arguments.describe({"variant": "collapsed", "settings": settings}, ROOT, "test")["settings"] == settings


def test_new_and_preview_show_a_warning(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["new", "mine", "--set", "settings.haproxy.listen keystone.option=[httplog]"]) == 0
    assert "'+option'" in capsys.readouterr().out
    assert run(["preview", "--model", "--json", "-s", "mine"]) == 0
    assert "'+option'" in json.loads(capsys.readouterr().out)["warnings"][0]


def test_new_and_up_refuse_a_misspelt_section_and_create_nothing(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["new", "mine", "--set", "settings.haproxy.listen keystne.retries=1"]) == 2
    assert not written(project, "mine").exists()
    saved(project, "settings: {haproxy: {listen keystne: {retries: 1}}}")
    assert run(["up", "-s", "mine"]) == 2
    assert ["did you mean listen keystone?" in line for line in capsys.readouterr().err.splitlines()] == [True, True]


def with_file(folder: Path, path: str, text: str = "") -> Workspace:
    file = saved(folder, "", "keepalived")
    file.write_text(file.read_text().replace("count: 3", "count: 3\n        files: mine"))
    put(folder, {f"mine/{path}": text})
    return Workspace.load(folder, "mine", folder / "state").with_contents()


@pytest.mark.parametrize(
    ("path", "advice"),
    [
        ("etc/keepalived/keepalived.conf", "use settings.keepalived"),
        ("etc/memcached.conf", "use settings.memcached"),
        ("etc/haproxy/endpoint.pem", "only the role's script"),
        ("etc/mysql/halab.pem", "only the role's script"),
        ("etc/redis/sentinel.conf", "only the role's script"),
        ("etc/sysctl.d/60-halab-keepalive.conf", "etc/sysctl.d/99-mine.conf"),
        ("etc/systemd/system/keystone.service", "keystone.service.d/zz-mine.conf"),
        ("etc/keystone/halab-uwsgi.ini", "ExecStart"),
    ],
)
def test_a_file_that_halab_writes_is_refused_with_a_place_that_works(tmp_path: Path, path: str, advice: str) -> None:
    with pytest.raises(RefusedError, match=f"halab writes /{path} itself; .*{advice}"):
        with_file(tmp_path, path)


def test_every_literal_path_that_a_recipe_writes_is_known() -> None:
    recipes = "".join(file.read_text() for file in (ROOT / "components").rglob("*.sh"))
    paths = set(re.findall(r"(?:put_file|secret_file \w+) (/[\w/.-]+) ", recipes))
    unknown = paths - {pattern for patterns in BY_RECIPES.values() for pattern in patterns}
    emulated_only = {path for path in paths if "emulated" in path} | {"/etc/default/pacemaker"}
    assert unknown - emulated_only == {"/etc/keepalived/keepalived.conf", "/etc/libvirt/qemu.conf"}, "also steps' files"


@pytest.mark.parametrize(
    ("path", "said"),
    [
        ("etc/haproxy/conf.d/mine.cfg", "HAProxy does not read"),
        ("etc/keepalived/conf.d/mine.conf", "keepalived does not read"),
        ("etc/mysql/conf.d/mine.cnf", "outranks max_connections of"),
        ("etc/mysql/mariadb.conf.d/60-mine.cnf", "outranks max_connections of"),
        ("etc/sysctl.d/99-mine.conf", "counts from the next boot"),
        ("etc/mysql/mariadb.conf.d/zz-mine.cnf", ""),
    ],
)
def test_a_file_without_effect_gets_a_warning(tmp_path: Path, path: str, said: str) -> None:
    lines = ineffective.warnings(with_file(tmp_path, path, "[mysqld]\nmax-connections = 7\nuserstat\n").topology)
    assert [said in line for line in lines] == ([True] if said else [])
