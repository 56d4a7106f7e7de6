"""The JSON Schema of a stack file, for editors.

It accepts every file that halab accepts. Only halab checks the rules between keys, a network's host bits, and how YAML
spells a value.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any

from halab.components.variant import guests, hosts, own
from halab.components.variant.extension import manifest
from halab.components.variant.keys import SECTIONS, TOP, Key, role_keys
from halab.components.variant.loading import PULUMI_KEYS
from halab.components.variant.model import Role, Service
from halab.components.variant.reading import CONFIG_KEY
from halab.components.variant.service import PYTHON_SETTINGS
from halab.components.variant.values import Choice, Choices, Cidr, Flag, Rule, Text, Texts, Version, Whole

Schema = dict[str, Any]
#: The schema's file among the stack files, and the comment by which an editor finds it.
FILE = "halab.schema.json"
MODELINE = f"# yaml-language-server: $schema=./{FILE}\n"
_OCTET = rf"\.{hosts.OCTET}"
_PRIVATE = rf"(10{_OCTET}|172\.(1[6-9]|2[0-9]|3[01])|192\.168)({_OCTET}){{2}}"
_SCALAR: Schema = {"type": ["string", "number", "boolean"], "pattern": r"^[^\x00-\x1f\x7f]*$"}
#: The name of a service that an extension brings.
_BROUGHT: Schema = {"type": "string", "pattern": f"^{manifest.NAME}$"}
_NULL: Schema = {"type": "null"}
_NESTED: Schema = {"$ref": "#/definitions/nested"}


def text() -> str:
    return json.dumps(schema(), indent=1) + "\n"


def schema() -> Schema:
    roles = _mapping({str(role): _mapping(_keys(role_keys(role))) for role in Role})
    sections = {name: _mapping(_keys(keys)) for name, keys in SECTIONS.items()}
    stack = _mapping({**_keys(TOP), "roles": roles, **sections}, [key.name for key in TOP if key.required])
    stack |= {"if": {"required": ["extensions"]}, "else": _only_built_in_services()}
    config = _mapping({CONFIG_KEY: stack}, [CONFIG_KEY]) | {"additionalProperties": True}
    nested = {"type": ["array", "object"], "items": _NESTED, "additionalProperties": _NESTED}
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "halab stack file",
        **_mapping({**{key: {} for key in PULUMI_KEYS}, "config": config}, ["config"]),
        "definitions": {"nested": {"anyOf": [_SCALAR, _NULL, nested | {"properties": {"secure": False}}]}},
    }


def _only_built_in_services() -> Schema:
    """What holds for a stack without extensions: every service that it names is one of halab's."""

    def lists(keys: Iterable[Key]) -> Schema:
        choices = {key.name: key.rule for key in keys if isinstance(key.rule, Choices)}
        return {"properties": {name: {"items": {"enum": list(rule.words)}} for name, rule in choices.items()}}

    sections = {name: lists(SECTIONS[name]) for name in ("networks", "cluster")}
    roles = {"additionalProperties": lists(role_keys(Role.CONTROLLER))}
    settings = {"propertyNames": {"enum": [*own.SECTIONED, *own.FLAT]}}
    return {"properties": {"roles": roles, **sections, "settings": settings}}


def _mapping(properties: Mapping[str, Schema], required: list[str] | None = None) -> Schema:
    """The schema of a mapping. Unless it has required keys it may be null, as which YAML reads an empty one."""
    kind: Schema = {"type": "object", "required": required} if required else {"type": ["object", "null"]}
    return {**kind, "properties": properties, "additionalProperties": False}


def _keys(keys: Iterable[Key]) -> dict[str, Schema]:
    found = {}
    for key in keys:
        meaning = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", key.meaning)
        form = "" if isinstance(key.rule, Choice | Choices | Flag | Version) else f" ({str(key.rule).rstrip(',')})"
        default = {"default": key.default} if isinstance(key.default, str | int) else {}
        found[key.name] = {"description": meaning + form, **_rule(key.rule), **default}
    return found


def _rule(rule: Rule | hosts.Fields) -> Schema:
    match rule:
        case Whole():
            return {"type": "integer", "minimum": rule.low, "maximum": rule.high}
        case Flag():
            return {"type": "boolean"}
        case Choice():
            return {"enum": list(rule.words)}
        case Version():
            return {"enum": [*rule.words, *map(float, rule.words)]}
        case Choices() if rule.kind is Service:
            return {"type": "array", "items": {"anyOf": [{"enum": list(rule.words)}, _BROUGHT]}, "uniqueItems": True}
        case Choices():
            return {"type": "array", "items": {"enum": list(rule.words)}, "uniqueItems": True}
        case Text():
            return _matching(rule.pattern.pattern)
        case Texts():
            return {"type": "array", "items": _rule(rule.each), "uniqueItems": True}
        case Cidr():
            return _matching(f"auto|{_PRIVATE}/({'|'.join(map(str, range(rule.shortest, rule.longest + 1)))})")
        case hosts.Hosts():
            return _named(hosts.NAME.pattern.pattern, _rule(hosts.HOST)) | {"type": ["object", "null"]}
        case guests.Guests():
            return _named(guests.NAME.pattern.pattern, _rule(guests.GUEST)) | {"type": ["object", "null"]}
        case hosts.Fields():
            fields = {**rule.required, **rule.optional}
            return _mapping({name: _rule(field) for name, field in fields.items()}, list(rule.required))
        case own.Settings():
            sectioned = {name: _named(own.SECTION_NAMES[name][0], _options(name)) for name in own.SECTIONED}
            known = _mapping(sectioned | {name: _options(name) for name in own.FLAT})
            return known | {"additionalProperties": sectioned[own.OPENSTACK]}
    raise TypeError(f"{type(rule).__name__} has no schema")


def _matching(pattern: str) -> Schema:
    return {"type": "string", "pattern": f"^(?:{pattern})$"}


def _named(pattern: str, value: Schema) -> Schema:
    return {"type": "object", "propertyNames": _matching(pattern), "additionalProperties": value}


def _options(service: str) -> Schema:
    scalar = _SCALAR | {"pattern": f"^{own.MEMCACHED_TEXT[0]}$"} if service == "memcached" else _SCALAR
    items: Schema = {"maxItems": 0} if service in own.WITHOUT_LISTS else {"items": scalar}
    value = _NESTED if service in PYTHON_SETTINGS else {"anyOf": [scalar, _NULL, {"type": "array", **items}]}
    reserved = {"properties": dict.fromkeys(own.RESERVED, False)} if service == "pacemaker" else {}
    return _named(own.OPTION_NAMES[service][0], value) | reserved
