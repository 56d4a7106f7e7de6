"""The pytest plugin (docs/guides/pytest.md). Every pytest run loads it, so it imports the API only for a cloud."""

from __future__ import annotations

import os
import re
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

from halab import debug
from halab.errors import HalabError
from halab.pytest_plugin.marker import Wanted, leases_folder, wanted

if TYPE_CHECKING:
    from halab import Cloud
    from halab.pytest_plugin.lease import Lease

#: On the config, the cloud that this process has; on a test, the cloud that it is using.
_LEASE = pytest.StashKey["Lease"]()
_NEXT = pytest.StashKey[pytest.Item | None]()
#: The error of each stack that did not start. It is not tried again.
_FAILED = pytest.StashKey[dict[str, str]]()
_SUMMARY = pytest.StashKey[list[str]]()


#: As in halab.snapshot.passphrase, which a run without clouds should not import.
VARIABLE = "HALAB_EXPORT_PASSPHRASE"


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("halab").addoption
    add("--halab-stack", default="collapsed", metavar="STACK", help="The stack of tests whose marker names none.")
    add("--halab-keep", action="store_true", help="Leave the clouds up; the next run reuses them.")
    add("--halab-logs", default="halab-logs", metavar="FOLDER", help="Where the logs of failed tests' clouds go.")
    add("--halab-export", action="store_true", help=f"Export failed tests' clouds too, encrypted with ${VARIABLE}.")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("halab_export") and not os.environ.get(VARIABLE):
        raise pytest.UsageError(f"--halab-export: {VARIABLE} is not set; the exported files need a passphrase")
    signature = "halab(stack, set={key: value}, reset=False, restore=None, **options of Cloud.up)"
    config.addinivalue_line("markers", f"{signature}: the stack of the fixture `cloud`")
    config.addinivalue_line("filterwarnings", "ignore:DSA is deprecated::asyncssh")  # pytest resets halab's own filter


@pytest.fixture
def cloud(request: pytest.FixtureRequest) -> Iterator[Cloud]:
    """A running halab.Cloud. Tests with the same stack share it; it is restored after a test that breaks it."""
    item = request.node
    try:
        asked = wanted(item)
        lease = item.stash[_LEASE] = _acquire(item.config, asked)
    except HalabError as error:
        raise pytest.fail.Exception(f"halab: {_explain(error)}", pytrace=False) from None
    with lease.used(asked.restore):
        yield lease.cloud
    del item.stash[_LEASE]
    _release_unneeded(item)


def _acquire(config: pytest.Config, asked: Wanted) -> Lease:
    from halab.pytest_plugin.lease import acquire

    failed = config.stash.setdefault(_FAILED, {})
    if asked.key in failed:
        raise HalabError(f"{asked.stack} did not start for an earlier test: {failed[asked.key]}")
    if lease := config.stash.get(_LEASE, None):
        if lease.key == asked.key and lease.usable and (not asked.reset or lease.reset()):
            return lease
        _release(config)
    try:
        lease = config.stash[_LEASE] = acquire(asked, config.rootpath, keep=config.getoption("halab_keep"))
    except HalabError as error:
        failed[asked.key] = str(error)
        raise
    return lease


def _release(config: pytest.Config) -> None:
    if lease := config.stash.get(_LEASE, None):
        del config.stash[_LEASE]
        lease.release()


def _release_unneeded(item: pytest.Item) -> None:
    """Release the cloud unless the next test that needs a cloud has the same stack."""
    lease, following, items = item.config.stash.get(_LEASE, None), item.stash.get(_NEXT, None), item.session.items
    if lease is None:
        return
    later = items[items.index(following) :] if following in items else ()
    user = next((test for test in later if "cloud" in getattr(test, "fixturenames", ())), None)
    try:
        if user and wanted(user).key == lease.key:
            return
    except HalabError:
        debug.handled()
        return  # that test reports its marker, and then decides
    _release(item.config)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    item.stash[_NEXT] = nextitem
    try:
        if _LEASE not in item.stash:
            _release_unneeded(item)
    finally:
        yield


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (lease := item.stash.get(_LEASE, None)):
        name = re.sub(r"[^\w.-]+", "-", item.nodeid).strip("-.")
        folder = item.config.invocation_params.dir / item.config.getoption("halab_logs") / name[-200:]
        lines = [lease.save_evidence(folder)]
        if item.config.getoption("halab_export"):
            lines.append(lease.export(folder / "cloud.halab", os.environ.get(VARIABLE, "")))
        report.sections.append(("halab", "\n".join(lines)))
    return report


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """Clean up after Ctrl-C and after crashed workers."""
    config, lines = session.config, session.config.stash.setdefault(_SUMMARY, [])
    try:
        _release(config)
    except HalabError as error:
        lines.append(_explain(error))
    if any(leases_folder(config.rootpath).glob("*.json")) and not hasattr(config, "workerinput"):
        from halab.pytest_plugin.lease import summary

        lines += summary(config.rootpath)


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    if lines := config.stash.get(_SUMMARY, None):
        terminalreporter.section("halab")
        terminalreporter.line("\n".join(lines))


def _explain(error: HalabError) -> str:
    """In one line, and with the plugin's names for the options that the error recommends."""
    line = "; ".join([*str(error).splitlines(), *getattr(error, "__notes__", ())])
    return line.replace("--overcommit", "overcommit=True to the marker").replace("keep=True", "--halab-keep")
