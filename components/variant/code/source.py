"""The values of the key `code`: paths, and git URLs in pip's syntax."""

from __future__ import annotations

import re
from dataclasses import dataclass

from halab.components.variant.values import Text, Wrong

#: An import puts this before each value of `code`. halab neither fetches nor builds such a value.
IMPORTED = "imported:"

_LOOKS_REMOTE = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://|git\+|git@[^/]+:")
_SCHEME = r"(?:https?|git)://|ssh://(?:\w[\w.-]*@)?"
_HOST = r"(?:\w[\w.-]*|\[[0-9a-f:]+\])(?::[0-9]+)?"
_GIT = re.compile(rf"git\+(?P<url>(?:{_SCHEME}){_HOST}/[^@?#\s]+|file:///[^@?#]+)(?:@(?P<ref>.*))?")
#: A subset of git-check-ref-format(1), without anything that git would read as an option, a pattern or a refspec.
_REF = re.compile(r"(?!.*(\.\.|//|/\.))\w[\w./+-]*(?<![./])")
#: A password, a query, or a user name anywhere but in ssh: forges take a token in each of these places.
_CREDENTIALS = re.compile(r"(?<=://)[^/]*:(?![0-9]+/).*(?=@[^/@]*/)|(?<!ssh://)(?<=://)[^/]+(?=@)|(?<=\?).+")
_FORM = "git+URL@REF is needed, with a URL that begins with https://, http://, ssh://, git:// or file:///"


@dataclass(frozen=True, slots=True)
class GitSource:
    url: str
    #: A branch, a tag, a commit, or a full name such as refs/changes/12/345612/3.
    ref: str


def git_source(value: str) -> GitSource | None:
    """The repository and ref that a value of `code` names in pip's syntax; None for a path."""
    match = _GIT.fullmatch(value)
    if match is None:
        return None
    return GitSource(match["url"], "HEAD" if match["ref"] is None else match["ref"])


@dataclass(frozen=True, slots=True)
class Source(Text):
    """The rule for one value of `code`: a path, or git+URL@REF."""

    def read(self, value: object) -> str:
        text = Text.read(self, value)
        if not _LOOKS_REMOTE.match(text):
            return text
        source = git_source(text)
        if source is None and _CREDENTIALS.search(text):
            masked = _CREDENTIALS.sub("***", text)
            raise Wrong((masked, "a URL without credentials is needed; use git's credential helper or an ssh key"))
        if source is None:
            raise Wrong((text, _FORM))
        if not _REF.fullmatch(source.ref):
            raise Wrong((text, "a branch, a tag, a commit or a ref like refs/changes/12/345612/3 is needed after @"))
        return text
