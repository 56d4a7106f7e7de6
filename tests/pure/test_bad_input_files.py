"""What a stack file can be instead of one: not YAML, two things at once, something else to another reader of YAML."""

from __future__ import annotations

import os
import tempfile
import time
from pathlib import Path

import pytest

from halab.components.variant import StackError, load
from halab.components.variant.document import LIMIT, read
from halab.engines import config
from tests.pure.support.bad_input_files import COLLAPSED

HEAD = "config:\n  halab:stack:\n    variant: collapsed\n"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "stacks").mkdir()
    return tmp_path


def refusal(folder: Path, content: bytes | str, name: str = "mine") -> str:
    data = content.encode() if isinstance(content, str) else content
    (folder / "stacks" / f"Pulumi.{name}.yaml").write_bytes(data)
    with pytest.raises(StackError) as caught:
        load(folder, name)
    said = str(caught.value)
    assert all(line.isprintable() for line in said.splitlines()), ascii(said)
    return said


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("config: [", "1: column 10: not YAML: "),
        ("config:\n\thalab:stack: {}\n", "2: column 1: not YAML: a tab: indent with spaces"),
        ("config: {a: 1}}\n", "1: column 15: not YAML: "),
        ("a: b: c\n", "1: column 5: not YAML: mapping values are not allowed here"),
        (HEAD + "    suite: \x1b[2Jtrixie\n", "4: character 0x001b: not YAML: this character is not allowed"),
        (HEAD + "    suite: \x00\n", "4: character 0x0000: not YAML"),
        (HEAD + "---\n" + HEAD, "4: ---: a second YAML document: a stack file has only one"),
        (HEAD + "    variant: cloned\n", "4: variant: appears twice, first in line 3: remove one"),
        (
            HEAD + "    vips: {spread: true, spread: true}\n",
            "4: vips.spread: appears twice, first in line 4: remove one",
        ),
        (HEAD + "    roles: &r {}\n", "4: roles: '&r': leave the anchor out: nothing may refer to it"),
        (HEAD + "    timers: *r\n", "4: timers: '*r': a mapping of profile, token"),
        (HEAD + "    timers: {token: *r}\n", "4: timers.token: '*r': a whole number from 800 to 60000 milliseconds"),
        (HEAD + "    timers: {<<: {token: 5000}}\n", "4: timers.<<: write the keys themselves"),
        (HEAD + "    timers: {token: !!int '5000'}\n", "4: timers.token: 'tag:yaml.org,2002:int': leave the tag out"),
        (HEAD + "    timers: !ruby/object {}\n", "4: timers: '!ruby/object': leave the tag out"),
        (HEAD + "    ? {a: b}\n    : c\n", "4: config.halab:stack: a key must be a word"),
        (HEAD + "    vips: {spread: yes}\n", "4: vips.spread: 'yes': true or false is needed; write true or false"),
        (HEAD + "    vips: {spread: Off}\n", "4: vips.spread: 'Off': true or false is needed; write true or false"),
        (HEAD + "    timers: {token: 010000}\n", "4: timers.token: '010000': a whole number from 800 to 60000"),
        (HEAD + "    timers: {token: 0x2710}\n", "4: timers.token: '0x2710': a whole number"),
        (HEAD + "    timers: {token: 10_000}\n", "4: timers.token: '10_000': a whole number"),
        (HEAD + "    timers: {token: 1e4}\n", "4: timers.token: '1e4': a whole number"),
        (HEAD + "    timers: {token: 2:46:40}\n", "4: timers.token: '2:46:40': a whole number"),
        (HEAD + "    timers: {token: 10000.5}\n", "4: timers.token: 10000.5: a whole number"),
        (HEAD + "    timers: {token: .inf}\n", "4: timers.token: '.inf': a whole number"),
        (HEAD + f"    timers: {{token: {'9' * 5000}}}\n", f"4: timers.token: '{'9' * 60}…': a whole number"),
        (HEAD + "    timers: {token: }\n", "4: timers.token: nothing: a whole number"),
        (HEAD + "    timers: {token: '10000'}\n", "4: timers.token: '10000': a whole number"),
        (HEAD + "    timers: [10000]\n", "4: timers: a list: a mapping of profile, token"),
        (
            HEAD + "    suite: 2025-08-09\n",
            "4: suite: '2025-08-09': trixie (there is no other) is needed; write it in quotes",
        ),
        (HEAD + '    suite: "\\e]0;owned\\a"\n', "4: suite: '\\x1b]0;owned\\x07': trixie"),
        (HEAD + '    "\\u202eetiraw": 1\n', "4: '\\u202eetiraw': 1: unknown key"),
        (HEAD + "    ssh_password: hunter2\n", "4: ssh_password: ***: unknown key; no password or key goes into"),
        (HEAD + "    note: |\n      -----BEGIN PRIVATE KEY-----\n      abc\n", "4: note: ***: unknown key"),
        (HEAD + "    vips:\n      layuot: shared\n", "5: vips.layuot: 'shared': unknown key; did you mean layout?"),
        (HEAD + "  halab:stak: {}\n", "4: config.halab:stak: halab ignores this key; did you mean halab:stack?"),
        (HEAD + "encryptionslat: v1\n", "4: encryptionslat: unknown key; did you mean encryptionsalt?"),
        ("", "mine.yaml: nothing: a mapping with the key config is needed"),
        ("# only a comment\n", "mine.yaml: nothing: a mapping with the key config is needed"),
        ("- config\n", "mine.yaml: a list: a mapping with the key config is needed"),
        ("collapsed\n", "mine.yaml: 'collapsed': a mapping with the key config is needed"),
        ("confg: {}\n", "is 'confg' a typo for config?"),
        ("config:\n", "1: config: nothing: the key 'halab:stack'"),
        ("config: 3\n", "1: config: 3: the key 'halab:stack'"),
        ("config: {}\n", "1: config: the key 'halab:stack'"),
        ("config:\n  halab:stak: {}\n", "2: config: 'halab:stak': the key 'halab:stack'"),
        ("config:\n  halab:stack:\n", "2: variant: nothing: one of collapsed"),
        ("config:\n  halab:stack: none\n", "2: config.halab:stack: 'none': a mapping of variant"),
        ("config:\n  halab:stack: {secure: v1:abc}\n", "2: secure: ***: unknown key; no password or key goes"),
    ],
)
def test_what_is_wrong_with_a_text_is_said_with_its_line(folder: Path, text: str, line: str) -> None:
    assert line in refusal(folder, text)


