"""The calls that some builds of Python lack."""

import errno
import os
import signal
import subprocess
from pathlib import Path

import pytest

from halab import syscalls


def test_a_file_in_memory_can_be_read_again_and_is_not_inherited() -> None:
    with open(syscalls.memfd_create("secret"), "w") as file:
        print("text", file=file, flush=True)
        assert Path(f"/proc/self/fd/{file.fileno()}").read_text() == "text\n"
        assert not os.get_inheritable(file.fileno())


def test_a_range_beyond_four_gibibytes_is_copied_to_the_same_offset(tmp_path: Path) -> None:
    offset = 5 << 30
    with (tmp_path / "source").open("w+b") as source, (tmp_path / "target").open("w+b") as target:
        os.pwrite(source.fileno(), b"abcdef", offset)
        assert syscalls.copy_file_range(source.fileno(), target.fileno(), 4, offset) == 4
        assert os.pread(target.fileno(), 10, offset - 1) == b"\0abcd"


def test_a_signal_reaches_a_process_by_its_descriptor_until_it_has_ended() -> None:
    with subprocess.Popen(["sleep", "60"]) as process:
        pidfd = syscalls.pidfd_open(process.pid)
        syscalls.pidfd_send_signal(pidfd, signal.SIGTERM)
    assert process.returncode == -signal.SIGTERM
    with pytest.raises(ProcessLookupError, match=os.strerror(errno.ESRCH)):
        syscalls.pidfd_send_signal(pidfd, signal.SIGTERM)
    os.close(pidfd)
