"""What an import takes, against the very programs that the nodes have."""

from __future__ import annotations

import os
import random
import re
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

import pytest

from halab.admission.native import catalog
from halab.admission.native.haproxy import lines, servers
from halab.admission.native.importing import Import
from halab.admission.native.programs import corosync, keepalived, rabbitmq
from halab.admission.native.values import Kind
from halab.components.model.topology import derive
from halab.components.own.node.merge import merge
from halab.components.own.programs import of_each_role
from halab.components.plan import plan
from halab.components.variant import load, stack_file
from halab.components.variant.loading import described
from halab.project import ROOT
from tests.lab.support import catalog as packages
from tests.lab.support.image import in_image, with_certificate
from tests.pure.support.native import Files, write
from tests.recipe.support.service_files import PLACEHOLDER, SECRETS

pytestmark = [pytest.mark.thorough, pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")]
ROUNDS = 25
NUMBERS = ("-300", "-1", "0", "1", "2", "3", "30", "0.2", "1.5", "41", "255", "256", "999", "5000", "65536", "9" * 12)
TEXTS = (
    *("", "on", "off", "true", "false", "yes", "1us", "1500us", "2s", "999d", "1K", "source", "leastconn", "layer4"),
    *("layer7", "mark-down", "shutdown-sessions", "shutdown-backup-sessions", "none", "conn-failure 503", "autoheal"),
    *(
        "pause_minority",
        "pause_if_all_down",
        "ignore",
        "classic",
        "balanced",
        "PT0.01S",
        "PT0.3S",
        "PT4S",
        "PT9S",
        "PT1M",
    ),
)


def some(chance: random.Random, kinds: Mapping[str, Kind], form: str = "{} {}") -> list[str]:
    """Half of the options, each with a value that the import takes."""
    chosen = (name for name in kinds if chance.random() < 0.5)
    taken = {name: [text for text in (*NUMBERS, *TEXTS) if kinds[name](text) is not None] for name in chosen}
    return [form.format(name, chance.choice(texts)) for name, texts in taken.items() if texts]


def block(heading: str, inside: Iterable[str]) -> list[str]:
    return [f"{heading} {{", *inside, "}"]


def of_haproxy(chance: random.Random) -> Files:
    text = ["defaults", *some(chance, lines.KINDS)]
    for port in (3306, 5000, 9292):
        text += ["defaults", *some(chance, lines.KINDS)] if chance.random() < 0.2 else []
        negated = [f"no {name}" for name in lines.KINDS if name.startswith("option") and chance.random() < 0.2]
        check = chance.choice(("", "option httpchk", "option mysql-check", "option tcp-check"))
        stick = chance.choice(("", "stick on dst", "stick on src"))
        text += [f"listen a{port}", f"bind :{port}", *some(chance, lines.KINDS), *negated, check, stick]
        words = " ".join(some(chance, servers.KINDS))
        text += [f"server {name} a:{port} check {words} {chance.choice(('', 'backup'))}" for name in "abc"]
    return {"haproxy.cfg": "\n".join(text)}


def of_keepalived(chance: random.Random) -> Files:
    general, own, script = (some(chance, kinds) for kinds in keepalived.KINDS.values())
    command = chance.choice(("killall -0 haproxy", "/check_alive.sh"))
    tracked = chance.choice(([], block("track_script", ["a"]), block("track_process", ["haproxy"])))
    text = [*block("global_defs", general), *block("vrrp_script a", [f'script "{command}"', *script])]
    return {"keepalived.conf": "\n".join([*text, *block("vrrp_instance b", [*own, *tracked])])}


def of_corosync(chance: random.Random) -> Files:
    def inside(section: str) -> list[str]:
        own = {
            name.rpartition(".")[2]: kind for name, kind in corosync.KINDS.items() if name.rpartition(".")[0] == section
        }
        return some(chance, own, "{}: {}")

    totem = block("totem", [*inside("totem"), *block("interface", inside("totem.interface"))])
    return {"corosync.conf": "\n".join([*totem, *block("quorum", inside("quorum"))])}


def of_rabbitmq(chance: random.Random) -> Files:
    return {"rabbitmq.conf": "\n".join(some(chance, rabbitmq.KINDS, "{} = {}"))}


def of_mariadb(chance: random.Random) -> Files:
    names = chance.sample(sorted(catalog.known("mariadb")), 300)
    return {"my.cnf": "\n".join(["[mysqld]", *(f"{name} = {chance.choice((*NUMBERS, *TEXTS[:6]))}" for name in names)])}


def of_galera(chance: random.Random) -> Files:
    names = chance.sample(sorted(catalog.known("galera")), 25)
    pairs = (f"{name}={chance.choice((*NUMBERS, *3 * TEXTS[-5:], 'yes', 'no'))}" for name in names)
    return {"my.cnf": f"[galera]\nwsrep_provider_options = {';'.join(pairs)}"}


def put(folder: Path, service: str, make: Callable[[random.Random], Files], rounds: int = ROUNDS) -> None:
    """The service's file after each of some imports. `wrong` is the first with a line that no program takes."""
    variant = "keepalived" if service == "keepalived" else "collapsed"
    template, topology = stack_file(ROOT, variant).read_text(), derive(load(ROOT, variant))
    for seed in range(rounds):
        text, _ = Import.of(write(folder / ".real", make(random.Random(seed)))).into(template, topology)
        imported = derive(described(variant, text.encode(), "imported"))
        program = next(one for one in of_each_role(imported, plan(imported).by_name) if one.name == service)
        options = [(s.key, s.section, s.option, s.value) for _, s in program.settings(imported.stack.settings)]
        merged = merge(program.syntax, program.files[0].content, options)
        (folder / str(seed)).write_text(PLACEHOLDER.sub(lambda match: SECRETS.value(match[1])[:8], merged))
    (folder / "wrong").write_text(f"{(folder / '0').read_text()}\nwrong = 1\n}}\n")


def refused(command: str) -> str:
    """A script that prints the name of each file that the command refuses, and then its last words."""
    return f'for f in *; do {command} >.said 2>&1 || {{ echo "$f"; [ "$f" = wrong ] || tail -n 4 .said; }}; done'


def test_haproxy_takes_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "haproxy", of_haproxy)
    assert with_certificate(tmp_path, refused("haproxy -c -f $f")) == ["wrong"]


