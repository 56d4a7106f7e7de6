"""Cinder's API and its NFS driver agree on whether volumes have snapshots. The driver ends if its options disagree."""

from __future__ import annotations

import configparser
from dataclasses import replace

import pytest

from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.services import cinder_volume
from halab.components.variant import load
from halab.components.variant.own import Settings
from halab.project import ROOT


@pytest.mark.parametrize(
    ("settings", "has_snapshots"),
    [
        ({}, True),
        ({"cinder-volume": {"nfs": {"nas_secure_file_operations": False}}}, True),
        ({"cinder-volume": {"nfs": {"nas_secure_file_operations": True}}}, False),
        ({"cinder": {"nfs": {"nas_secure_file_operations": "auto"}}}, False),
        ({"cinder": {"nfs": {"nfs_snapshot_support": False}}}, False),
    ],
)
def test_snapshots_are_allowed_unless_the_user_s_settings_rule_them_out(settings: object, has_snapshots: bool) -> None:
    topology = derive(replace(load(ROOT, "compact"), settings=Settings().read(settings)))
    config = configparser.ConfigParser(interpolation=None)
    config.read_string(cinder_volume.config(topology, topology.node("controller-1")))
    files = plan(topology).by_name["cinder.configure@controller-1"].files
    (policy,) = (file.content for file in files if file.path.endswith("policy.yaml"))
    assert config.getboolean("nfs", "nfs_snapshot_support") is has_snapshots
    assert config.getboolean("nfs", "nas_secure_file_operations") is not has_snapshots
    assert ("create_snapshot" not in policy) is has_snapshots
