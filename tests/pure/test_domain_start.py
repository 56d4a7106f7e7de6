"""A domain that does not start, without a word from libvirt or QEMU."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from halab.embedded.providers.libvirt import domain
from halab.embedded.providers.libvirt.host import api


@pytest.mark.parametrize(("available", "added"), [(4096, "; storage pool p: No space left on device"), (2**30, "")])
def test_its_error_names_a_full_disk(available: int, added: str) -> None:
    pool = SimpleNamespace(name=lambda: "p", info=lambda: [2, 2**40, 2**40 - available, available])
    host = Mock(**{"volume.return_value.storagePoolLookupByVolume.return_value": pool})
    assert domain._full_disk(host, Mock(), {"disks": [{"volumeId": "v"}]}) == added


def stand_in(kind: str, *runs: bool) -> Mock:
    return Mock(**{"OSType.return_value": kind, "isActive.side_effect": runs})


@pytest.mark.parametrize(("kind", "runs"), [("exe", [True]), ("exe", [False, True]), ("hvm", [False])])
def test_only_a_container_that_has_ended_within_its_start_is_started_again(kind: str, runs: list[bool]) -> None:
    node = stand_in(kind, *runs)
    domain.switch_on(node)
    assert node.create.call_count == len(runs)


def test_a_container_that_never_runs_is_an_error() -> None:
    with pytest.raises(api().libvirtError, match="ended at once after each of 3 starts"):
        domain.switch_on(stand_in("exe", False, False, False))
