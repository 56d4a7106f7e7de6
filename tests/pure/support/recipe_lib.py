"""Reads recipes for tests of their shell library."""

from __future__ import annotations

import os

from halab.components.recipes.recipe import File


def own(path: str, content: str, mode: int = 0o640) -> File:
    import grp
    import pwd

    user, group = pwd.getpwuid(os.getuid()).pw_name, grp.getgrgid(os.getgid()).gr_name
    return File(path, content, user, group, mode)
