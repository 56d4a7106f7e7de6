"""Whatever is added to a real cloud's folder, `halab new --config` accepts it, in a time that grows like the input."""

from __future__ import annotations

import random
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from halab.admission.native import files, listing
from halab.admission.native.lab import Lab
from tests.pure.support.native import INSTANCES, RENDERED, SAMPLES, STYLES, Files, New, read, write

PATHS = sorted(path for path in SAMPLES.rglob("*") if path.is_file())
LINES = sorted({line for path in PATHS for line in path.read_text().splitlines()})
WORDS = sorted({word for line in LINES for word in line.split()})
ODD = (
    *("{{", "}}", "{{ a }}", "{% if a %}", "{% else %}", "{% endif %}", "{% for a in b %}", "{% endfor %}", "{#", "#}"),
    *(
        "<%= a %>",
        "<% end %>",
        "{",
        "}",
        "[",
        "]",
        "[]",
        '"',
        "'",
        "=",
        ":",
        ";",
        "#",
        "\\",
        ".if",
        ".endif",
        "no",
        "\t",
    ),
    *(
        "-1",
        "0",
        "1e9",
        "9" * 30,
        "0.00001",
        "999d",
        "\0",
        "\x1b[2J",
        "\x0c",
        "\u2028",
        "²",
        "٣",
        "é",
        "!include my.cnf",
    ),
    *("option", "timeout", "server", "from", "default-server", "stick", "weight", "track_script", "interface"),
)
NAMES = (
    *sorted({path.name for path in PATHS}),
    "memcached.conf",
    "rabbitmq-env.conf",
    "ml2_conf.ini",
    "a\nb.cnf",
    "notes",
)


def any_line(chance: random.Random, own: list[str]) -> str:
    """One of this file or of another, often with words changed; or words at random."""
    words = chance.choice(chance.choice((own, own, LINES, [""]))).split(" ")
    for _ in range(chance.randrange(4)):
        place = chance.randrange(len(words) + 1)
        words[place : place + chance.randrange(2)] = [chance.choice(chance.choice((ODD, WORDS)))]
    return " ".join(words[: chance.choice((1, 2, 99, 99))])


def disturbed(folder: Path, seed: int) -> Path:
    chance = random.Random(seed)
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(SAMPLES / STYLES[seed % len(STYLES)], folder)
    for path in sorted(filter(Path.is_file, folder.rglob("*"))):
        own = path.read_text().splitlines()
        lines = list(own)
        for _ in range(chance.randrange(12)):
            lines.insert(chance.randrange(len(lines) + 1), any_line(chance, own))
        path.write_text("\n".join(lines))
    for number in range(chance.randrange(5)):
        text = "\n".join(any_line(chance, LINES) for _ in range(chance.randrange(20)))
        content = chance.choice((text.encode(), chance.randbytes(200), b"\xff\xfe" + chance.randbytes(9)))
        write(folder / f"more{number}", {chance.choice(NAMES): content})
    return folder


@pytest.mark.parametrize("seed", range(12))
def test_added_lines_and_files_still_give_a_valid_stack(new: New, tmp_path: Path, seed: int) -> None:
    imported = new(disturbed(tmp_path / "config", seed), *INSTANCES * (seed % 3 == 0))
    assert imported.code == 0, imported.said
    assert "S3CRET" not in imported.text
    assert imported.said.replace("\n", "").isprintable()


def test_added_lines_and_files_never_end_the_reading_or_the_listing(tmp_path: Path, lab: Lab) -> None:
    for seed in range(100, 250):
        folder = disturbed(tmp_path / "config", seed)
        reading = read(folder, lab)
        assert any(not option.why for option in reading.options), seed
        assert all(line.isprintable() for line in listing.whole(reading, files.read(folder), ())), seed


def each(text: str, times: int) -> str:
    return "".join(text.replace("N", str(number)) for number in range(times))


SHAPES: dict[str, Callable[[int], Files]] = {
    "long defaults above many proxies": lambda n: {
        "haproxy.cfg": "defaults\n"
        + each("retries 3\nwordN 1\n", n)
        + each("listen mysqlN\nserver a a:3306 check\n", n)
    },
    "many frontends of one backend": lambda n: {
        "haproxy.cfg": each("frontend fN\ndefault_backend b\n", n) + "backend b\n" + each("server sN a:5000 check\n", n)
    },
    "a chain of defaults": lambda n: {
        "haproxy.cfg": "".join(f"defaults d{i + 1} from d{i}\ndefault-server fall 2\n" for i in range(n))
        + "listen keystone\nserver a a:5000 check\n"
    },
    "many tracked scripts": lambda n: {
        "keepalived.conf": each("vrrp_script sN {\nscript a\n}\n", n)
        + f"vrrp_instance a {{\ntrack_script {{\n{each('sN' + chr(10), n)}}}\n}}\n"
    },
    "many links": lambda n: {"corosync.conf": "totem {\n" + each("interface {\nknet_pong_count: 2\n}\n", n) + "}\n"},
    "many includes": lambda n: {f"conf.d/{i}.cnf": "!includedir conf.d\n[mysqld]\nwait_timeout=1\n" for i in range(n)},
    "many provider options": lambda n: {"my.cnf": "[galera]\n" + each("wsrep_provider_options=pc.aN={{ a }}\n", n)},
    "many nodes": lambda n: {f"n{i}/nova.conf": f"{RENDERED}report_interval = {i}\n" for i in range(n)},
    "many conditions": lambda n: {"nova.conf": "[a]\n" + each("{% if a %}\naN_timeout = 1\n", n) + n * "{% endif %}\n"},
    "many terms": lambda n: {"rabbitmq.config": "[{rabbit, [\n" + each("{aN, [{b, 1}]},\n", n)},
}


def steps_for(folder: Path, lab: Lab) -> int:
    """The calls that reading and listing make. Unlike seconds, they do not depend on the machine's load."""
    calls = 0

    def count(*_: object) -> None:
        nonlocal calls
        calls += 1

    sys.setprofile(count)
    try:
        list(listing.whole(read(folder, lab), files.read(folder), ()))
    finally:
        sys.setprofile(None)
    return calls


@pytest.mark.parametrize("shape", SHAPES)
def test_ten_times_the_input_takes_about_ten_times_the_work(tmp_path: Path, lab: Lab, shape: str) -> None:
    small, large = (steps_for(write(tmp_path / "config", SHAPES[shape](size)), lab) for size in (50, 500))
    assert large < 11 * small
