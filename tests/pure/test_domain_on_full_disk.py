"""A domain that does not start, and whose QEMU could not say why."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from halab.embedded.providers.libvirt import domain


@pytest.mark.parametrize(("available", "added"), [(4096, "; storage pool p: No space left on device"), (2**30, "")])
def test_its_error_names_a_full_disk(available: int, added: str) -> None:
    pool = SimpleNamespace(name=lambda: "p", info=lambda: [2, 2**40, 2**40 - available, available])
    host = Mock(**{"volume.return_value.storagePoolLookupByVolume.return_value": pool})
    assert domain._full_disk(host, Mock(), {"disks": [{"volumeId": "v"}]}) == added
