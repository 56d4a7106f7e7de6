"""The user's own settings, code, packages, files and scripts, which are laid over the stock nodes.

This package reads them on the host and packs them into bundles. components/own/ has the steps that apply them.
"""

from __future__ import annotations

import hashlib
from itertools import groupby

from halab.components.variant import Stack
from halab.components.variant.code import Code


def digests(stack: Stack) -> dict[str, str]:
    """A short digest of each of the user's changes, by its key in the stack file. Settings count by service."""
    bundles = stack.contents.bundles if stack.contents else ()
    by_key = {bundle.key: bundle.digest[:12] for bundle in bundles}
    for service, settings in groupby(stack.settings, lambda setting: setting.service):
        text = "".join(f"{setting.key}={setting.encoded}\n" for setting in settings)
        by_key[f"settings.{service}"] = hashlib.sha256(text.encode()).hexdigest()[:12]
    return by_key


def differing_keys(wanted: Stack, deployed: Stack) -> list[str]:
    """The keys whose changes differ between the two stacks. The files of both must have been read."""
    return sorted({key for key, _ in digests(wanted).items() ^ digests(deployed).items()})


def fetched(stack: Stack) -> list[Code]:
    """The stack's code from git, each with its commit. The stack's files must have been read, or it is deployed."""
    bundles = stack.contents.bundles if stack.contents else ()
    return [bundle for bundle in bundles if isinstance(bundle, Code) and bundle.commit]
