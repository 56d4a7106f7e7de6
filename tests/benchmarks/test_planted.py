"""`fault explore` finds misconfigurations of which it knows nothing. docs/reference/measured.md has their sources.

A case counts if its cloud comes up, its written test fails three of five replays, and the unchanged stack passes five.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.lab.cli import Cli
from tests.lab.cloud import described
from tests.lab.support.own_changes import change
from tests.lab.support.planted import FLUSH, HOUR, first_finding, replayed, stack_with

pytestmark = pytest.mark.timeout(2 * HOUR)
PROVIDER = "galera.mariadbd.wsrep_provider_options"
PLANTED = {
    "unflushed-log": (FLUSH, 0),
    "ignored-quorum": (PROVIDER, "pc.ignore_quorum=true"),
    "wan-timeouts": (PROVIDER, "evs.suspect_timeout=PT30S;evs.inactive_timeout=PT1M;evs.install_timeout=PT1M"),
    "lasting-sessions": ("haproxy.listen galera.default-server", False),
    "ignored-partition": ("rabbitmq.cluster_partition_handling", "ignore"),
    "long-cache": ("keystone.cache.expiration_time", 600),
}
HARMLESS = """
galera:
  mariadbd: {max_connections: 800, max_allowed_packet: 32M, wait_timeout: 7200, thread_cache_size: 16,
    table_open_cache: 1000, wsrep_retry_autocommit: 3}
rabbitmq: {channel_max: 1024, collect_statistics_interval: 10000, consumer_timeout: 3600000}
haproxy:
  defaults: {timeout http-keep-alive: 10s}
  listen glance: {timeout server: 1h}
memcached: {conn-limit: 2048}
keystone:
  DEFAULT: {list_limit: 1000}
  token: {expiration: 7200}
  database: {max_overflow: 20, pool_timeout: 40}
glance:
  DEFAULT: {image_member_quota: 256, api_limit_max: 2000}
placement:
  placement: {randomize_allocation_candidates: true}
pacemaker: {pe-input-series-max: 1000}
"""
#: Of the five passes on the unchanged stack, the search's own control has two.
REPLAYS, FURTHER_PASSES = 5, 3


@pytest.mark.parametrize(
    "case",
    [
        pytest.param("unflushed-log", marks=pytest.mark.long("planted-galera")),
        pytest.param("ignored-quorum", marks=pytest.mark.long("planted-galera")),
        pytest.param("wan-timeouts", marks=pytest.mark.long("planted-writer")),
        pytest.param("lasting-sessions", marks=pytest.mark.long("planted-writer")),
        pytest.param("ignored-partition", marks=pytest.mark.long("planted-others")),
        pytest.param("long-cache", marks=pytest.mark.long("planted-others")),
    ],
)
def test_a_planted_case_is_found_and_its_written_test_fails_only_with_it(case: str) -> None:
    key, value = PLANTED[case]
    with described("planted", stack_with(key, value)) as lab:
        lab = Cli(lab.stack, lab.folder, {"COLUMNS": "400"})
        lab.run("up", "--no-fence-proof", "--overcommit")
        finding = first_finding(lab, "20m")
        if not finding["finished"]:
            finding = first_finding(lab, "30m")
        assert finding["settings"] == {f"settings.{key}": value}
        lab.run("down")

        print(Path(finding["test"]).read_text())
        failed, _ = replayed(lab, finding, REPLAYS)
        change(lab, "settings: null")
        _, passed = replayed(lab, finding, FURTHER_PASSES, "restore=False, golden=False")
        print(f"[lab] {case}: failed {failed} of {REPLAYS}; unchanged passed {passed} of {FURTHER_PASSES}")
        assert failed >= 3
        assert (passed, finding["failed_controls"]) == (FURTHER_PASSES, 0)


@pytest.mark.long("planted-hidden")
def test_a_case_that_is_hidden_among_twenty_harmless_settings_is_named() -> None:
    with described("hidden", stack_with(FLUSH, 0, HARMLESS)) as lab:
        lab.run("up", "--no-fence-proof", "--overcommit")
        assert len(lab.workspace.topology.stack.settings) == 21
        assert first_finding(lab, "90m")["settings"] == {f"settings.{FLUSH}": 0}
