"""The names that `halab` exports."""

from halab.api.cloud import Cloud, UpArguments
from halab.api.node import Node
from halab.backend.power import PowerState
from halab.baseline.shelf import BaselineEntry
from halab.errors import HalabError, RefusedError
from halab.recover.command import Recovery
from halab.reset import ResetResult
from halab.screen.progress import Progress
from halab.snapshot.command import SnapshotResult
from halab.snapshot.store import Snapshot
from halab.snapshot.transfer.export import ExportResult
from halab.stack.connection.remote import RemoteError, ScriptResult
from halab.status import Health
from halab.status import Report as Status
from halab.up.down import DownError, DownResult
from halab.up.report import UpError, UpResult
from halab.up.stop import StopResult
from halab.verify import Finding
from halab.verify import Report as Verification

#: The name that earlier releases have promised.
Outcome = ScriptResult

__all__ = [
    "BaselineEntry", "Cloud", "DownError", "DownResult", "ExportResult", "Finding", "HalabError", "Health", "Node",
    "Outcome", "PowerState", "Progress", "Recovery", "RefusedError", "RemoteError", "ResetResult", "ScriptResult",
    "Snapshot", "SnapshotResult", "Status", "StopResult", "UpArguments", "UpError", "UpResult", "Verification",
]  # fmt: skip
