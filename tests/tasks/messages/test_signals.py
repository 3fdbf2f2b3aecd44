"""Jobs that wait for a signal, and gathers that end early."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from unittest.mock import ANY

import pytest

from rota import (
    Abandon,
    ArgumentsError,
    ConfigError,
    JobFailed,
    JobNotFound,
    MoveRefused,
    NotSupported,
    PayloadTooLarge,
    Rota,
    Step,
    WaitTimeout,
    current_job,
)
from rota.testing import Clock, drain_through
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores


@dataclass
class Decision:
    ok: bool


@pytest.fixture
def timed(store_url):
    with Rota(store_url, clock=Clock()) as app:
        yield app


def declare_ask(app, **options):
    @app.task(keep_result=True, **options)
    def ask(timeout: float | None = None) -> bool:
        return current_job().receive("approval", Decision, timeout=timeout).ok

    return ask


@pytest.mark.parametrize("early", [True, False])
def test_the_first_signal_is_received_with_its_type(app, early):
    job = declare_ask(app, max_attempts=1).enqueue()
    if not early:
        app.drain()
        assert f"waits for the signal 'approval': send it with rota jobs signal {job.id} approval" in str(job.explain())
        assert job.steps() == [Step("approval", "signal", pending=True)]
    assert (job.signal("approval", Decision(ok=True)), app.signal(job.id, "approval", {"ok": False})) == (True, False)
    app.drain()
    assert (job.result(), job.steps()) == (True, [Step("approval", "signal", {"ok": True}, ended_at=ANY, took=ANY)])
    with pytest.raises(MoveRefused, match="has finished"):
        job.signal("approval")


def test_a_caught_timeout_is_raised_again_in_every_run(timed):
    seen = []

    @timed.task(max_attempts=1)
    def ask() -> None:
        try:
            seen.append(current_job().receive("approval", timeout="3d"))
        except WaitTimeout:
            seen.append("timeout")
        current_job().sleep("pause", "1d")
        raise ConnectionError

    job = ask.enqueue()
    drain_through(timed, days=3, seconds=-1)
    assert "at the latest" in str(job.explain())
    assert seen == []
    drain_through(timed, seconds=1)
    assert not job.signal("approval", "late")
    drain_through(timed, days=1)
    assert not job.retry().signal("approval", "late")
    timed.drain()
    assert seen == ["timeout"] * 3


@pytest.mark.parametrize("at_most_once", [False, True])
def test_an_uncaught_timeout_fails_the_job_and_a_retry_waits_anew(timed, at_most_once):
    job = declare_ask(timed, at_most_once=at_most_once).enqueue(60)
    drain_through(timed, minutes=1)
    assert (job.refresh().status, job.attempt, job.reason) == ("failed", 1, "the signal 'approval' did not come in time")
    job.retry()
    drain_through(timed, seconds=59)
    assert job.signal("approval", Decision(ok=True))
    timed.drain()
    assert job.result() is True


def test_retries_edits_and_other_signals_do_not_skip_or_extend_the_wait(timed):
    ask = declare_ask(timed)
    job = ask.using(key="k", sequence="s", expires=5).enqueue(60)
    behind = ask.using(sequence="s").enqueue(0)
    for disturb in (job.retry, lambda: job.edit(delay=0), lambda: job.signal("other")):
        drain_through(timed, seconds=10)
        disturb()
    drain_through(timed, seconds=29)
    assert (job.refresh().status, behind.refresh().attempt, ask.using(key="k").enqueue()) == ("scheduled", 0, job)
    drain_through(timed, seconds=1)
    assert job.refresh().status == "failed"


def test_a_value_of_the_wrong_type_fails_the_job_and_a_retry_drops_it(app):
    job = declare_ask(app).enqueue()
    job.signal("approval", {"ok": "yes"})
    app.drain()
    assert (job.refresh().status, job.attempt) == ("failed", 1)
    assert "the signal 'approval' does not fit its type: value.ok" in job.reason
    assert job.retry().signal("approval", Decision(ok=False))
    app.drain()
    assert job.result() is False


def test_a_signal_that_the_job_acted_on_is_not_dropped_when_a_deploy_changes_its_type(timed):
    kinds = [int]

    @timed.task
    def ask() -> None:
        current_job().receive("amount", kinds[0])
        current_job().sleep("wait", 60)

    job = ask.enqueue()
    job.signal("amount", 5)
    timed.drain()
    kinds[0] = str
    drain_through(timed, minutes=1)
    assert "from_step='amount'" in job.refresh().reason
    assert not job.retry().signal("amount", "six")


def test_bad_signals_are_refused(memory):
    job = memory.send("task")
    with pytest.raises(ConfigError, match="signal="):
        job.signal("")
    for value in (object(), float("nan")):
        with pytest.raises(ArgumentsError, match="the value of the signal 'a'"):
            job.signal("a", value)
    with pytest.raises(PayloadTooLarge):
        job.signal("a", "x" * memory.max_payload)
    with pytest.raises(JobNotFound):
        memory.signal("nothing", "a")
    with memory.together(), pytest.raises(NotSupported, match="together"):
        job.signal("a")
    assert job.signal("a")


def test_eager_mode_times_out_and_cannot_wait_for_ever():
    with Rota("memory://", eager=True) as app:
        ask = declare_ask(app)
        assert [step.error for step in ask.enqueue(60).steps()] == ["timed out"]
        assert "pass a timeout" in ask.enqueue().reason
        with pytest.raises(NotSupported, match="no signal can reach it"):
            ask.enqueue().signal("approval")


@pytest.mark.slow
def test_a_worker_frees_the_slot_and_the_permit_and_resumes_an_async_task(app):
    @app.task(keep_result=True, concurrency=1)
    async def chat() -> list[str]:
        return [await current_job().areceive(f"reply {turn}", str) for turn in range(3)]

    with working(app, concurrency=1, poll=60):
        first, second = chat.enqueue(), chat.enqueue()
        for job in (second, first):
            for turn in range(3):
                eventually(lambda job=job, turn=turn: len(job.steps()) > turn)
                assert asyncio.run(job.asignal(f"reply {turn}", str(turn)))
            assert job.wait(30).result() == ["0", "1", "2"]


def test_a_signal_ends_its_wait_beside_a_longer_sleep(timed):
    seen = []

    @timed.task
    async def both() -> None:
        async def listen() -> None:
            seen.append(await current_job().areceive("a"))

        await asyncio.gather(current_job().asleep("nap", "1d"), listen(), return_exceptions=True)

    job = both.enqueue()
    timed.drain()
    job.signal("a", 1)
    timed.drain()
    assert (seen, job.refresh().status) == ([1], "scheduled")


async def first_of(*names, **options):
    waits = {asyncio.create_task(current_job().areceive(name, **options)): name for name in names}
    [done], rest = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    for wait in rest:
        wait.cancel()
    done.result()
    return waits[done]


@pytest.mark.parametrize("order", [("approve", "reject"), ("reject", "approve")])
@pytest.mark.slow(unless="order1")
def test_the_winner_of_a_race_of_signals_wins_every_replay(timed, order):
    @timed.task(keep_result=True)
    async def review() -> list[str]:
        winner = await first_of("approve", "reject")
        acted = await current_job().astep("act", lambda: winner)
        await current_job().asleep("cool off", "1h")
        return [winner, acted]

    job = review.enqueue()
    timed.drain()
    for name in order:
        job.signal(name)
        timed.drain()
        assert [step.name for step in job.steps()] == ["approve", "reject", "act", "cool off"]
    drain_through(timed, hours=2)
    assert job.result() == [order[0]] * 2


def test_the_loser_of_a_race_can_be_received_again(timed):
    @timed.task(keep_result=True)
    async def chat() -> int:
        turn = 0
        while await first_of("stop", f"reply {turn}") != "stop":
            await current_job().astep(f"answer {turn}", int)
            turn += 1
        await current_job().asleep("cool off", 60)
        return turn

    job = chat.enqueue()
    for name in ("reply 0", "reply 1", "stop"):
        job.signal(name)
        timed.drain()
    drain_through(timed, minutes=1)
    assert job.result() == 2


def test_of_the_signals_that_one_run_finds_the_earliest_to_arrive_wins(timed):
    @timed.task(keep_result=True)
    async def review() -> str:
        return await first_of("reject", "approve")

    jobs = review.enqueue_many([()] * 8)
    for job in jobs:
        job.signal("approve"), job.signal("reject")
    timed.drain()
    assert {job.result() for job in jobs} == {"approve"}


@pytest.mark.parametrize("group", [True, False])
def test_the_timeout_of_one_concurrent_wait_ends_the_others(timed, group):
    @timed.task
    async def both() -> None:
        waits = [current_job().areceive("a"), current_job().areceive("b", timeout="1h")]
        if group:
            async with asyncio.TaskGroup() as tasks:
                for wait in waits:
                    tasks.create_task(wait)
        else:
            await asyncio.gather(*waits)

    job = both.enqueue()
    drain_through(timed, hours=2)
    assert job.refresh().status == "failed"
    assert "the signal 'b' did not come in time" in job.reason


def declare_fan(app, broken, **options):
    @app.task(keep_result=True)
    def part(n: int) -> int:
        if n in broken:
            raise Abandon(f"{n} is broken")
        current_job().sleep("work", timedelta(hours=n))
        return n

    @app.task(keep_result=True)
    def fan(parts: list[int]) -> list[int]:
        return current_job().gather("parts", part, [(n,) for n in parts], **options)

    return fan, part


def test_a_gather_with_a_timeout_returns_as_soon_as_its_jobs_have_finished(timed):
    fan, _ = declare_fan(timed, (), timeout="1d")
    job = fan.enqueue([2, 1])
    drain_through(timed, hours=1)
    assert "It waits for 1 of 2 jobs of the step 'parts'" in str(job.explain())
    drain_through(timed, hours=1)
    assert (job.result(), [(step.kind, step.children.succeeded) for step in job.steps()]) == ([2, 1], [("gather", 2)])


def test_a_gather_that_times_out_cancels_the_rest_also_after_a_retry(timed):
    fan, part = declare_fan(timed, (), timeout="2h")
    job = fan.enqueue([1, 5])
    for _ in range(2):
        drain_through(timed, hours=2, seconds=-1)
        assert job.refresh().status == "scheduled"
        drain_through(timed, seconds=1)
        assert job.refresh().reason == "1 of the 2 jobs of the step 'parts' were cancelled, because the timeout has passed"
        assert sorted(each.status for each in timed.jobs(task=part.name)) == ["cancelled", "succeeded"]
        job.retry()
    drain_through(timed, hours=1)
    assert job.result() == [1, 5]


@pytest.mark.parametrize("fail_fast", [True, False])
def test_only_fail_fast_ends_a_gather_at_the_first_failure(timed, fail_fast):
    broken = {2}
    fan, _ = declare_fan(timed, broken, fail_fast=fail_fast, timeout=None if fail_fast else "1d")
    job = fan.enqueue([1, 2])
    timed.drain()
    assert job.refresh().status == ("failed" if fail_fast else "scheduled")
    drain_through(timed, hours=1)
    with pytest.raises(JobFailed, match="2 is broken"):
        job.result()
    broken.clear()
    job.retry()
    drain_through(timed, hours=2)
    assert job.result() == [1, 2]


def test_explain_names_the_job_that_halts_a_sequence(app):
    done, broken = [], {2}

    @app.task
    def apply(n: int) -> None:
        if n in broken:
            raise Abandon("the ledger is closed")
        done.append(n)

    _, head, _, last = apply.using(sequence="account", halt=True).enqueue_many([(n,) for n in range(1, 5)])
    app.drain()
    assert f"The sequence 'account' is halted, because job {head.id} failed: the ledger is closed." in str(last.explain())
    assert "It halts the sequence 'account'" in str(head.explain())
    app.purge(failed=0)
    broken.clear()
    head.retry()
    app.drain()
    assert done == [1, 2, 3, 4]
    with pytest.raises(ConfigError, match="pass a sequence"):
        apply.using(halt=True)
