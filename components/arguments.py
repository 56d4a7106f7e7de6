"""The arguments of `halab.pulumi.Cloud`: the keys of a stack file, as types (docs/reference/stack-file.md).

tests/pure/test_arguments.py compares these types with variant/keys.py.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, Required, TypedDict, cast

from halab.components.variant import CONFIG_KEY, StackError, Variant, document, stack_file
from halab.components.variant.problems import Problem

#: One of halab's services (docs/reference/services.md), or one that an extension brings.
ServiceName = str


class RoleArgs(TypedDict, total=False):
    """The nodes of one role. `memory` is in MiB, and `disk` in GiB."""

    count: int
    memory: int
    vcpus: int
    disk: int
    services: Sequence[ServiceName]
    cluster: str
    membership: Literal["full", "remote", "none"]
    packages: Sequence[str]
    files: str
    script: str


class RolesArgs(TypedDict, total=False):
    """None removes a role that the variant has."""

    controller: RoleArgs | None
    loadbalancer: RoleArgs | None
    database: RoleArgs | None
    messaging: RoleArgs | None
    endpoint: RoleArgs | None
    storage: RoleArgs | None
    gateway: RoleArgs | None
    compute: RoleArgs | None
    cache: RoleArgs | None
    identity: RoleArgs | None
    image: RoleArgs | None
    placement: RoleArgs | None
    volume: RoleArgs | None
    object: RoleArgs | None
    objectstore: RoleArgs | None
    network: RoleArgs | None
    dashboard: RoleArgs | None
    orchestration: RoleArgs | None
    telemetry: RoleArgs | None
    metrics: RoleArgs | None
    alarming: RoleArgs | None


class NetworksArgs(TypedDict, total=False):
    """`cloud` and `outer` are networks like "10.20.0.0/22". By default they follow from the cloud's name."""

    cloud: str
    outer: str
    open: Sequence[ServiceName]
    egress: bool
    host_link: bool


class ClusterArgs(TypedDict, total=False):
    manages: Sequence[ServiceName]
    fencing: Literal["xvm", "none"]


class EvacuationArgs(TypedDict, total=False):
    instances: Literal["all", "marked"]
    computes: int
    window: int


class VipsArgs(TypedDict, total=False):
    manager: Literal["pacemaker", "keepalived"]
    layout: Literal["per-service", "shared"]
    spread: bool


class TimersArgs(TypedDict, total=False):
    """`token` is in milliseconds, and the others are in seconds."""

    profile: Literal["auto", "fast", "upstream", "patient"]
    token: int
    stonith: int
    recheck: int
    remote_monitor: int
    haproxy_check: int
    galera_suspect: int
    vip_monitor: int


class BmcArgs(TypedDict, total=False):
    address: str
    user: str
    password_file: str
    port: int


class HostArgs(TypedDict, total=False):
    """This machine has no `uri`. `memory` is in MiB."""

    uri: str
    address: str
    memory: int
    bmc: BmcArgs


class HypervisorArgs(TypedDict, total=False):
    uri: str
    domain_type: Literal["auto", "kvm", "lxc", "qemu"]
    disk_cache: Literal["unsafe", "writeback", "none", "directsync"]
    hosts: Mapping[str, HostArgs]
    mtu: int
    quorums_apart: bool


class ImageArgs(TypedDict, total=False):
    """`source` is a path or a URL. `memory` is in MiB."""

    source: Required[str]
    checksum: Required[str]
    memory: int


class CloudArgs(TypedDict, total=False):
    """Changes to the variant's stack file. Mappings are merged key by key, and a list replaces the file's list.

    `name` is the cloud's name on this host, as in `halab status --stack NAME`. The default is STACK-RESOURCE.
    """

    variant: Required[Literal["collapsed", "segregated", "keepalived", "cloned", "endpoint"]]
    name: str
    suite: Literal["trixie"]
    release: Literal["2025.1", "2026.1", "2026.2"]
    release_lock: str
    cache: Literal["shared", "local"]
    trial: bool
    settings: Mapping[str, Mapping[str, Any]]
    code: Sequence[str]
    extensions: Sequence[str]
    images: Mapping[str, ImageArgs]
    differs: Sequence[str]
    roles: RolesArgs
    networks: NetworksArgs
    cluster: ClusterArgs
    evacuation: EvacuationArgs
    vips: VipsArgs
    timers: TimersArgs
    hypervisor: HypervisorArgs


def describe(args: CloudArgs, project: Path, source: str) -> dict[str, Any]:
    """The mapping that a stack file would have under `halab:stack`. `project` has the variants' stack files.

    Raises StackError for values that no stack file can hold. `variant.parse` checks the rest.
    """
    if not isinstance(args, Mapping):
        raise StackError(source, [f"args: {args!r}: a dictionary like {{'variant': 'collapsed'}} is needed"])
    changes = _plain({key: value for key, value in args.items() if key != "name"}, (), source)
    if "cloud" in changes:
        raise StackError(source, [Problem(("cloud",), repr(changes["cloud"]), "only a fork sets it; use name")])
    variant = changes.get("variant")
    base = stack_file(project, variant if variant in tuple(Variant) else Variant.COLLAPSED)
    return merge(document.tree(base.read_bytes())["config"][CONFIG_KEY], {"variant": None, **changes})


def describes_cloud(configured: object) -> bool:
    """False if `halab:stack` is unset, or has only changes to the default cloud, as from `pulumi config set`."""
    if not isinstance(configured, Mapping):
        return configured is not None
    roles = configured.get("roles")
    specs = roles.values() if isinstance(roles, Mapping) else ()
    return "variant" in configured or any(isinstance(spec, Mapping) and "services" in spec for spec in specs)


def with_default_cloud(changes: Any, project: Path, source: str) -> dict[str, Any]:
    """The description of a stack whose configuration describes no cloud. Raises StackError as `describe` does."""
    return describe(cast(CloudArgs, {"variant": "collapsed", **(changes or {})}), project, source)


def merge(base: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    merged = {**base, **changes}
    for key, change in changes.items():
        # Below `settings`, None is a value, and no variant has settings to merge with.
        if isinstance(change, Mapping) and key != "settings":
            merged[key] = merge(base[key] if isinstance(base.get(key), Mapping) else {}, change)
    return {key: value for key, value in merged.items() if value is not None}


def _plain(value: object, path: tuple[str, ...], source: str) -> Any:
    """The value with only YAML's types, so without tuples and enums."""
    if isinstance(value, Mapping):
        return {str(key): _plain(item, (*path, str(key)), source) for key, item in value.items()}
    if isinstance(value, str):
        return str(value)
    if isinstance(value, Sequence):
        return [_plain(item, path, source) for item in value]
    if value is None or isinstance(value, int | float):
        return value
    rule = "a plain value is needed, because the cloud is planned before any resource exists"
    raise StackError(source, [Problem(path, f"a value of type {type(value).__name__}", rule)])
