"""What a caller needs of an error is in its type and its fields, so that nobody has to parse its message."""

import errno
import subprocess
from types import SimpleNamespace
from typing import Any, cast

import pytest

from halab import children
from halab.backend.hosts import attachment, shell
from halab.errors import NewerError, again
from halab.stack.connection.remote import RemoteError


def test_a_remote_error_has_its_reason_without_the_node() -> None:
    error = RemoteError("controller-1", "ssh to 10.0.0.11: Connection refused")
    assert str(error) == "controller-1: ssh to 10.0.0.11: Connection refused"
    assert error.reason == "ssh to 10.0.0.11: Connection refused"


@pytest.mark.parametrize(
    ("status", "said", "kind"),
    [
        (255, "Host key verification failed.", shell.HostKeyError),
        (255, "ssh: Connection refused", shell.UnreachableError),
        (69, "no bridge", shell.NoBridgeError),
        (1, "sudo: a password is required", shell.HostError),
    ],
)
def test_a_failure_on_a_lab_host_keeps_its_type_and_reason_when_it_gets_the_hosts_name(
    status: int, said: str, kind: type, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(children, "ask", lambda command, **_: subprocess.CompletedProcess(command, status, "", said))
    machine = cast(Any, SimpleNamespace(host="a", uri="", cloud="lab", bridges={}, port=1))
    with pytest.raises(shell.HostError) as raised:
        attachment.run(machine, "inspect")
    assert type(raised.value) is kind
    assert raised.value.reason == said
    assert str(raised.value) == f"host a: {said}"


def test_a_file_of_a_newer_halab_is_refused_with_the_fix_apart() -> None:
    error = NewerError("record.json", 3, 2)
    assert error.fix == "use that halab"
    assert str(error) == f"{error.problem}: use that halab"


def test_only_the_errno_of_a_full_disk_gets_the_advice_to_make_room() -> None:
    assert again(OSError(errno.ENOSPC, "in another language")) == "make room (df -h), then run the command again"
    assert again(OSError(errno.EIO, "Input/output error", "No space left on device")) == "run the command again"
