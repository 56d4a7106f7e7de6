"""Secrets stay secret: in state, events and outputs; and configuration reaches the program."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from halab.embedded.engine import config as config_module
from halab.embedded.engine.engine import Engine
from halab.embedded.engine.errors import ConfigError, PassphraseError
from halab.embedded.engine.events import MASK, Planned
from halab.embedded.engine.storage.cipher import Cipher
from tests.engine.harness import PASSPHRASE, Lab, ops, put_state

SECRET = "hunter2-is-the-token"

# Made by Pulumi's own engine (CLI 3.272.0) with this passphrase.
PULUMI_SALT = "v1:7EGWUUb3U5M=:v1:ddwSgU7c8sqvhKvP:5xpd9AjOcaFO1/aTR8IwgtidaUMJ/g=="


@pytest.fixture
def secret_lab(make_lab: Callable[..., Lab]) -> Lab:
    cipher = Cipher.new(PASSPHRASE)
    lab = make_lab(
        "lab",
        program="secrets",
        salt=cipher.salt,
        config={"token": SECRET, "nodes": [{"name": "one", "ram": 2048}], "mode": True},
    )
    (lab.directory / "phase").write_text("plain")
    return lab


def test_a_salt_made_by_pulumi_opens_with_its_passphrase_only() -> None:
    assert Cipher.open(PASSPHRASE, PULUMI_SALT, "x").salt == PULUMI_SALT
    with pytest.raises(PassphraseError, match="does not open the secrets in x"):
        Cipher.open("wrong", PULUMI_SALT, "x")


def test_no_plaintext_secret_reaches_the_state_or_an_event(secret_lab: Lab) -> None:
    summary = secret_lab.up()
    assert summary.ok, summary.failures
    text = (secret_lab.directory / "state" / "lab" / "test.json").read_text()
    assert SECRET not in text
    assert "from-the-output" not in text.replace("echo from-the-output", "")
    assert SECRET not in repr(secret_lab.events)
    assert SECRET not in repr(summary)
    (plan,) = [e for e in secret_lab.events if isinstance(e, Planned) and e.urn.endswith("::in")]
    assert plan.diff["environment"].new == {"TOKEN": MASK}


def test_outputs_are_masked_unless_asked_for(secret_lab: Lab) -> None:
    summary = secret_lab.up()
    assert summary.outputs["token"] == MASK
    outputs = secret_lab.engine().outputs()
    assert outputs == {"token": MASK, "nodes": [{"name": "one", "ram": 2048}], "mode": "true"}
    assert secret_lab.engine().outputs(show_secrets=True)["token"] == SECRET


def test_another_passphrase_is_refused_before_anything_runs(secret_lab: Lab) -> None:
    secret_lab.up()
    secret_lab.events.clear()
    with pytest.raises(PassphraseError, match=r"test\.json"):
        secret_lab.engine("wrong").up()
    assert secret_lab.events == []


def test_a_plain_value_that_becomes_secret_is_an_update(secret_lab: Lab) -> None:
    secret_lab.up()
    (secret_lab.directory / "phase").write_text("secret")
    summary = secret_lab.up()
    assert ops(summary) == {"turn": "update"}
    (diff,) = [diff for op, _, diff in summary.steps if op == "update"]
    assert diff["stdin"].old == MASK
    assert diff["stdin"].new == MASK
    assert "was-plain" not in (secret_lab.directory / "state" / "lab" / "test.json").read_text()


def test_unchanged_secrets_keep_their_ciphertext(secret_lab: Lab) -> None:
    secret_lab.up()
    before = secret_lab.resource("in")
    (secret_lab.directory / "phase").write_text("secret")
    secret_lab.up()
    assert secret_lab.resource("in") == before


def test_a_secret_inside_a_secret_survives_an_open_export(lab: Lab) -> None:
    (lab.directory / "__main__.py").write_text(
        "import pulumi\nfrom pulumi_command import local\n"
        "inner = pulumi.Output.secret({'key': pulumi.Output.secret('inner-secret'), 'host': 'h'})\n"
        "local.Command('a', create='true', environment=inner)\n"
    )
    assert lab.up().ok
    assert "inner-secret" not in (lab.directory / "state" / "lab" / "test.json").read_text()
    put_state(lab.engine(), lab.engine().export(show_secrets=True))
    summary = lab.up()
    assert summary.ok
    assert not summary.changed


def test_configuration_arrives_as_text(lab: Lab) -> None:
    lab.configure({"a": {"b": [1, "deep"]}, "flag": False, "size": 5})
    read = config_module.read_stack(config_module.read_project(lab.directory), "test")
    assert read == {"lab:size": "5", "lab:a": '{"b":[1,"deep"]}', "lab:flag": "false"}


def test_a_missing_or_broken_project_is_named(lab: Lab) -> None:
    (lab.directory / "stacks" / "Pulumi.test.yaml").write_text("config: [")
    lab.write()
    with pytest.raises(ConfigError, match=r"Pulumi\.test\.yaml"):
        lab.up()
    with pytest.raises(ConfigError, match=r"Pulumi\.yaml does not exist"):
        Engine(lab.directory / "stacks", "test", lab.directory, "x", {})
