"""Which entries of keystone's catalog an up writes, resets and removes, and which it leaves to their user."""

from __future__ import annotations

import json
import uuid
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.topology import derive
from halab.components.services import keystone, openstack
from halab.components.services.keystone.files.keystone_catalog import MARK, changes, losses
from halab.components.variant import load
from tests.pure.support.scale import example

SMALL = json.loads(keystone.catalog(derive(load(Path(__file__).parents[2], "collapsed"))))
FULL = json.loads(keystone.catalog(example("full")).replace(example("full").domain, SMALL["domain"]))
Row = dict[str, Any]


@dataclass
class Catalog:
    """Keystone's two tables, with their foreign key."""

    services: dict[str, Row] = field(default_factory=dict)
    endpoints: dict[str, Row] = field(default_factory=dict)

    def service(self, name: str, kind: str) -> Row:
        row = {"id": uuid.uuid4().hex, "name": name, "type": kind, "enabled": True}
        return self.services.setdefault(str(row["id"]), row)

    def endpoint(self, service: Row, url: str, interface: str = "public", region: str = "RegionOne") -> Row:
        row = {"id": uuid.uuid4().hex, "service_id": service["id"], "interface": interface, "region_id": region}
        return self.endpoints.setdefault(row["id"], {**row, "url": url, "enabled": True})

    def of(self, kind: str, interface: str = "") -> Row:
        """The first service of a type, or its first endpoint of an interface."""
        service = next(row for row in self.services.values() if row["type"] == kind)
        own = (row for row in self.endpoints.values() if row["service_id"] == service["id"])
        return next(row for row in own if row["interface"] == interface) if interface else service

    def up(self, wanted: Row) -> list[str]:
        found = changes(wanted, [*self.services.values()], [*self.endpoints.values()])
        for change in found:
            table = self.services if change.table == "service" else self.endpoints
            if change.new is not None:
                table[change.new["id"]] = dict(change.new)
            elif change.old is not None:
                del table[change.old["id"]]
            assert {row["service_id"] for row in self.endpoints.values()} <= self.services.keys()
        assert changes(wanted, [*self.services.values()], [*self.endpoints.values()]) == []
        return losses(found)

    @property
    def urls(self) -> list[str]:
        return sorted(row["url"] for row in self.endpoints.values() if row["enabled"])


def urls(wanted: Row, *more: str) -> list[str]:
    return sorted([*(url for each in wanted["endpoints"].values() for url in each.values()), *more])


@pytest.fixture
def catalog() -> Catalog:
    """As the image has it."""
    made = Catalog()
    for api in openstack.apis():
        for kind in api.paths:
            service = made.service(api.user, kind)
            for interface in ("public", "internal", "admin"):
                made.endpoint(service, "http://localhost", interface)
    return made


def test_nothing_is_left_of_the_image_s_services_that_the_stack_lacks(catalog: Catalog) -> None:
    catalog.up(SMALL)
    assert sorted(row["type"] for row in catalog.services.values()) == ["identity", "image", "placement"]
    assert (catalog.urls, len(catalog.endpoints)) == (urls(SMALL), 9)


def test_services_come_and_go_with_the_stack_file(catalog: Catalog) -> None:
    catalog.up(SMALL)
    catalog.up(FULL)
    assert catalog.urls == urls(FULL)
    assert {"remove the object-store service", "remove the public compute endpoint"} <= set(catalog.up(SMALL))
    assert (catalog.urls, len(catalog.services)) == (urls(SMALL), 3)


def test_an_older_release_s_catalog_keeps_its_ids_and_loses_its_leftovers(catalog: Catalog) -> None:
    for kind, each in SMALL["endpoints"].items():
        for interface, url in each.items():
            catalog.of(kind, interface)["url"] = url
    for interface, url in FULL["endpoints"]["key-manager"].items():
        catalog.of("key-manager", interface).update(url=url, enabled=False)
    own = catalog.endpoint(catalog.service("nova", "compute"), "https://nova.example.org")
    image = catalog.of("image")["id"], catalog.of("image", "public")["id"]
    assert not [line for line in catalog.up(SMALL) if line.startswith("reset")]
    assert (catalog.of("image")["id"], catalog.of("image", "public")["id"]) == image
    assert (catalog.urls, len(catalog.endpoints)) == (urls(SMALL, own["url"]), 10)


@pytest.mark.parametrize(("name", "kind"), [("mine", "dns"), ("nova", "compute"), ("glance", "image")])
def test_a_user_s_service_stays_even_with_a_name_type_and_url_like_halab_s(
    catalog: Catalog, name: str, kind: str
) -> None:
    catalog.up(SMALL)
    service = catalog.service(name, kind)
    endpoint = catalog.endpoint(service, "http://localhost")
    before = dict(service), dict(endpoint)
    for wanted in (SMALL, FULL, SMALL):
        catalog.up(wanted)
        assert (catalog.services[service["id"]], catalog.endpoints[endpoint["id"]]) == before


def test_a_user_s_copy_of_halab_s_service_stays(catalog: Catalog) -> None:
    catalog.up(FULL)
    copy = catalog.service("nova", "compute")
    copy[MARK] = catalog.of("compute")[MARK]
    catalog.up(SMALL)
    assert catalog.of("compute") == copy


@pytest.mark.parametrize("adopted", [True, False])
def test_a_user_s_endpoint_keeps_halab_s_service_when_that_leaves_the_stack(catalog: Catalog, adopted: bool) -> None:
    if adopted:
        catalog.up(FULL)
    own = catalog.endpoint(catalog.of("compute"), "https://two.example.org", region="RegionTwo")
    catalog.up(SMALL)
    assert catalog.urls == urls(SMALL, own["url"])
    catalog.up(FULL)
    assert catalog.urls == urls(FULL, own["url"])
    assert [row["id"] for row in catalog.services.values() if row["type"] == "compute"] == [own["service_id"]]


def test_edits_of_halab_s_entries_are_reset_and_named_and_a_deleted_entry_returns(catalog: Catalog) -> None:
    catalog.up(SMALL)
    catalog.of("image", "public")["url"] = "https://elsewhere"
    catalog.of("placement").update(enabled=False, description="mine")
    del catalog.endpoints[catalog.of("image", "admin")["id"]]
    assert sorted(catalog.up(SMALL)) == [
        "reset the placement service: enabled from False to True",
        f"reset the public image endpoint: url from https://elsewhere to {SMALL['endpoints']['image']['public']}",
    ]
    assert (catalog.urls, catalog.of("placement")["description"]) == (urls(SMALL), "mine")
