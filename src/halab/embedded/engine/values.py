"""Property values: on the wire (protobuf Struct), towards providers, in the state file, on the screen.

In the engine a value is a JSON-like tree whose leaves may also be UNKNOWN, Secret or Ref.
Source of the markers: the Pulumi SDK's wire format (sdk/proto, `pulumi.runtime.rpc`).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from google.protobuf import struct_pb2  # type: ignore[import-untyped]

from halab.embedded.engine.errors import UnsupportedError
from halab.embedded.engine.events import MASK
from halab.provider import UNKNOWN, Props, Secret

SIG = "4dabf18193072939515e22adb298388d"
SIG_SECRET = "1b47061264138c4ac30d75fd1eb44270"
SIG_REF = "5cf8f73096256a8f31e491e813e4eb8e"
SIG_OUTPUT = "d0e6a833031e9bbcd3f4e8bde6ca49a4"


@dataclass(frozen=True, slots=True)
class Ref:
    """A resource held inside a property; `id` is None for components, UNKNOWN before it is created."""

    urn: str
    id: str | None = None


def decode(message: struct_pb2.Struct) -> Props:
    """A request's Struct as properties, nulls in maps dropped. Raises UnsupportedError for an unknown marker."""
    return {key: value for key, item in message.fields.items() if (value := decode_value(item)) is not None}


def decode_value(message: struct_pb2.Value) -> Any:
    """One wire value; numbers without a fraction become ints."""
    kind = message.WhichOneof("kind")
    if kind == "string_value":
        text = message.string_value
        return UNKNOWN if text == UNKNOWN else text
    if kind == "number_value":
        number = message.number_value
        return int(number) if number.is_integer() else number
    if kind == "bool_value":
        return message.bool_value
    if kind == "list_value":
        return [decode_value(item) for item in message.list_value.values]
    if kind == "struct_value":
        return _from_marked(decode(message.struct_value), lambda text: text)
    return None


def encode(props: Mapping[str, Any]) -> struct_pb2.Struct:
    """Properties as a Struct, secrets and references marked."""
    message = struct_pb2.Struct()
    for key, value in props.items():
        _fill(message.fields[key], value)
    return message


def _fill(message: struct_pb2.Value, value: Any) -> None:
    if value is None:
        message.null_value = 0
    elif isinstance(value, bool):
        message.bool_value = value
    elif isinstance(value, int | float):
        message.number_value = value
    elif isinstance(value, str):
        message.string_value = str(value)
    elif isinstance(value, list | tuple):
        message.list_value.SetInParent()
        for item in value:
            _fill(message.list_value.values.add(), item)
    else:
        message.struct_value.SetInParent()
        for key, item in _marked(value).items():
            _fill(message.struct_value.fields[key], item)


def _from_marked(tree: dict[str, Any], open_secret: Callable[[str], str]) -> Any:
    mark = tree.get(SIG)
    if mark is None:
        return tree
    if mark == SIG_SECRET:
        inner = _inner_opener(open_secret)
        if "ciphertext" in tree:
            return Secret(from_state(json.loads(inner(tree["ciphertext"])), inner))
        if "plaintext" in tree:
            return Secret(from_state(json.loads(tree["plaintext"]), inner))
        return Secret(tree.get("value"))
    if mark == SIG_REF:
        return Ref(tree["urn"], tree.get("id"))
    if mark == SIG_OUTPUT:
        value = tree.get("value", UNKNOWN)
        return Secret(value) if tree.get("secret") else value
    raise UnsupportedError(f"the embedded engine does not support assets, archives or values of kind {mark}")


def _inner_opener(open_secret: Callable[[str], str]) -> Callable[[str], str]:
    """Inside an outer secret's text an inner one stands open; one sealed by itself is read as well."""

    def opener(text: str) -> str:
        return open_secret(text) if text.startswith("v1:") else text

    return opener


def _marked(value: Any) -> dict[str, Any]:
    """The dict that stands for anything that is a dict on the wire and in state."""
    if isinstance(value, Secret):
        return {SIG: SIG_SECRET, "value": value.value}
    if isinstance(value, Ref):
        return {SIG: SIG_REF, "urn": value.urn} | ({} if value.id is None else {"id": str(value.id)})
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"not a property value: {value!r}")


