"""A step's retry runs the task again, and what a new run would repeat or lose is refused."""

import asyncio
import uuid
from contextlib import suppress
from contextvars import ContextVar

import httpx
import pytest

from rota import Rota, current_job
from rota.testing import fake_job, fresh_store
from support.workers import eventually


def load(rows) -> list[int]:
    """Read all rows, and then fail in the first attempt."""
    read = list(rows)
    if current_job().step_attempt == 1:
        raise ConnectionError
    return read


def finish(task):
    job = task.enqueue()
    task.client.app.drain()
    return job.refresh()


@pytest.mark.all_stores
@pytest.mark.parametrize("is_async", [False, True])
def test_an_immediate_retry_runs_the_task_again_in_its_claim(app, is_async):
    runs = []
    tenant = ContextVar("tenant", default=None)

    def restock() -> list[int]:
        job = current_job()
        runs.append((job.attempt, tenant.get()))
        tenant.set("acme")
        job.step("charge", runs.append, "charge")
        return job.using(retry="0s", max_attempts=2).step("load", load, iter([1, 2]))

    async def arestock() -> list[int]:
        return restock()

    job = finish(app.task(keep_result=True, max_attempts=1)(arestock if is_async else restock))
    assert (job.result(), runs, job.row.claim) == ([1, 2], [(1, None), "charge", (1, None)], 1)


def test_eager_mode_makes_new_arguments_and_skips_the_saved_steps():
    charges = []
    with Rota("memory://", eager=True) as app:

        @app.task(keep_result=True)
        def restock() -> list[int]:
            job = current_job()
            job.step("charge", charges.append, 1)
            job.sleep("pause", "1d")
            return job.using(retry="1h").step("load", load, iter([1, 2]))

        assert (restock.enqueue().result(), charges) == ([1, 2], [1])


@pytest.mark.parametrize("delay", [0.0, 0.01])
def test_the_new_run_waits_for_a_running_step_of_another_branch(memory, delay):
    charges = []

    async def charge() -> None:
        charges.append(1)
        await asyncio.sleep(0.15)

    @memory.task(keep_result=True, max_attempts=1)
    async def restock() -> list[int]:
        job = current_job()
        async with asyncio.TaskGroup() as group:
            group.create_task(job.astep("charge", charge))
            loading = group.create_task(job.using(retry=delay).astep("load", load, iter([1, 2])))
        return loading.result()

    job = restock.enqueue()
    eventually(lambda: memory.drain() and job.refresh().status == "succeeded")
    assert (job.result(), charges) == ([1, 2], [1])


def test_a_key_that_is_made_outside_steps_fails_the_job_before_a_second_charge(memory):
    keys = []

    def charge(key: str) -> None:
        keys.append(key)
        raise ConnectionError

    job = finish(memory.task(name="pay")(lambda: current_job().using(retry="0s").step("charge", charge, str(uuid.uuid4()))))
    assert (job.status, len(keys), "is retried with other arguments" in job.reason) == ("failed", 1, True)


@pytest.mark.parametrize(
    ("inner", "refusal"),
    [
        (lambda job: job.sleep("nap", 60), "the wait 'nap' was called inside the step 'pay'"),
        (lambda job: job.using(max_attempts=2).step("mail", int), "each would repeat the step 'pay'"),
        (lambda job: job.using(max_attempts=1, timeout=60).step("mail", int), None),
        (lambda job: job.using(timeout=60).step("mail", int), None),
        (lambda job: job.using(retry=None, timeout=60).step("mail", int), None),
        (lambda job: job.step("mail", int), None),
    ],
)
def test_a_step_refuses_inner_calls_that_would_run_it_again(memory, inner, refusal):
    job = finish(memory.task(name="order")(lambda: current_job().step("pay", lambda: inner(current_job()))))
    assert refusal in job.reason if refusal else job.status == "succeeded"


def test_an_inner_step_with_only_a_timeout_has_one_attempt(memory):
    calls = []

    def pay() -> None:
        calls.append("pay")
        current_job().using(timeout=60).step("mail", lambda: calls.append("mail") or 1 / 0)

    job = finish(memory.task(name="order", retry="0s")(lambda: current_job().step("pay", pay)))
    assert (job.status, calls) == ("failed", ["pay", "mail"])
    with fake_job(), pytest.raises(ZeroDivisionError):
        current_job().step("pay", pay)
    assert calls == ["pay", "mail"] * 2


@pytest.mark.parametrize(
    ("options", "status"), [({"max_attempts": 2}, "failed"), ({"timeout": 60}, "succeeded"), ({"retry": None}, "succeeded")]
)
def test_a_task_that_runs_at_most_once_has_no_retries_of_steps(memory, options, status):
    calls = []
    task = memory.task(name="pay", at_most_once=True)(lambda: current_job().using(**options).step("charge", calls.append, 1))
    assert (finish(task).status, len(calls)) == (status, status == "succeeded")


@pytest.mark.all_stores
def test_a_step_that_was_rolled_back_runs_again_before_the_saved_steps_after_it(app):
    receipt = app.task(name="receipt")(lambda: None)
    failures = []

    @app.task(retry="0s")
    def order() -> None:
        job = current_job()
        with app.together():
            job.step("send", lambda: receipt.enqueue() and None)
            job.step("id", uuid.uuid4)
            if not failures:
                failures.append(1)
                raise ConnectionError

    assert (finish(order).status, len(app.jobs(task="receipt"))) == ("succeeded", 1)


def test_a_step_that_returns_a_set_is_refused_before_its_call(memory):
    def members() -> set[str] | None:
        raise AssertionError

    assert "return sorted(…)" in finish(memory.task(name="mail")(lambda: current_job().step("members", members))).reason


def test_a_saga_may_pass_on_a_message_whose_replay_hides_a_url(memory):
    def book() -> None:
        httpx.Response(500, request=httpx.Request("GET", "https://hotel.example/book?token=1")).raise_for_status()

    @memory.task
    def trip() -> None:
        job = current_job()
        try:
            job.step("hotel", book)
        except httpx.HTTPError as error:
            job.step("refund", len, str(error))
        job.using(retry="0s").step("mail", load, [])

    assert finish(trip).status == "succeeded"


@pytest.mark.all_stores
def test_a_retry_delivers_the_signal_that_replaced_a_rejected_one(app):
    @app.task(keep_result=True)
    def offer() -> str:
        return current_job().receive(current_job().wait_any("accept", "decline"), str)

    job = finish(offer)
    job.signal("decline", 42)
    app.drain()
    job.signal("decline", "too dear", keep=True)
    job.retry()
    app.drain()
    assert job.result() == "too dear"


@pytest.mark.parametrize(("options", "status"), [({}, "failed"), ({"strict_steps": "off"}, "succeeded")])
def test_a_fresh_store_exposes_a_replay_mistake_without_waiting_for_a_retry(options, status):
    with fresh_store(Rota()) as app:

        @app.task(**options)
        def order() -> None:
            current_job().step("charge", str, uuid.uuid4())
            with suppress(Exception):
                current_job().step("ship", int)

        assert finish(order).status == status
