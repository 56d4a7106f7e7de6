"""All about a service stands in its folder, and the folders' service.yaml files are valid."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any

import pytest
import yaml
from pydantic import TypeAdapter, ValidationError

from halab.components.variant.service import BUILT_IN, MANIFEST, Api, Facts, Service
from halab.image import NAMES
from halab.project import ROOT
from halab.selftest.checkout import tracked

OPTIONAL = ("barbican", "heat", "horizon", "swift", "gnocchi", "ceilometer", "aodh", "octavia", "trove")
#: The most files outside a service's folders that may name it.
LIMIT = 2
#: The stacks, the locks, the tests and the manual.
ANYWHERE = re.compile(r"(stacks|tests|docs)/.*|README\.md|.*\.lock")

_ON_NODES = "its bytes reach nodes through steps, so an edit would show as a change on every running cloud"
#: By service, the files and folders that may name it beyond the limit, each with the reason.
EXEMPT: Mapping[str, Mapping[str, str]] = {
    "horizon": {
        "components/own/node/merge.py": _ON_NODES,
        "components/own/node/options.py": _ON_NODES,
        "components/own/node/wheels.py": _ON_NODES,
    },
    "swift": {
        "components/own/node/ini.py": _ON_NODES,
        "components/own/node/list_options.py": _ON_NODES,
        "components/own/node/merge.py": _ON_NODES,
        "components/own/node/options.py": _ON_NODES,
        "components/services/ceilometer/": "it measures the stored objects",
        "components/services/horizon/": "it shows the stored objects",
    },
    "gnocchi": {
        "components/services/aodh/": "its alarms evaluate gnocchi's measures",
        "components/services/ceilometer/": "it stores its measures in gnocchi",
        "components/services/ceilometer_compute/": "its check finds an instance's measures in gnocchi",
    },
    "ceilometer": {
        "components/own/node/oslo.py": _ON_NODES,
        "components/services/nova_compute/nova-compute.sh": _ON_NODES,
        "components/services/aodh/": "it gets its events from ceilometer",
        "components/services/gnocchi/": "its image has ceilometer's resource types",
        "components/services/swift_proxy/": "it lets ceilometer's user read every account",
    },
    "aodh": {
        "components/own/node/oslo.py": _ON_NODES,
        "components/services/ceilometer/": "it sends events to aodh, and its check fires an alarm",
    },
    "octavia": {"components/own/node/oslo.py": _ON_NODES},
}


@cache
def checkout() -> Mapping[str, str]:
    """The text of every tracked file, by its path."""
    files = (name for name in tracked(ROOT) if (ROOT / name).is_file())
    return {name: (ROOT / name).read_text(errors="replace") for name in files}


def naming(service: str, files: Mapping[str, str]) -> list[str]:
    """The files outside the service's folders that name it or its client, in their path or in their text."""
    word = re.compile(rf"(?<![a-z]){service}(client)?(?![a-z])", re.IGNORECASE)
    own = re.compile(rf"components/services/{service}(_\w+)?/.*")
    outside = (name for name in files if not own.fullmatch(name) and not ANYWHERE.fullmatch(name))
    return [name for name in outside if word.search(f"{name}\n{files[name]}")]


def counted(service: str, files: Mapping[str, str]) -> list[str]:
    return [name for name in naming(service, files) if not name.startswith(tuple(EXEMPT.get(service, ())))]


@pytest.mark.parametrize("service", OPTIONAL)
def test_at_most_two_files_outside_its_folders_name_an_optional_service(service: str) -> None:
    assert len(counted(service, checkout())) <= LIMIT, counted(service, checkout())


@pytest.mark.parametrize("service", EXEMPT)
def test_every_exemption_is_still_needed(service: str) -> None:
    names = naming(service, checkout())
    assert [place for place in EXEMPT[service] if not any(name.startswith(place) for name in names)] == []


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("src/halab/status/new.py", "if service is Service.BARBICAN:"),
        ("src/halab/status/new.py", "# Barbican's worker"),
        ("components/services/nova/new.sh", "echo $BARBICAN_KEK"),
        ("images/barbican.list", ""),
    ],
)
def test_a_third_file_that_names_barbican_breaks_the_rule(name: str, text: str) -> None:
    assert len(counted("barbican", {**checkout(), name: text})) > LIMIT


def manifests() -> list[dict[str, Any]]:
    return [yaml.safe_load(file.read_text()) for file in sorted(BUILT_IN.glob(f"*/{MANIFEST}"))]


def faults(described: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """The mistakes in the service.yaml files of halab's own services."""
    if sorted(manifest["position"] for manifest in described) != list(range(len(described))):
        yield "the positions are not unique and contiguous"
    names = {manifest["name"] for manifest in described}
    for manifest in described:
        name = manifest["name"]
        unknown = manifest.keys() - {"api", *Facts.__slots__}
        unknown |= manifest.get("api", {}).keys() - set(Api.__slots__)
        yield from (f"{name}: unknown key {key}" for key in unknown)
        try:
            facts = TypeAdapter(Facts).validate_python(manifest)
        except ValidationError as error:
            yield from (f"{name}: bad value of {problem['loc'][0]}" for problem in error.errors())
            continue
        others = {*facts.needs, *facts.keeps, facts.beside, facts.replaces} - {""}
        yield from (f"{name}: no service {other}" for other in others - names)
        if facts.image not in NAMES:
            yield f"{name}: no image {facts.image}"


def test_every_built_in_service_yaml_is_valid() -> None:
    assert list(faults(manifests())) == []


@pytest.mark.parametrize(
    ("edit", "fault"),
    [
        ({"position": 0}, "the positions are not unique and contiguous"),
        ({"position": 99}, "the positions are not unique and contiguous"),
        ({"memroy": 1}, "aodh: unknown key memroy"),
        ({"api": {"prot": 1}}, "aodh: unknown key prot"),
        ({"image_lane": 3}, "aodh: bad value of image_lane"),
        ({"needs": {"panko": "it has the events"}}, "aodh: no service panko"),
        ({"image": "tiny"}, "aodh: no image tiny"),
    ],
)
def test_a_mistake_in_a_service_yaml_is_found(edit: dict[str, Any], fault: str) -> None:
    edited = [manifest | edit if manifest["name"] == "aodh" else manifest for manifest in manifests()]
    assert list(faults(edited)) == [fault]


@pytest.mark.parametrize("service", list(Service))
def test_a_service_has_the_folder_of_its_name_and_a_lane_for_its_share_of_the_image(service: Service) -> None:
    assert yaml.safe_load((service.folder / MANIFEST).read_text())["name"] == service
    assert (service.folder / "image/build.sh").is_file() == bool(service.facts.image_lane)
