"""Around the plugin's fixture: the project of a cloud from `own_cloud`, and the checks for leftovers after it."""

from collections.abc import Iterator

import pytest

from halab import Cloud
from halab.host.processes import Process
from tests.lab.cli import Cli, cli
from tests.lab.cloud import STACK_FILES


def _stack_of(test: pytest.Item) -> Cli | None:
    for marker in test.iter_markers("halab"):
        if "state" in marker.kwargs:
            return Cli(marker.args[0], marker.kwargs["state"].parent)
    return None


@pytest.fixture
def processes(request: pytest.FixtureRequest) -> Iterator[list[Process]]:
    """The processes of the cloud at the end of the test. None may be left if the plugin then takes the cloud down."""
    stack = _stack_of(request.node)
    assert stack is not None
    if not stack.folder.exists():
        if not request.config.getoption("halab_keep"):
            files = {test.path for test in request.session.items if _stack_of(test) == stack}
            lifetime = request.session if len(files) > 1 else request.node.getparent(pytest.Module)
            lifetime.addfinalizer(stack.remove_project)
        stack.create_project(*STACK_FILES[stack.folder])
    found: list[Process] = []
    yield found
    if found and stack.workspace.record() is None:
        stack.assert_nothing_left(found)


@pytest.fixture
def cloud(processes: list[Process], cloud: Cloud) -> Iterator[Cloud]:
    """`processes` comes first, so it is set up before the plugin's fixture and torn down after it."""
    yield cloud
    processes += cli(cloud).hypervisor.processes()
