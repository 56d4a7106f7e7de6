"""What Swift has ten daemons for, one after the other: copies go where the rings want them, listings learn of their
objects, what is deleted or expired goes, and what has rotted is taken for lost.

In: argv[1] the folder of the servers' configurations. systemd is told when the first round has ended, and as the unit's
status whether all copies were IN_PLACE after the last one.
"""

# Swift is in the image only.
# mypy: disable-error-code="import-not-found,import-untyped"

from __future__ import annotations

import os
import sys
import time
from itertools import count
from typing import Any

from swift.account.auditor import AccountAuditor
from swift.account.reaper import AccountReaper
from swift.account.replicator import AccountReplicator
from swift.common.daemon import run_daemon
from swift.common.utils import systemd_notify
from swift.container.auditor import ContainerAuditor
from swift.container.replicator import ContainerReplicator
from swift.container.updater import ContainerUpdater
from swift.obj.auditor import ObjectAuditor
from swift.obj.expirer import ObjectExpirer
from swift.obj.replicator import ObjectReplicator
from swift.obj.updater import ObjectUpdater

IN_PLACE = "in place"
_REPLICATORS = (AccountReplicator, ContainerReplicator, ObjectReplicator)
_OTHERS = (ObjectUpdater, ContainerUpdater, ObjectExpirer, AccountReaper)
#: They read all that there is.
_AUDITORS = (AccountAuditor, ContainerAuditor, ObjectAuditor)
#: Seconds between two rounds, and rounds between two audits.
_PAUSE, _AUDIT = 300, 72


def failures(replicator: Any) -> int:
    """What it could not bring to its place, or not compare."""
    stats = getattr(replicator, "total_stats", None)
    return int(stats.failure if stats else replicator.stats["failure"])


def run(daemon: Any) -> bool:
    """One pass in a child, which needs not load Swift anew and leaves no memory behind."""
    child = os.fork()
    if child:
        return os.waitpid(child, 0)[1] == 0
    os.environ.pop("NOTIFY_SOCKET", None)
    server = daemon.__module__.split(".")[1].replace("obj", "object")
    done = run_daemon(daemon, f"{sys.argv[1]}/{server}-server.conf", once=True)
    os._exit(int(daemon in _REPLICATORS and failures(done) > 0))


def main() -> None:
    for number in count(1):
        placed = [run(daemon) for daemon in _REPLICATORS]
        for daemon in (*_OTHERS, *(() if number % _AUDIT else _AUDITORS)):
            run(daemon)
        systemd_notify(msg=f"READY=1\nSTATUS={IN_PLACE if all(placed) else 'some copies could not be placed'}")
        time.sleep(_PAUSE)


main()
