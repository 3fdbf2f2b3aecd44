"""A step in the task's transaction commits only under the current claim, and only once."""

import sqlite3
from contextlib import closing, suppress

import psycopg
import pytest

from rota import current_job
from rota.model import Released
from rota.testing.contract.helpers import claim_request, finish


def connect(shop):
    is_file = shop.url.startswith("sqlite")
    return closing(sqlite3.connect(shop.url.removeprefix("sqlite:///")) if is_file else psycopg.connect(shop.url))


@pytest.mark.parametrize("since", ["requeued", "claimed again"])
@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_step_within_raises_once_the_claim_is_lost(request, kind, since):
    shop = request.getfixturevalue(f"{kind}_shop")
    app, store, raised = shop.app, shop.app.store, []

    @app.task(name="pay")
    def pay() -> None:
        job = current_job()
        job.step("start", int)
        [row] = store.get([job.id])
        assert finish(store, job.worker, row, Released("stalled", wait=3_600_000_000 * (since == "requeued")), now=None)
        if since == "claimed again":
            assert store.claim(claim_request(job.worker))
        try:
            with connect(shop) as own, own:
                own.execute(shop.order(1))
                job.step_within(own, "order", int)
        except BaseException as error:
            raised.append(type(error).__name__)
            raise

    job = pay.enqueue()
    app.run_one()
    assert (raised, shop._look("select number from orders")) == (["Halt"], [])
    assert [step.name for step in store.steps(job.id)] == ["start"]


def test_a_step_runs_again_after_a_rollback_and_never_after_a_commit(sqlite_shop):
    shop, calls = sqlite_shop, []

    @shop.app.task(name="pay", retry="0s")
    def pay() -> None:
        with connect(shop) as own:
            for fails in (True, False) if current_job().attempt == 1 else (False,):
                with suppress(ConnectionError), own:
                    own.execute("delete from orders where number = 0")
                    current_job().step_within(own, "order", calls.append, fails)
                    if fails:
                        raise ConnectionError
        if current_job().attempt == 1:
            raise TimeoutError

    job = pay.enqueue()
    shop.app.drain()
    assert (job.refresh().status, calls) == ("succeeded", [True, False])


def test_a_committed_step_gives_the_job_its_attempts_back(sqlite_shop):
    shop, runs = sqlite_shop, []

    @shop.app.task(name="pay", retry=0, max_attempts=2)
    def pay() -> None:
        runs.append(current_job().attempt)
        if len(runs) == 2:
            with connect(shop) as own, own:
                own.execute(shop.order(1))
                current_job().step_within(own, "order", int)
        raise ConnectionError

    pay.enqueue()
    shop.app.drain()
    assert runs == [1, 2, 2]


def test_finish_within_is_refused_if_a_strict_task_skipped_a_saved_step(sqlite_shop):
    shop = sqlite_shop

    @shop.app.task(name="pay", retry="0s", strict_steps=True)
    def pay() -> None:
        if current_job().attempt == 1:
            current_job().step("charge", int)
            raise ConnectionError
        with connect(shop) as own, own:
            own.execute(shop.order(1))
            current_job().finish_within(own)

    job = pay.enqueue()
    shop.app.drain()
    assert (job.refresh().status, shop._look("select number from orders")) == ("failed", [])