def test_keepalived_takes_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "keepalived", of_keepalived)
    node = "ip link add eth0 type veth peer name other; install -D /bin/true /usr/local/lib/halab/haproxy_check"
    assert in_image(tmp_path, f"{node}; {refused('keepalived -t -f /mnt/$f')}") == ["wrong"]


def test_corosync_takes_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "corosync", of_corosync)
    address = re.findall(r"ring0_addr: (\S+)", (tmp_path / "0").read_text())[0]
    node = f"ip address add {address} dev lo; head -c 256 /dev/zero >/etc/corosync/authkey"
    assert in_image(tmp_path, f"{node}; {refused('corosync -t -c /mnt/$f')}") == ["wrong"]


def test_rabbitmq_s_schema_takes_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "rabbitmq", of_rabbitmq)
    (tmp_path / "wrong").write_text("wrong = 1\n")
    assert in_image(tmp_path, "escript /opt/rabbitmq_options.escript *") == ["wrong"]


def test_mariadb_takes_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "galera", of_mariadb, rounds=10)
    ask = "mariadbd --defaults-file=/mnt/$f --user=root --wsrep-on=OFF --help --verbose"
    assert in_image(tmp_path, refused(f"! {ask} 2>&1 >/dev/null | grep ERROR.*[Uu]nknown")) == ["wrong"]


@pytest.mark.long("imports", alone=True)
def test_galera_starts_with_whatever_an_import_takes(tmp_path: Path) -> None:
    put(tmp_path, "galera", of_galera, rounds=15)
    (tmp_path / "wrong").write_text("wsrep_provider_options = evs.suspect_timeout=PT1S\n")
    assert in_image(tmp_path, refused("bash /opt/starts_galera.sh $f")) == ["wrong"]


@pytest.mark.long("imports", alone=True)
def test_the_catalog_of_options_is_that_of_the_packages(tmp_path: Path) -> None:
    """`python -m tests.lab.support.catalog` writes it anew."""
    assert {file.name: file.read_text() for file in catalog.FOLDER.iterdir()} == packages.files(tmp_path)
