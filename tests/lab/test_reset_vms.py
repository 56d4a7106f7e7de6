"""`halab reset` and volume snapshots in emulated VMs, whose storage node is a real NFS server."""

import pytest

from halab import Cloud
from halab.verify import volumes
from halab.verify.command import context
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud
from tests.lab.instances import assert_a_snapshot_keeps_a_volume_s_content
from tests.lab.tenants_data import observe

pytestmark = [
    pytest.mark.long("reset-vms"),
    pytest.mark.timeout(4 * LIMIT),
    own_cloud("compact", "", "qemu", fence_proof=False, golden=False, verify=False),
]


def test_what_the_clients_of_nfs_have_deleted_is_back_for_them_at_once(cloud: Cloud) -> None:
    cloud.wait_healthy(LIMIT)
    api, checks = cloud.openstack(timeout=LIMIT), context(cloud.connection)
    nova, cinder = api.compute, api.block_storage
    image = api.image.create_image("kept", data=b"kept", disk_format="raw", container_format="bare")
    volume = cinder.wait_for_status(cinder.create_volume(size=1), "available", ["error"], 10, LIMIT)
    cloud.connection.wait(volumes.write(checks, volume.id, 0, "kept"))
    guest = {"image_id": api.image.find_image("tiny").id, "flavor_id": nova.find_flavor("tiny").id}
    server = nova.wait_for_server(nova.create_server(name="kept", networks="none", **guest), interval=10, wait=LIMIT)
    cloud.mark()
    expected = observe(cloud, has_booted=True)

    nova.delete_server(server)
    assert_a_snapshot_keeps_a_volume_s_content(cloud)
    cinder.delete_volume(volume)
    cinder.wait_for_delete(volume, 10, LIMIT)
    api.image.delete_image(image)
    done = cloud.reset()
    print(f"[lab] {done}")

    assert done.restored == ""
    assert api.image.download_image(image.id).content == b"kept"
    assert cloud.connection.wait(volumes.read(checks, volume.id, [0], 4)) == ["kept"]
    assert observe(cloud, has_booted=True) == expected
    nova.create_volume_attachment(server, volume.id)
    cinder.wait_for_status(cinder.get_volume(volume.id), "in-use", ["error"], 10, LIMIT)
    cinder.wait_for_status(
        cinder.create_snapshot(volume_id=volume.id, is_forced=True), "available", ["error"], 10, LIMIT
    )
