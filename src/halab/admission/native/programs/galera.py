"""Galera's own options, which MariaDB passes on from its last wsrep_provider_options. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from halab.admission.native import catalog, failover, screening, values
from halab.admission.native.catalog import Known
from halab.admission.native.lab import Lab
from halab.admission.native.option import DOUBTS, TIMERS, Key, Option, Reading, Value, Why, keys_of
from halab.admission.native.screening import Rules
from halab.admission.native.source import TEMPLATE
from halab.components.own.node.ini import PROVIDER, SERVER_GROUPS, provider_options

_SERVICE = "galera"
_SUSPECT, _INACTIVE = "evs.suspect_timeout", "evs.inactive_timeout"
_TIMER = values.of_timer("galera_suspect")
_RULES: Rules = (
    (r"pc\.(bootstrap|weight)|base_\w+|gmcast\.(group|segment|mcast_\w+)|\w+\.(version|proto_max|evict)", Why.LAYOUT),
    (r"socket\..*|gcs\.(stateless|vote_policy|check_appl_proto|max_packet_size)|repl\.commit_order", Why.LAYOUT),
    (r"gcache\.\w*size", Why.SIZE),
    (r"debug|\w+\.(\w*log_\w+|fc_debug|stats_report_period)", Why.LOGGING),
)
_DURATION = re.compile(
    r"P(?:([0-9]{1,4})D)?(?:T(?:([0-9]{1,4})H)?(?:([0-9]{1,6})M)?(?:([0-9]{1,8}(?:\.[0-9]{1,9})?)S)?)?"
)
#: Galera refuses a shorter period.
_SHORTEST = 0.1
_LIMITS = {"gcs.fc_factor": (0, 1), "gcs.max_throttle": (0, 0.99), "gcs.recv_q_soft_limit": (0, 0.99)}
#: Galera's defaults for the options that limit each other.
_RELATED = {
    _SUSPECT: 5.0,
    _INACTIVE: 15.0,
    "evs.inactive_check_period": 0.5,
    "evs.keepalive_period": 1.0,
    "evs.join_retrans_period": 1.0,
    "evs.install_timeout": 0.0,
    "evs.view_forget_timeout": 86_400.0,
    "evs.send_window": 4.0,
    "evs.user_send_window": 2.0,
}


def read(lines: Sequence[Option], lab: Lab) -> Reading:
    """`lines`: every wsrep_provider_options, of which all but the last are left out already."""
    options = [_judged(option) for line in lines for option in _split(line)]
    if not _is_consistent(_related(options)):
        options = [option.left_out(Why.TOGETHER) if option.name in _RELATED else option for option in options]
    keys = keys_of(options)
    suspect = _related(options)[_SUSPECT]
    if suspect in _TIMER and suspect != lab.topology.timing.galera_suspect:
        # halab derives its own waits from that timer, and also the inactive timeout.
        default = Key(_SERVICE, PROVIDER, _INACTIVE, f"PT{_RELATED[_INACTIVE]:g}S")
        keys = [default, Key(TIMERS, "", "galera_suspect", int(suspect)), *keys]
    keys = [key for key in keys if key.name != _SUSPECT or suspect not in _TIMER]
    taken = {key.name: key.value for key in keys if key.section == PROVIDER}
    return Reading([_with_supply(option, taken) for option in options], keys)


def key_of(provider: Mapping[str, Value]) -> Key:
    joined = ";".join(f"{name}={value}" for name, value in provider.items())
    return Key(_SERVICE, SERVER_GROUPS[0], PROVIDER, joined)


def _split(line: Option) -> Iterator[Option]:
    for name, value in provider_options([str(line.value or "")]).items():
        if re.fullmatch(r"[a-z_]+(\.\w+)?", name):
            option = Option.at(line.line, _SERVICE, PROVIDER, name, value)
            yield replace(option, why=line.why or option.why)
        elif TEMPLATE in name and not line.why:
            yield replace(line, value=None, why=Why.TEMPLATE)
        else:
            yield Option.broken(line.line, _SERVICE)


def _judged(option: Option) -> Option:
    if why := option.why or screening.reason(option.name, _RULES):
        return option.left_out(why)
    known = catalog.known(_SERVICE).get(option.name)
    if known is None:
        return screening.unknown(option)
    option = values.as_kind(option, kind_of(option.name, known))
    return option if failover.governs(option.key) else option.left_out(Why.FEATURE)


def kind_of(name: str, known: Known) -> values.Kind:
    def switch(text: str) -> Value:
        state = values.switch(text)
        return None if state is None else str(state).lower()

    def duration(text: str) -> Value:
        return text if _seconds(text) >= _SHORTEST else None

    if name == "evs.auto_evict":  # The lab's MariaDB takes this count for a switch, and aborts at any other value.
        return values.whole(0, 1)
    if name in _LIMITS:
        return values.number(*_LIMITS[name])
    least = 1 if name.endswith("_window") else 0
    return {"switch": switch, "duration": duration}.get(known.kind, values.whole(least))


def _seconds(text: str) -> float:
    """0 for a text that is no duration."""
    match = _DURATION.fullmatch(text)
    units = zip(match.groups(), (86_400, 3600, 60, 1), strict=True) if match else ()
    return sum(float(amount or 0) * seconds for amount, seconds in units)


def _related(options: Sequence[Option]) -> dict[str, float]:
    given = {key.name: key.value for key in keys_of(options) if key.name in _RELATED}
    return _RELATED | {name: value if isinstance(value, int) else _seconds(str(value)) for name, value in given.items()}


def _is_consistent(given: Mapping[str, float]) -> bool:
    """Otherwise the provider does not load."""
    suspect, inactive = given[_SUSPECT], given[_INACTIVE]
    install = given["evs.install_timeout"] or inactive / 2
    return (
        3 * max(given["evs.keepalive_period"], given["evs.join_retrans_period"]) <= suspect
        and 2 * given["evs.inactive_check_period"] <= suspect
        and 2 * given["evs.keepalive_period"] <= install <= inactive
        and given["evs.user_send_window"] <= given["evs.send_window"]
        and given["evs.view_forget_timeout"] >= 1
    )


def _with_supply(option: Option, taken: Mapping[str, Value]) -> Option:
    """A key that the user sets replaces the whole text."""
    name = "NAME" if option.name == PROVIDER else option.name
    return replace(option, supply=key_of({**taken, name: "VALUE"})) if option.why in DOUBTS else option
