"""The host's side of the user's own changes: it reads their files, packs them into bundles, and uploads these."""

from __future__ import annotations

import hashlib
from itertools import groupby
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from halab.components.variant import Stack
    from halab.stack.workspace import Workspace


def _digests(stack: Stack) -> dict[str, str]:
    found = {bundle.key: bundle.digest[:12] for bundle in stack.contents.bundles} if stack.contents else {}
    for service, settings in groupby(stack.settings, lambda setting: setting.service):
        text = "".join(f"{setting.key}={setting.encoded}\n" for setting in settings)
        found[f"settings.{service}"] = hashlib.sha256(text.encode()).hexdigest()[:12]
    return found


def unapplied(workspace: Workspace) -> list[str]:
    """The keys that differ from the deployed cloud's. Raises RefusedError."""
    wanted, deployed = (_digests(side.topology.stack) for side in (workspace.with_contents(), workspace.as_deployed()))
    return sorted({key for key, _ in wanted.items() ^ deployed.items()})


def digests(workspace: Workspace) -> dict[str, str]:
    """The changes of the deployed cloud: a digest for each key, and for each service's settings."""
    found = _digests(stack := workspace.as_deployed().topology.stack)
    if stack.contents and (record := workspace.record()) and not record.built:
        found["unfinished up"] = "some nodes may have other changes"
    return dict(sorted(found.items()))
