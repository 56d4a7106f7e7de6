"""Around the plugin's fixture: the project of a cloud from `own_cloud`, and the checks for leftovers after it."""

from collections.abc import Iterator

import pytest

from halab import Cloud
from halab.host.processes import Process
from tests.lab.cli import Cli, cli
from tests.lab.cloud import STACK_FILES


@pytest.fixture
def processes(request: pytest.FixtureRequest) -> Iterator[list[Process]]:
    """The processes of the cloud at the end of the test. None may be left if the plugin then takes the cloud down."""
    marker = next(marker for marker in request.node.iter_markers("halab") if "state" in marker.kwargs)
    stack, keep = Cli(marker.args[0], marker.kwargs["state"].parent), request.config.getoption("halab_keep")
    if not stack.folder.exists():
        if not keep:
            request.node.getparent(pytest.Module).addfinalizer(stack.remove_project)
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
