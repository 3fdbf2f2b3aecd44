"""Health checks report the Redis settings that can lose jobs."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest
from click.testing import CliRunner

from rota import Rota
from rota.cli.group import rota
from rota.errors import StoreUnavailable
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.redis import health
from support.redis_servers import RedisServer, serving


@pytest.fixture(scope="module")
def server() -> Iterator[RedisServer]:
    with serving(users={"hosted": "on nopass ~* &* +@all -config"}) as server:
        yield server


@pytest.fixture
def store(server: RedisServer) -> Iterator[Store]:
    with closing(open_store(server.url())) as store:
        yield store


def test_a_durable_server_causes_no_warning(store: Store) -> None:
    assert store.health().warnings == []


@pytest.mark.parametrize(
    ("wrong", "right", "message"),
    [
        ({"maxmemory_policy": "allkeys-lru"}, {"maxmemory_policy": "noeviction"}, "silently evicts jobs"),
        ({"maxmemory_policy": "allkeys-random"}, {"maxmemory_policy": "noeviction"}, "maxmemory-policy is allkeys-random"),
        ({"appendonly": "no"}, {"appendonly": "yes"}, "the server has no persistence: a restart loses every job"),
        ({"appendonly": "no", "save": "3600 1"}, {"appendonly": "yes", "save": ""}, "loses the jobs since its last snapshot"),
        ({"maxmemory": "1mb"}, {"maxmemory": "0"}, "% of the server's memory limit of 1048576 bytes"),
    ],
)
def test_settings_that_lose_or_refuse_jobs_are_reported(
    server: RedisServer, store: Store, wrong: dict[str, str], right: dict[str, str], message: str
) -> None:
    store.open()  # a full server refuses to create a store
    server.set(**wrong)
    try:
        health = store.health()
    finally:
        server.set(**right)
    [warning] = [text for text in health.warnings if health.names[text] != "memory-full"]
    assert message in warning
    assert warning in health.names


@pytest.mark.parametrize("policy", ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"])
def test_a_volatile_policy_evicts_no_job_and_is_no_problem(policy: str) -> None:
    with serving(maxmemory_policy=policy) as server, Rota(server.url()) as app:
        assert app.check() == []
        job = app.send("report")
        assert server.info("keyspace")["db0"]["expires"] == 0
        server.set(maxmemory=1)
        with pytest.raises(StoreUnavailable, match="out of memory"):
            app.send("report")
        server.set(maxmemory=0)
        assert server.info("stats")["evicted_keys"] == 0
        assert app.get(job.id).status == "queued"


def test_hidden_settings_cause_no_warning_of_their_own(server: RedisServer) -> None:
    server.set(appendonly="no")
    try:
        with closing(open_store(server.url(user="hosted", password="any"))) as store:
            [warning] = store.health().warnings
    finally:
        server.set(appendonly="yes")
    assert "last snapshot" in warning


def test_check_reports_a_hidden_eviction_policy_as_unknown(server: RedisServer, monkeypatch: pytest.MonkeyPatch) -> None:
    def check() -> tuple[int, bool]:
        result = CliRunner().invoke(rota, ["check", "--url", server.url()])
        return result.exit_code, "eviction policy is unknown" in result.output

    with Rota(server.url()) as app:
        app.store.open()
    assert check() == (0, False)
    read = health._info
    monkeypatch.setattr(health, "_info", lambda client: {k: v for k, v in read(client).items() if "maxmemory" not in k})
    assert check() == (0, True)


def test_facts_have_the_server_version_and_memory_use(store: Store) -> None:
    facts = store.health().facts
    assert str(facts["server"]).startswith("Valkey 9")
    assert (facts["store"], facts["prefix"], facts["jobs"]) == ("redis", "rota", 0)
    assert int(facts["memory_bytes"]) > 0
