"""Gnocchi's measures in Redis. A baseline's copies are keys there too, and so reach every replica.

Options: `config`, gnocchi's file, which says how to reach the master.
"""

# Gnocchi is on the nodes only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import configparser
import hashlib
from types import SimpleNamespace
from typing import Any

from gnocchi.common import redis

Options = dict[str, Any]
#: A digest of each key's value.
State = dict[str, str]
#: The patterns of the keys with stored measures, and of those with measures that wait to be stored.
_STORED, _INCOMING = "timeseries*", "incoming*"


def keep(id: str, options: Options) -> State:
    master = _master(options)
    state = {}
    for key in _keys(master, _STORED):
        master.copy(key, _copy_of(id, key))
        state[key] = _digest(master, _copy_of(id, key))
    return state


def look(id: str, options: Options, kept: State) -> State:
    master = _master(options)
    return {key: _digest(master, key) for key in _keys(master, _STORED)} | dict.fromkeys(_keys(master, _INCOMING), "")


def put_back(id: str, options: Options, kept: State) -> None:
    master = _master(options)
    for key in (*_keys(master, _INCOMING), *_keys(master, _STORED)):
        if key not in kept:
            master.delete(key)
    for key in kept:
        master.copy(_copy_of(id, key), key, replace=True)


def damage(id: str, options: Options, kept: State) -> str:
    master = _master(options)
    return next((f"the copy of {key} is gone" for key in kept if not master.exists(_copy_of(id, key))), "")


def forget(id: str, options: Options) -> None:
    master = _master(options)
    for key in _keys(master, _copy_of(id, "*")):
        master.delete(key)


def _master(options: Options) -> Any:
    config = configparser.RawConfigParser(strict=False)
    config.read(options["config"])
    return redis.get_client(SimpleNamespace(redis_url=config["storage"]["redis_url"]))[0]


def _copy_of(id: str, key: str) -> str:
    return f"halab-baseline:{id}:{key}"


def _keys(master: Any, pattern: str) -> list[str]:
    return sorted({key.decode() for key in master.scan_iter(pattern, count=1000)})


def _digest(master: Any, key: str) -> str:
    return hashlib.sha256(repr(sorted(master.hgetall(key).items())).encode()).hexdigest()
