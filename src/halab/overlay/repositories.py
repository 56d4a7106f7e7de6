"""Fetches the user's code from git. The cache has a bare repository for each URL, with every ref fetched so far."""

from __future__ import annotations

import hashlib
import re
import subprocess
import tempfile
from pathlib import Path

from halab import children, debug
from halab.components.variant.code import GitSource
from halab.overlay import bundles
from halab.overlay.bundles import Entries, InputError
from halab.project import cache_root

#: With these arguments git prints the nearest tag that is a version.
NEAREST_TAG = ("describe", "--tags", "--abbrev=0", "--match=[0-9]*", "--exclude=*-*")
_FETCH_TIMEOUT = 1800
_COMMIT = re.compile(r"[0-9a-f]{7,40}")
#: git gives up on a server that has sent nothing for a minute.
_PATIENCE = ("-c", "http.lowSpeedLimit=1", "-c", "http.lowSpeedTime=60")
#: These would point git away from the cache if halab runs in a hook, or below `git rebase --exec`.
_OF_CALLER = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY")


class Repository:
    """The cache's copy of the repository that `source` names."""

    def __init__(self, source: GitSource) -> None:
        self._source = source
        self._folder = cache_root() / "git" / _short_digest(source.url)
        #: The name of the source's ref in the copy. A digest cannot clash as the branches a and a/b would.
        self._fetched_ref = f"refs/fetched/{_short_digest(source.ref)}"

    def last_commit(self) -> str:
        """The commit that the ref named at its last fetch, or "" if it was never fetched."""
        return self._commit_of(self._fetched_ref) or self._named_commit()

    def fetch(self) -> str:
        """The commit that the ref names now. Raises InputError."""
        if commit := self._named_commit():
            return commit
        error = self._fetch(f"+{self._source.ref}:{self._fetched_ref}")
        # A server resolves no abbreviated commit, and may refuse to send a commit by its name.
        if error and _COMMIT.fullmatch(self._source.ref):
            error = self._fetch("+refs/heads/*:refs/heads/*", "--tags")
        if error:
            raise InputError(error)
        if commit := self.last_commit():
            return commit
        raise InputError("no branch or tag has such a commit; give its ref, or all 40 digits")

    def files(self, commit: str) -> Entries:
        """The files of the commit, which is fetched if the cache has lost it. Raises InputError."""
        if not self._commit_of(commit) and self._fetch(f"{commit}:refs/fetched/{commit}"):
            self.fetch()
        if not self._commit_of(commit):
            raise InputError(f"the repository has lost the commit {commit[:12]}; up takes the ref's present commit")
        with tempfile.TemporaryDirectory() as scratch:
            tree = Path(scratch, "tree")
            tree.mkdir()
            arguments = ("-c", "core.autocrlf=false", "--work-tree", str(tree), "read-tree", "--reset", "-u", commit)
            checkout = self._git(*arguments, GIT_INDEX_FILE=f"{scratch}/index")
            if checkout.returncode:
                raise InputError(_reason(checkout))
            return bundles.read(tree, bundles.walk(tree))

    def tag(self, commit: str) -> str:
        """The nearest version tag among the commit's ancestors, or ""."""
        return self._git(*NEAREST_TAG, commit).stdout.strip()

    def _named_commit(self) -> str:
        """The whole name of the commit if the ref is a commit that the copy has, and otherwise ""."""
        if not _COMMIT.fullmatch(self._source.ref):
            return ""
        return self._commit_of(self._source.ref)

    def _commit_of(self, name: str) -> str:
        return self._git("rev-parse", "--quiet", "--verify", "--end-of-options", f"{name}^{{commit}}").stdout.strip()

    def _fetch(self, refspec: str, *options: str) -> str:
        """Returns "" if it succeeds, and otherwise the reason. It is not shallow, because tags give the version."""
        self._folder.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        created = self._git("init", "--quiet", "--bare")
        if created.returncode:
            return _reason(created)
        if self._source.url.startswith("file:"):  # As a checkout, it is read whoever owns it.
            options = (*options, "--upload-pack=git -c 'safe.directory=*' upload-pack")
        try:
            fetched = self._git(*_PATIENCE, "fetch", "--quiet", *options, "--", self._source.url, refspec)
        except subprocess.TimeoutExpired:
            debug.handled()
            return f"git did not finish within {_FETCH_TIMEOUT // 60} minutes"
        return _reason(fetched) if fetched.returncode else ""

    def _git(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        inherited = {name: value for name, value in children.environment().items() if name not in _OF_CALLER}
        environment = {**inherited, "GIT_TERMINAL_PROMPT": "0", **variables}
        return children.ask(["git", "--git-dir", self._folder, *arguments], env=environment, timeout=_FETCH_TIMEOUT)


def _short_digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def _reason(reply: subprocess.CompletedProcess[str]) -> str:
    """Why git failed, in one line. Its first line has the cause, and the others have advice."""
    if reply.returncode == children.NOT_FOUND:
        return "git is needed on this host"
    lines = [line for line in reply.stderr.splitlines() if line and not line.lower().startswith(("warning", "hint"))]
    cause = lines[0].removeprefix("fatal: ") if lines else f"exit code {reply.returncode}"
    return "git: " + "".join(filter(str.isprintable, cause))[:300]
