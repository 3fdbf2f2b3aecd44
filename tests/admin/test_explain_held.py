"""A held job's position in its partition, and the cost of finding it."""

from __future__ import annotations

from typing import Any

import pytest
from starlette.testclient import TestClient

from rota import Job, Limit, Rota, Snooze
from rota.admin.explain import explanation
from rota.cli.commands.top.snapshot import take_snapshot
from rota.http import Api, Grant
from rota.metrics import exposition
from rota.stores.partitions import holding_partitions
from support.apps import Clock


def held(app: Rota, count: int, **options: Any) -> list[Job[Any]]:
    """Enqueue jobs under `3/s`, start the first, and return the others."""
    task = app.task(lambda number: None, name="call", **{"rate": "3/s", **options})
    jobs = task.enqueue_many((number,) for number in range(count + 1))
    app.drain()
    return jobs[1:]


@pytest.mark.all_stores
def test_explain_counts_the_held_jobs_ahead_with_the_same_key(clocked: Rota) -> None:
    call = clocked.task(lambda customer: None, name="call", rate=Limit("1/s", key=lambda customer: customer))
    _, second, third, _, other = (call.enqueue(customer) for customer in "aaabb")
    clocked.drain()
    urgent = call.using(priority=1).enqueue("a")
    clocked.drain()
    assert [job.explain().ahead for job in (urgent, second, third, other)] == [0, 1, 2, 0]
    assert "2 jobs are ahead of it: about 3 s at 1/s." in third.explain().sentences


def test_only_the_first_held_job_reports_the_next_start_time(clocked: Rota, clock: Clock) -> None:
    first, last = held(clocked, 2)
    assert ["for another 333 ms" in str(job.explain()) for job in (first, last)] == [True, False]
    clock.forward(1)
    assert ["the next worker to poll queues it." in str(job.explain()) for job in (first, last)] == [True, False]


@pytest.mark.parametrize(
    "options",
    [{"concurrency": 5}, {"rate": Limit("3/s", cost=lambda number: 1)}, {"expires": 0.5}],
    ids=["another limit", "costs", "expiry"],
)
def test_no_wait_is_estimated_with_another_limit_costs_or_an_expiry(clocked: Rota, options: dict[str, Any]) -> None:
    assert "2 jobs are ahead of it." in held(clocked, 3, **options)[-1].explain().sentences


def test_no_wait_is_estimated_during_a_pause(clocked: Rota) -> None:
    last = held(clocked, 3)[-1]
    clocked.pause_task("call")
    assert "2 jobs are ahead of it." in last.explain().sentences


def test_no_wait_is_estimated_behind_jobs_of_another_queue(clocked: Rota) -> None:
    held(clocked, 2)
    last = clocked.tasks["call"].using(queue="other").enqueue(3)
    clocked.drain()
    assert "2 jobs are ahead of it." in last.explain().sentences


def test_the_wait_estimate_after_a_cooldown_allows_for_only_one_burst(clocked: Rota) -> None:
    @clocked.task(rate=Limit("1/m", burst=3))
    def call(number: int) -> None:
        raise Snooze(300, limit=True)

    *_, last = call.enqueue_many((number,) for number in range(11))
    clocked.drain()
    assert "9 jobs are ahead of it: about 12 min at 1/m." in last.explain().sentences


def test_without_the_code_a_limit_that_holds_no_job_keeps_its_metric(clocked: Rota) -> None:
    held(clocked, 0)
    with Rota(clocked.url) as monitor:
        assert b'limit="rate of call"} 0' in exposition(monitor)[0]


def test_jobs_of_other_fairness_keys_are_not_counted(clocked: Rota) -> None:
    *_, last = held(clocked, 5, fair=lambda number: number % 2)
    assert "Fairness keys take turns: it is behind 2 jobs with its key or a higher priority." in last.explain().sentences


def test_the_count_stops_at_its_cap(clocked: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.admin.explain._MAX_SCANNED", 3)
    *_, within, _, beyond = (job.explain() for job in held(clocked, 5))
    assert (within.ahead, beyond.ahead) == (2, None)
    assert "At least 3 jobs are ahead of it: over 1.3 s at 3/s." in beyond.sentences


def test_a_confined_tenant_is_not_shown_its_jobs_position(clocked: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    last = held(clocked, 3)[-1].refresh()
    monkeypatch.setattr("rota.admin.explain.is_confined", lambda store: True)
    found = explanation(clocked.store, clocked._core.limit_registry, last.row, clocked.now())
    assert (found.ahead, "ahead" in str(found)) == (None, False)


def test_the_http_api_gives_the_same_explanation(clocked: Rota) -> None:
    last = held(clocked, 3)[-1]
    response = TestClient(Api(clocked, authorize=lambda _: Grant("ada"))).get(f"/v1/jobs/{last.id}/explanation")
    assert response.json() == {"sentences": last.explain().sentences, "ahead": 2}


@pytest.mark.all_stores
def test_explanations_and_monitors_do_not_read_every_key(clocked: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    notify = clocked.task(lambda user: None, name="notify", rate=Limit("1/m", key=lambda user: user))
    *_, waiting = (notify.enqueue(user) for user in (1, 2, 2))
    clocked.drain()
    monkeypatch.setattr(type(clocked.store), "partitions", lambda _: pytest.fail("every key was read"))
    assert [row.key for row in holding_partitions(clocked.store)] == ["2"]
    assert waiting.explain().room.held == 1
    assert [limit.key for limit in take_snapshot(clocked, 10).limits] == ["2"]
    assert b'limit="rate of notify by user"} 1' in exposition(clocked)[0]
