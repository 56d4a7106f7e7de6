"""A host that calls itself Rocky Linux 9, and has only what the manual asks of one.

Its programs are those of Debian 11, whose Python is 3.9 too, and whose C library and util-linux are older than Rocky's.
It shares this machine's kernel and network.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from halab import children, tools
from halab.project import cache_root
from halab.tools.debian import hosts_apt, tree
from halab.tools.debian.mirror import Mirror

OS_RELEASE = """NAME="Rocky Linux"
ID="rocky"
ID_LIKE="rhel centos fedora"
VERSION_ID="9.6"
PRETTY_NAME="Rocky Linux 9.6 (Blue Onyx)"
"""
#: root's home. /root is this machine's.
HOME = "/var/root"
_PACKAGES = (
    *("base-files", "bash", "coreutils", "dash", "findutils", "grep", "libc-bin"),
    *("mount", "python3", "sed", "util-linux"),
)
#: The variables by which this machine reaches its package indexes.
_WAY_OUT = ("PIP_INDEX_URL", "PIP_CERT", "SSL_CERT_FILE", "http_proxy", "https_proxy", "no_proxy")
_BOOT = f"mount -t tmpfs tmpfs /run && mkdir {HOME} && touch /run/booted && echo && exec cat"


def mirror() -> str:
    """$HALAB_MIRROR, or else the mirror from which this machine takes Debian."""
    return os.environ.get("HALAB_MIRROR") or next(iter(hosts_apt.mirrors()), "")


def _disguise(unfinished: Path, _folder: Path) -> None:
    root = unfinished / "root"
    (root / "usr/lib/os-release").write_text(OS_RELEASE)
    (root / "etc/passwd").write_text(f"root:x:0:0::{HOME}:/bin/bash\n")
    (root / "etc/group").write_text("root:x:0:\ntty:x:5:\n")
    (root / "etc/debian_version").unlink()
    shutil.rmtree(root / "etc/dpkg")
    (unfinished / "entered").mkdir()


@dataclass(frozen=True)
class ForeignHost:
    #: The process that keeps its mounts.
    pid: int
    #: Where its commands start.
    checkout: Path
    variables: Mapping[str, str]

    def run(self, script: str, *, code: int = 0) -> str:
        """What the script has printed, with its errors. It runs in a shell of root's."""
        command = [children.which("nsenter"), "--target", str(self.pid), "--mount", "--net", "/bin/bash", "-ec"]
        command.append(f"cd {shlex.quote(str(self.checkout))}; {script}")
        done = children.ask(command, env=self.variables, stderr=subprocess.STDOUT)
        assert done.returncode == code, f"{script}:\n{done.stdout}"
        return done.stdout

    def changed_files(self) -> list[str]:
        """What has changed since its start in /usr, /etc, /var and /run, apart from this machine's folders."""
        changed = self.run("find /usr /etc /var /run -xdev -newer /run/booted").splitlines()
        return [path for path in changed if path not in ("/var/tmp", str(self.checkout), self.variables["HALAB_CACHE"])]


@contextmanager
def started(checkout: Path, cache: Path, network: Sequence[str] = (), **variables: str) -> Iterator[ForeignHost]:
    """The host, which also has these two folders of this machine, and /var/tmp.

    `network` has the words that put it into another network namespace.
    """
    folder = cache_root() / "foreign-host/bullseye"
    tree.make(tree.Recipe("bullseye", _PACKAGES, ("debconf", "dpkg"), _disguise), folder, Mirror(mirror()), print)
    enter = [*network, "unshare", "--mount", "--propagation", "slave", "sh", tools.ENTER, folder, checkout, cache, "--"]
    boot = f"mount -t sysfs sysfs /sys && {_BOOT}" if network else _BOOT
    if cache == cache_root():  # Its ./halab would replace the environment in which this test runs.
        environments = folder.with_name("venv")
        environments.mkdir(exist_ok=True)
        boot = f"{shlex.join(['mount', '--bind', str(environments), str(cache / 'venv')])} && {boot}"
    with children.start([*enter, "sh", "-c", boot], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        way_out = {name: os.environ[name] for name in _WAY_OUT if name in os.environ}
        login = {"HOME": HOME, "PATH": "/usr/sbin:/usr/bin", "HALAB_MIRROR": mirror()}
        yield ForeignHost(holder.pid, checkout, {**way_out, **login, **variables})