@pytest.mark.parametrize(
    ("data", "line"),
    [
        (HEAD.encode() + b"    suite: \xff\n", "mine.yaml:4: byte 0xff: is not UTF-8: save the file as UTF-8"),
        (HEAD.encode("utf-16"), "mine.yaml:1: byte 0xff: is not UTF-8"),
        (b"\x7fELF\x02\x01\x01\x00\x00", "mine.yaml:1: character 0x007f: not YAML"),
        (b"\x1f\x8b\x08\x00\x00", "mine.yaml:1: byte 0x8b: is not UTF-8"),
        (b"[" * LIMIT, "nested more than 10 deep"),
        (b"{a: " * (LIMIT // 4), "nested more than 10 deep"),
        (b"a" * (LIMIT + 1), f"{LIMIT + 1} bytes: a stack file has at most {LIMIT}"),
        (b"- " * (LIMIT // 2), "nested more than 10 deep"),
    ],
)
def test_bytes_that_are_no_stack_file_are_refused(folder: Path, data: bytes, line: str) -> None:
    began = time.process_time()
    assert line in refusal(folder, data)
    assert time.process_time() - began < 1


def test_a_file_of_nothing_but_mistakes_is_answered_in_forty_lines_and_at_once(folder: Path) -> None:
    lines = [f"    key{number}: {number}\n" for number in range((LIMIT - 200) // 22)]
    began = time.process_time()
    said = refusal(folder, HEAD + "".join(lines)).splitlines()
    assert time.process_time() - began < 1
    assert len(said) == 41
    assert said[-1].endswith(" more")


def test_what_comes_after_the_end_of_what_can_be_read_is_not_missed(folder: Path) -> None:
    said = refusal(folder, "config:\n  halab:stack:\n    suite: sid\n    roles: }\n").splitlines()
    assert [line.split(": ")[0] for line in said] == ["stacks/Pulumi.mine.yaml:3", "stacks/Pulumi.mine.yaml:4"]


def test_all_of_a_file_is_said_in_the_order_of_its_lines(folder: Path) -> None:
    text = COLLAPSED.replace("count: 3", "count: 4").replace("variant: collapsed", "variant: collapsd")
    said = refusal(folder, text + "    vips: {spread: yes}\n    vips: {}\n").splitlines()
    keys = [line.split(": ")[1] for line in said]
    assert list(dict.fromkeys(keys)) == ["variant", "roles.controller.count", "vips.spread", "vips"]
    numbers = [int(line.split(":")[1]) for line in said]
    assert numbers == sorted(numbers)
    assert text.splitlines()[numbers[1] - 1].strip() == "count: 4"


@pytest.mark.parametrize("change", [lambda text: "\ufeff" + text, lambda text: text.replace("\n", "\r\n")])
def test_a_byte_order_mark_and_other_line_ends_are_no_mistakes(folder: Path, change: object) -> None:
    (folder / "stacks" / "Pulumi.mine.yaml").write_bytes(change(COLLAPSED).encode())  # type: ignore[operator]
    assert load(folder, "mine").roles


@pytest.mark.parametrize(
    ("misplaced", "said"),
    [
        ("networks: {cloud: 10.20.0.0/22}\n", "networks: unknown key; it belongs below halab:stack, as networks"),
        ("count: 2\n", "count: unknown key; it belongs below halab:stack, as roles.ROLE.count"),
        ("team: storage\n", "team: unknown key; known here: config, secretsprovider"),
        ("      timers: {token: 5000}\n", "cluster.timers: a mapping: unknown key; there is timers"),
        ("      cluster: core\n", "cluster.cluster: 'core': unknown key; there is roles.ROLE.cluster"),
    ],
)
def test_a_key_that_stands_where_nobody_reads_it_is_named_with_its_line(
    folder: Path, misplaced: str, said: str
) -> None:
    (line,) = refusal(folder, COLLAPSED + misplaced).splitlines()
    assert line.startswith(f"stacks/Pulumi.mine.yaml:{COLLAPSED.count(chr(10)) + 1}: {said}")


def test_a_refusal_also_names_a_section_with_the_wrong_indentation(folder: Path) -> None:
    outdented = COLLAPSED.replace("    cluster:\n      manages", "  cluster:\n    manages")
    *problems, last = refusal(folder, outdented).splitlines()
    assert problems
    assert last.endswith("config.cluster: halab ignores this key; it belongs below halab:stack, as cluster")


def notes(folder: Path, addition: str) -> list[str]:
    """The warnings about the default stack with more lines, which must not change the stack."""
    file = folder / "stacks" / "Pulumi.mine.yaml"
    file.write_text(COLLAPSED)
    plain = load(folder, "mine")
    file.write_text(COLLAPSED + addition)
    assert load(folder, "mine") == plain
    return config.notes(file)


@pytest.mark.parametrize(
    "addition",
    [
        *(
            f"  {key}: storage\n"
            for key in ("team", "halab:team", "hlab:owner", "slack", "environment", "1", "a.b.count")
        ),
        *(f"  {key}: true\n" for key in ("overcommit", "halab:overcommit", "at-once", "halab:at-once")),
        "  debug: yes\n",
        "  aws:timers: {token: 5000}\n",
        "environment: {team: storage}\n",
    ],
)
def test_the_user_s_own_keys_and_halab_s_switches_load_without_a_warning(folder: Path, addition: str) -> None:
    assert notes(folder, addition) == []


def test_an_encrypted_value_of_the_user_s_own_loads_and_is_not_passed_on(folder: Path) -> None:
    (note,) = notes(folder, "  owner: {secure: 'v1:abc'}\n")
    assert "'owner' is encrypted" in note


@pytest.mark.parametrize(
    ("addition", "hint"),
    [
        ("  networks: {cloud: 10.20.0.0/22}\n", "it belongs below halab:stack, as networks"),
        ("  netwroks: {cloud: 10.20.0.0/22}\n", "it belongs below halab:stack, as networks"),
        ("  halab:timers: {token: 5000}\n", "it belongs below halab:stack, as timers"),
        ("  hlab:timers: {token: 5000}\n", "it belongs below halab:stack, as timers"),
        ("  compute: {count: 2}\n", "it belongs below halab:stack, as roles.compute"),
        ("  roles.compute.count: 2\n", "it belongs below halab:stack, as roles.ROLE.count"),
        ("  halab:stack.timers.token: 5000\n", "it belongs below halab:stack, as timers.token"),
        ("environment: {vips: {}}\n", "it belongs below halab:stack, as vips"),
        ("  encryptionsalt: v1:abc\n", "it belongs at the top level, next to config"),
        ("  halab:stcak: {trial: true}\n", "did you mean halab:stack?"),
        ("  hlab:stack: {trial: true}\n", "did you mean halab:stack?"),
        ("  halab-stack: {trial: true}\n", "did you mean halab:stack?"),
        ("  stack: {trial: true}\n", "did you mean halab:stack?"),
        ("  atonce: true\n", "did you mean halab:at-once?"),
        ("  halab:at_once: true\n", "did you mean halab:at-once?"),
        ("  overcomit: true\n", "did you mean halab:overcommit?"),
        ("  hlab:overcommit: true\n", "did you mean halab:overcommit?"),
    ],
)
def test_a_key_that_resembles_one_of_halab_s_loads_with_a_warning(folder: Path, addition: str, hint: str) -> None:
    (note,) = notes(folder, addition)
    assert note.startswith(f"Pulumi.mine.yaml:{COLLAPSED.count(chr(10)) + 1}: ")
    assert note.endswith(f": halab ignores this key; {hint}")


def test_an_engine_gets_the_user_s_keys_but_no_second_stack(folder: Path) -> None:
    file = folder / "stacks" / "Pulumi.mine.yaml"
    file.write_text(COLLAPSED + "  team: storage\n  stack: blue\n")
    assert set(config.needed(file)["config"]) == {"halab:stack", "team"}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("config:\nhalab:stack:\n  variant: collapsed\n", "2: halab:stack: it belongs below config: indent it"),
        ("config:\n  stack:\n    variant: collapsed\n", "2: config: 'stack': the key 'halab:stack'"),
        (HEAD + "    roles: {gateway: {cluster: {manages: []}}}\n", "a mapping: a cluster name of at most 15"),
        (HEAD + "    roles: {gateway: {cluster: {manages: []}}}\n", "is needed; there is cluster"),
        (HEAD + "    cluster: core\n", "is needed; there is roles.ROLE.cluster"),
        (HEAD + "    cache: {count: 3}\n", "is needed; there is roles.cache"),
    ],
)
def test_a_value_on_the_wrong_level_is_told_where_its_key_belongs(folder: Path, text: str, said: str) -> None:
    assert said in refusal(folder, text)


def test_what_pulumi_itself_keeps_in_a_stack_file_is_left_to_it(folder: Path) -> None:
    own = "secretsprovider: passphrase\nencryptedkey: a\nencryptionsalt: v1:abc\nenvironment: {imports: [lab]}\n"
    others = "  aws:region: eu-west-1\n  libvirt:uri: qemu:///system\n  lab:owner: me\n  pulumi:tags: {timers: 1}\n"
    text = own + COLLAPSED + others + "  other:list: [{a: 1}, {a: 2}]\n"
    (folder / "stacks" / "Pulumi.mine.yaml").write_text(text)
    assert load(folder, "mine").roles


def test_a_stack_file_must_be_a_file(folder: Path) -> None:
    (folder / "stacks" / "Pulumi.folder.yaml").mkdir()
    os.mkfifo(folder / "stacks" / "Pulumi.pipe.yaml")
    (folder / "stacks" / "Pulumi.zero.yaml").symlink_to("/dev/zero")
    (folder / "stacks" / "Pulumi.loop.yaml").symlink_to("Pulumi.loop.yaml")
    for name, complaint in (
        ("folder", "is a folder or a device"),
        ("pipe", "is a folder or a device"),
        ("zero", "is a folder or a device"),
        ("loop", "cannot be read: Too many levels of symbolic links"),
    ):
        with pytest.raises(StackError, match=f"^stacks/Pulumi.{name}.yaml: {complaint}"):
            load(folder, name)


def test_a_file_that_may_not_be_read_is_said_to_be_so() -> None:
    with tempfile.TemporaryDirectory() as name:
        path = Path(name, "stacks", "Pulumi.mine.yaml")
        path.parent.mkdir()
        path.write_text(COLLAPSED)
        path.chmod(0)
        Path(name).chmod(0o755)
        before = os.geteuid()
        try:
            if before == 0:
                os.seteuid(65_534)
            with pytest.raises(StackError, match="cannot be read: Permission denied"):
                load(Path(name), "mine")
        finally:
            os.seteuid(before)


@pytest.mark.parametrize("name", ["../../etc/passwd", "a/b", "/etc/hostname", "\x1b[31mred", "a b", "Ü", "a" * 300, ""])
def test_a_name_never_leads_out_of_the_folder_of_stacks(folder: Path, name: str) -> None:
    with pytest.raises(StackError) as caught:
        load(folder, name)
    said = str(caught.value)
    assert said.startswith("--stack: ")
    assert said.isprintable()
    assert "a name of a-z" in said


def test_a_name_that_is_nearly_one_is_asked_back(folder: Path) -> None:
    (folder / "stacks" / "Pulumi.collapsed.yaml").write_text(COLLAPSED)
    with pytest.raises(StackError, match=r"did you mean collapsed\? there are: collapsed$"):
        load(folder, "colapsed")


@pytest.mark.parametrize("name", ["stacks/Pulumi.mine.yaml", "Pulumi.mine.yaml", "mine.yaml", "/x/y/Pulumi.mine.yml"])
def test_a_file_given_for_a_stack_is_answered_with_the_stack(folder: Path, name: str) -> None:
    with pytest.raises(StackError, match=r"; did you mean --stack mine\?$"):
        load(folder, name)


@pytest.mark.parametrize("other", ["stacks/Pulumi.mine.yml", "stacks/mine.yaml", "Pulumi.mine.yaml"])
def test_a_stack_file_of_another_name_is_found(folder: Path, other: str) -> None:
    (folder / other).write_text(COLLAPSED)
    with pytest.raises(StackError, match=f"found {other}: rename it to stacks/Pulumi.mine.yaml$"):
        load(folder, "mine")


def test_the_largest_file_allowed_is_read_in_time() -> None:
    text = HEAD + "    roles:\n" + "".join(f"      role{n}: {{count: {n}}}\n" for n in range(1150))
    assert LIMIT * 0.9 < len(text) <= LIMIT
    began = time.process_time()
    assert not read(text.encode()).problems
    assert time.process_time() - began < 1