def to_state(value: Any, close_secret: Callable[[str], dict[str, str]]) -> Any:
    """A value as the checkpoint's JSON; `close_secret` turns a secret's JSON text into its stored fields."""
    if value is None or isinstance(value, bool | int | float):
        return value
    if isinstance(value, str):
        return str(value)
    if isinstance(value, list | tuple):
        return [to_state(item, close_secret) for item in value]
    if isinstance(value, Secret):
        # What is inside a secret is encrypted with it: the Pulumi CLI leaves an inner secret's text as it is.
        opened = to_state(value.value, lambda text: {"ciphertext": text})
        inner = json.dumps(opened, separators=(",", ":"), ensure_ascii=False)
        return {SIG: SIG_SECRET, **close_secret(inner)}
    stored = {key: to_state(item, close_secret) for key, item in _marked(value).items()}
    return stored | {"packageVersion": ""} if isinstance(value, Ref) else stored


def from_state(tree: Any, open_secret: Callable[[str], str]) -> Any:
    """The inverse of `to_state`; plaintext secrets (`--show-secrets` exports) are accepted."""
    if isinstance(tree, str):
        return UNKNOWN if tree == UNKNOWN else tree
    if isinstance(tree, float) and tree.is_integer():
        return int(tree)
    if isinstance(tree, list):
        return [from_state(item, open_secret) for item in tree]
    if isinstance(tree, dict):
        inner = {key: from_state(item, open_secret) for key, item in tree.items()}
        return _from_marked(inner, open_secret)
    return tree


def for_provider(value: Any, *, secrets: bool = False) -> Any:
    """What a provider sees: references as ids (URNs for components), secrets kept on request."""
    if isinstance(value, Secret):
        inner = for_provider(value.value, secrets=secrets)
        return Secret(inner) if secrets else inner
    if isinstance(value, Ref):
        return value.urn if value.id is None else (value.id or UNKNOWN)
    if isinstance(value, dict):
        return {key: for_provider(item, secrets=secrets) for key, item in value.items()}
    if isinstance(value, list):
        return [for_provider(item, secrets=secrets) for item in value]
    return value


def restore(returned: Any, inputs: Any) -> Any:
    """What a provider returned, with the secrets and references of the inputs of the same name.

    Follows the engine's rule for providers that do not speak secrets: an output named like a secret input is secret.
    """
    if isinstance(inputs, Secret):
        inner = returned.value if isinstance(returned, Secret) else returned
        return Secret(restore(inner, inputs.value))
    if isinstance(inputs, Ref):
        return inputs if returned in (inputs.urn, inputs.id) else returned
    if isinstance(returned, dict) and isinstance(inputs, dict):
        return {key: restore(item, inputs[key]) if key in inputs else item for key, item in returned.items()}
    if isinstance(returned, list) and isinstance(inputs, list):
        if len(returned) == len(inputs):
            return [restore(a, b) for a, b in zip(returned, inputs, strict=True)]
        return Secret(returned) if has_secret(inputs) else returned
    return returned


def make_secret(props: Props, names: tuple[str, ...]) -> Props:
    """`props` with the named top-level properties secret."""
    if not any(name in props for name in names):
        return props
    return {k: Secret(v) if k in names and not isinstance(v, Secret) else v for k, v in props.items()}


def has_secret(value: Any) -> bool:
    """Whether a secret is anywhere in the value."""
    if isinstance(value, Secret):
        return True
    if isinstance(value, dict):
        return any(has_secret(item) for item in value.values())
    return isinstance(value, list) and any(has_secret(item) for item in value)


def has_unknown(value: Any) -> bool:
    """Whether anything in the value is known only after an up; a reference without an id is."""
    if isinstance(value, str):
        return value == UNKNOWN
    if isinstance(value, Secret):
        return has_unknown(value.value)
    if isinstance(value, Ref):
        return value.id is not None and (value.id == UNKNOWN or not value.id)
    if isinstance(value, dict):
        return any(has_unknown(item) for item in value.values())
    return isinstance(value, list) and any(has_unknown(item) for item in value)


def for_display(value: Any, *, show_secrets: bool = False) -> Any:
    """Plain JSON for the user: secrets masked unless asked for, references as URNs."""
    if isinstance(value, Secret):
        return for_display(value.value, show_secrets=True) if show_secrets else MASK
    if isinstance(value, Ref):
        return value.id or value.urn
    if isinstance(value, dict):
        return {key: for_display(item, show_secrets=show_secrets) for key, item in value.items()}
    if isinstance(value, list):
        return [for_display(item, show_secrets=show_secrets) for item in value]
    return value
