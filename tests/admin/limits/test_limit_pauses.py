"""Pausing and resuming a limit, or one key of it."""

from __future__ import annotations

from typing import Any

import pytest

from rota import ConfigError, Limit, Retry, Rota, State, Task
from rota.metrics.load import queue_loads
from rota.metrics.snapshot import read_snapshot
from support.apps import Clock


def keyed(app: Rota) -> Task[..., Any, Any]:
    return app.task(name="call", concurrency=Limit(1, key=lambda tenant: tenant, name="api"))(lambda tenant: None)


def problems(app: Rota, **options: Any) -> dict[str, str]:
    return {each.name: each.text for each in app.check(ignore="unserved-queue", **options)}


def test_a_paused_numeric_key_is_listed_once_and_also_pauses_its_string_form(clocked: Rota) -> None:
    call = keyed(clocked)
    clocked.pause_limit("api", key=7, by="Ada")
    [row] = clocked.limits()
    assert (row.key, row.pause.by, row.pause.until, row.full, row.opens_at, row.closed_until) == (
        "7",
        "Ada",
        None,
        True,
        None,
        None,
    )
    held, other = call.enqueue("7"), call.enqueue(8)
    assert [job.id for job in clocked.drain()] == [other.id]
    assert [(each.key, each.held) for each in clocked.limits() if each.pause] == [('"7"', 1)]
    assert "Key \"7\" of limit 'api' has been paused by Ada for" in str(held.explain())
    assert [clocked.resume_limit("api", key="7") for _ in range(2)] == [True, False]
    assert [job.id for job in clocked.drain()] == [held.id]


def test_the_pause_of_a_limit_without_keys_ends_by_itself(clocked: Rota, clock: Clock) -> None:
    job = clocked.task(name="call", rate="9/s")(lambda: None).enqueue()
    clocked.pause_limit("rate of call", "1h")
    assert clocked.drain() == []
    assert "Limit 'rate of call' has been paused for" in (text := str(job.explain()))
    assert "for another 1 h" in text
    clock.forward(3_600)
    assert (len(clocked.drain()), clocked.limits()[0].pause) == (1, None)


@pytest.mark.all_stores
def test_a_resume_lifts_a_cooldown_and_its_job_keeps_its_delay(clocked: Rota) -> None:
    @clocked.task(name="call", concurrency=Limit(1, key=lambda tenant, fails: tenant, name="api"))
    def call(tenant: str, fails: bool) -> None:
        if fails:
            raise Retry(after=86_400, limit=True)

    call.enqueue_many([("a", True), ("b", True)])
    clocked.drain()
    later = call.enqueue("a", False)
    assert clocked.drain() == []
    assert clocked.resume_limit("api", key="a")
    assert [job.id for job in clocked.drain()] == [later.id]


@pytest.mark.parametrize(
    ("name", "options", "error"),
    [
        ("api", {}, "has keys: name one of them.*rota tasks pause call"),
        ("rate of plain", {"key": 1}, "has no keys"),
        ("typo", {}, "no limit is named 'typo'"),
        ("api", {"key": 1, "until": 0}, "would end immediately"),
    ],
)
def test_a_pause_that_would_hold_no_job_is_refused(clocked: Rota, name: str, options: dict[str, Any], error: str) -> None:
    keyed(clocked)
    clocked.task(name="plain", rate="1/s")(lambda: None)
    with pytest.raises(ConfigError, match=error):
        clocked.pause_limit(name, **options)
    assert clocked.store.paused_partitions(clocked.now()) == []


@pytest.mark.all_stores
def test_paused_jobs_do_not_wait_and_their_wait_counts_from_the_resume(clocked: Rota, clock: Clock) -> None:
    keyed(clocked).enqueue_many([("a",), ("a",)])
    clocked.pause_limit("api", key="a", by="Ada")
    clocked.drain()
    clock.forward(7_200)
    assert clocked.check(max_wait="1m", max_pause="3h") == []
    load = queue_loads(read_snapshot(clocked))["default"]
    assert (load.wait, load.demand) == (0, 0)
    [problem] = clocked.check(max_pause="1h")
    assert (problem.name, problem.jobs, problem.severity) == ("paused", 2, "critical")
    assert problem.text.startswith("a key of limit 'api' was paused by Ada 2 h ago")
    clocked.resume_limit("api", key="a")
    clock.forward(59)
    assert problems(clocked, max_wait="1m", max_pause="1h") == {}
    clock.forward(2)
    assert list(problems(clocked, max_wait="1m")) == ["waiting"]


def test_a_paused_key_does_not_hide_the_wait_of_another(clocked: Rota, clock: Clock) -> None:
    call = clocked.task(name="call", rate=Limit("1/d", key=lambda tenant: tenant, name="api"))(lambda tenant: None)
    clocked.pause_limit("api", key="a")
    call.enqueue_many([("a",), ("a",), ("b",), ("b",)])
    clocked.drain()
    clock.forward(61)
    assert [(each.name, each.jobs) for each in clocked.check(max_wait="1m", ignore="unserved-queue")] == [("waiting", 1)]


def test_paused_jobs_run_once_their_limit_has_left_the_code(store_url: str) -> None:
    with Rota(store_url) as before:
        job = keyed(before).enqueue("a")
        before.pause_limit("api", key="a")
        before.drain()
        assert job.refresh().status is State.HELD
    with Rota(store_url) as after:
        after.task(name="call")(lambda tenant: None)
        assert len(after.drain()) == 1


def test_a_key_that_is_too_large_when_it_is_expanded_is_refused(clocked):
    key = ("acme",)
    for _ in range(21):
        key = (key, key)
    with pytest.raises(ConfigError, match="the key is a tuple of more than 10,000,000 characters"):
        clocked.pause_limit("api", key=key)
    with pytest.raises(ConfigError, match="fair is a tuple of more than"):
        clocked.task(name="plain")(lambda: None).using(fair=key)


@pytest.mark.parametrize("is_paused", [True, False])
def test_a_job_that_awaits_its_retry_and_its_sequence_name_their_closed_key(clocked: Rota, is_paused: bool) -> None:
    @clocked.task(name="call", rate=Limit("9/s", key=lambda tenant: tenant, name="api"))
    def call(tenant: str) -> None:
        raise Retry(after=60, limit=not is_paused)

    head = call.using(sequence="s").enqueue("acme")
    behind = clocked.task(name="mail")(lambda: None).using(sequence="s").enqueue()
    clocked.drain()
    if is_paused:
        clocked.pause_limit("api", key="acme")
    for job in (head, behind):
        assert ("Key \"acme\" of limit 'api' has been paused" if is_paused else "requested a cooldown") in str(job.explain())
