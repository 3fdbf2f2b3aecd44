"""A store of each kind that the sixth release wrote opens whole, with its versions, messages, keys, sizes and schedules."""

from datetime import UTC, datetime

import pytest

from released import SIXTH, differences, recorded
from released.dumps import loaded
from released.studio import STRICT
from released.test_third_stores import RESULTS
from released.theatre import Theatre
from rota import Rota


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program, with a later version of `tour`, on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", SIXTH)
    with loaded(request.param, request, tmp_path, SIXTH) as url, (theatre := Theatre(url, tmp_path, version=3)).app as app:
        assert differences(stored["contents"], theatre.contents()) == []
        yield theatre, {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}


@pytest.mark.slow(unless="redis")
def test_every_job_goes_on_with_its_steps_its_cause_and_its_split_batch(opened):
    theatre, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    assert [jobs["chat"].post("line", "bye", id=f"event-{number}") for number in (1, 2, 3)] == [False, False, True]
    theatre.clock.move(minutes=16)
    theatre.app.drain(queues=["default", "parts", "later", "digests", "strict", "stage"])

    results = RESULTS | {"tour": 2, "chat": ["read", "unread"], "season": 3}
    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in results}
    assert ends == results
    assert {jobs[name].refresh().status for name in STRICT} == {"succeeded"}
    assert sorted(theatre.effects) == ["back", "label", "play 3", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in results for step in jobs[name].steps() if step.kind == "warning"] == []

    assert jobs["orphan"].row.cancelled_by == jobs["sold out"].id
    assert [attempt.cause for attempt in theatre.app.store.attempts(jobs["polite"].id)] == ["call_failed"]
    theatre.app.drain(queues=["seats"])
    assert (jobs["polite"].refresh().status, jobs["polite"].attempt) == ("succeeded", 1)


@pytest.mark.slow(unless="postgres|redis")
def test_keys_sizes_and_retentions_still_apply(opened):
    theatre, jobs = opened
    app = theatre.app

    def taken():
        return [theatre.ticket.using(key=key, key_until="24h").enqueue(9).existed for key in ("forever", "daily")]

    assert taken() == [True, True]
    assert theatre.request(4).json()["id"] == jobs["requested"].id
    assert theatre.request(5).status_code == 422

    theatre.clock.move(minutes=2)
    app.drain(queues=["sales"])
    assert [jobs[name].refresh().status for name in ("acme 2", "other 2")] == ["succeeded", "held"]

    theatre.clock.move(days=2)
    assert taken() == [True, False]
    with Rota(app.url, clock=theatre.clock) as without_tasks:
        without_tasks.purge(succeeded=0)
    kept = {job.id for job in app.jobs(status="succeeded")}
    assert (jobs["receipt"].id in kept, jobs["ticket"].id in kept) == (True, False)


@pytest.mark.slow(unless="redis")
def test_schedules_keep_their_bounds_zones_and_keys(opened):
    theatre, _ = opened

    def runs_at(month, day, hour):
        theatre.clock.move(seconds=(datetime(2026, month, day, hour, tzinfo=UTC) - theatre.clock()).total_seconds())
        theatre.effects.clear()
        theatre.app.drain(queues=["shows"])
        return theatre.effects[:]

    assert [runs_at(1, day, 20) for day in (5, 6, 7, 8)] == [["once"], ["bounded"], ["bounded"], []]
    assert [runs_at(3, 28, 12), runs_at(3, 29, 11)] == [["zoned"], ["zoned"]]  # Berlin's clocks go forward in between
