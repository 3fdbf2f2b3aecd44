"""Each store that 0.3.0 wrote opens intact, with its versions, messages, keys, sizes and schedules."""

from datetime import UTC, datetime

import pytest

from released import differences, recorded
from released.dumps import loaded
from released.programs.v0_2_0 import STRICT
from released.programs.v0_2_0_dev0_schema25 import RESULTS
from released.programs.v0_3_0 import Program
from rota import Rota

pytestmark = pytest.mark.slow

RELEASE = "0.3.0"


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def opened(request, tmp_path):
    """The program, with a later version of `tour`, on the recorded store, and its jobs by name."""
    stored = recorded(f"{request.param}-contents", RELEASE)
    with loaded(request.param, request, tmp_path, RELEASE) as url, (program := Program(url, tmp_path, version=3)).app as app:
        assert differences(stored["contents"], program.contents()) == []
        yield program, {name: app.get(id) for name, id in stored["ids"].items() if name != "forever"}


def test_every_stored_job_resumes_with_its_steps_its_cause_and_its_split_batch(opened):
    program, jobs = opened
    for name, signal in (("signal", "go"), ("stream", "go"), ("race", "approve")):
        jobs[name].signal(signal, "yes")
    assert [jobs["chat"].post("line", "bye", id=f"event-{number}") for number in (1, 2, 3)] == [False, False, True]
    program.clock.move(minutes=16)
    program.app.drain(queues=["default", "parts", "later", "digests", "strict", "stage"])

    results = RESULTS | {"tour": 2, "chat": ["read", "unread"], "season": 3}
    ends = {name: jobs[name].result() if jobs[name].refresh().status == "succeeded" else jobs[name].reason for name in results}
    assert ends == results
    assert {jobs[name].refresh().status for name in STRICT} == {"succeeded"}
    assert sorted(program.effects) == ["back", "label", "play 3", "ship", "square 3", "square 4", "square 6"]
    assert [name for name in results for step in jobs[name].steps() if step.kind == "warning"] == []

    assert jobs["orphan"].row.cancelled_by == jobs["sold out"].id
    assert [attempt.cause for attempt in program.app.store.attempts(jobs["polite"].id)] == ["call_failed"]
    program.app.drain(queues=["seats"])
    assert (jobs["polite"].refresh().status, jobs["polite"].attempt) == ("succeeded", 1)


def test_keys_sizes_and_retentions_still_apply(opened):
    program, jobs = opened
    app = program.app

    def taken():
        return [program.ticket.using(key=key, key_until="24h").enqueue(9).existed for key in ("forever", "daily")]

    assert taken() == [True, True]
    assert program.request(4).json()["id"] == jobs["requested"].id
    assert program.request(5).status_code == 422

    program.clock.move(minutes=2)
    app.drain(queues=["sales"])
    assert [jobs[name].refresh().status for name in ("acme 2", "other 2")] == ["succeeded", "held"]

    program.clock.move(days=2)
    assert taken() == [True, False]
    with Rota(app.url, clock=program.clock) as without_tasks:
        without_tasks.purge(succeeded=0)
    kept = {job.id for job in app.jobs(status="succeeded")}
    assert (jobs["receipt"].id in kept, jobs["ticket"].id in kept) == (True, False)


def test_schedules_keep_their_bounds_zones_and_keys(opened):
    program, _ = opened

    def runs_at(month, day, hour):
        program.clock.move(seconds=(datetime(2026, month, day, hour, tzinfo=UTC) - program.clock()).total_seconds())
        program.effects.clear()
        program.app.drain(queues=["shows"])
        return program.effects[:]

    assert [runs_at(month=1, day=day, hour=20) for day in (5, 6, 7, 8)] == [["once"], ["bounded"], ["bounded"], []]
    assert [runs_at(month=3, day=28, hour=12), runs_at(month=3, day=29, hour=11)] == [
        ["zoned"],
        ["zoned"],
    ]  # Berlin's clocks go forward in between
