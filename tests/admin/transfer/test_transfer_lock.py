"""During and after a move, writes to the source are refused with an error that names the target."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from threading import Event

import psycopg
import pytest

from rota import Rota, State, StoreError
from rota.admin.health.problems.kinds import Problem, ProblemKind
from rota.admin.transfer import Stage, move
from rota.model import Filter
from rota.rules.explain import Explanation
from rota.stores.postgres import transfer_lock
from rota.worker import Worker
from support.stores import ready_database
from support.transfers import fill, ids, opened, shop, some
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_an_enqueue_to_the_old_store_reports_where_the_jobs_went(urls: tuple[str, str]) -> None:
    source, target = urls
    [id, *_] = some(source)
    with Rota(source) as app:
        task = app.named("shop.some")
        app.get(id)  # opened before
        moved = move(source, target)
        for attempt in (
            lambda: task.enqueue(1),
            lambda: task.enqueue_many([(n,) for n in range(3_000)]),
            lambda: task.using(key="k").enqueue(1),
            lambda: app.cancel(id),
            lambda: app.edit(id, priority=1),
            lambda: app.pause("default"),
            app.drain,
        ):
            with pytest.raises(StoreError) as refused:
                attempt()
            assert f"the jobs of this store were moved to {moved.target}" in str(refused.value)
        assert app.get(id).status is State.QUEUED
        assert [problem.text for problem in app.check() if moved.target in problem.text]
    assert ids(source) == ids(target)


async def _aenqueue(url: str) -> None:
    async with Rota(url) as app:
        await app.asend("shop.some", 1)


def test_an_async_enqueue_to_the_old_store_reports_the_move(files: tuple[str, str]) -> None:
    source, target = files
    some(source)
    move(source, target)
    with pytest.raises(StoreError, match="were moved to"):
        asyncio.run(_aenqueue(source))


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_a_transactional_enqueue_to_the_old_store_reports_the_move(
    kind: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    with ready_database(kind, request, tmp_path) as source:
        some(source)
        move(source, f"sqlite:///{tmp_path / 'new.db'}")
        connection = sqlite3.connect(source.removeprefix("sqlite:///")) if kind == "sqlite" else psycopg.connect(source)
        with closing(connection), Rota(source) as app:
            with pytest.raises(StoreError, match="were moved to sqlite:///"):
                app.named("shop.some").using(connection=connection).enqueue(1)
            connection.rollback()


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_worker_that_starts_on_the_old_store_exits_and_reports_the_move(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    moved = move(source, target)
    with shop(source) as app, pytest.raises(StoreError) as refused:
        Worker(app).run()
    assert moved.target in str(refused.value)


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_worker_that_starts_during_a_move_waits_until_it_completes(
    urls: tuple[str, str], small_pages: None, caplog: pytest.LogCaptureFixture
) -> None:
    """The worker then runs on the new store. On the old one it exits and reports where the jobs are."""
    source, target = urls
    [first, *_] = some(source)
    with Rota(source) as old, Rota(target) as new, ExitStack() as stack:
        new.task(name="shop.some")(lambda number: None)
        workers: list[Worker] = []

        def start(stage: Stage) -> None:
            if not workers:
                workers.extend(stack.enter_context(working(app)) for app in (old, new))
            for words in ("are being moved to", "are being moved into this store"):
                eventually(lambda words=words: words in caplog.text)  # type: ignore[misc]

        moved = move(source, target, start)
        assert new.get(first).wait(60).status is State.SUCCEEDED
        assert workers[0].wait(60)
        assert f"the jobs of this store were moved to {moved.target}" in str(workers[0].trouble)
        assert workers[1].trouble is None
    assert "Traceback" not in caplog.text
    assert caplog.text.count("the worker exits") == 1


def test_neither_store_accepts_jobs_during_a_move(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source)
    errors: list[str] = []

    def try_to_enqueue(stage: Stage) -> None:
        for url in urls:
            with Rota(url) as app, pytest.raises(StoreError) as refused:
                app.send("shop.some", 1)
            errors.append(str(refused.value))

    moved = move(source, target, try_to_enqueue)
    assert moved.differences == []
    assert all("being moved" in each for each in errors)
    assert {"being moved into this store" in each for each in errors} == {True, False}
    assert len(ids(target)) == 40


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_check_reports_a_move_on_both_stores(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    some(source)
    problems: list[dict[str, list[Problem]]] = []

    def look(url: str) -> list[Problem]:
        with Rota(url) as app:
            return [problem for problem in app.check(max_wait=0) if problem.trouble is not ProblemKind.STORE]

    move(source, target, lambda stage: problems.append({url: look(url) for url in urls}))
    [leaving], [arriving] = problems[0][source], problems[0][target]
    assert (leaving.trouble, leaving.jobs) == (ProblemKind.SEALED, 40)
    assert "are being moved to" in leaving.text
    assert "that is why no job runs here" in leaving.text
    assert (arriving.trouble, arriving.jobs) == (ProblemKind.SEALED, 7)
    assert "are being moved into this store" in arriving.text
    [left] = look(source)
    assert (left.trouble, left.jobs) == (ProblemKind.SEALED, 40)
    assert "were moved to" in left.text
    assert {problem.trouble for problem in look(target)} == {ProblemKind.UNSERVED_QUEUE, ProblemKind.WAITING}


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_explain_reports_a_move_in_both_stores(urls: tuple[str, str], small_pages: None) -> None:
    """This applies to jobs in every state. Once the target is unlocked, its jobs get the usual explanations."""
    source, target = urls
    fill(source, 1)
    with opened(source) as store:
        examples = {row.state: row.id for row in store.find(Filter(), 1_000)}
    assert set(examples) == set(State)
    explanations: list[dict[State, Explanation]] = []

    def look(url: str, states: Iterable[State] = examples) -> dict[State, Explanation]:
        with Rota(url) as app:
            return {state: app.get(examples[state]).explain() for state in states}

    def look_at_both(stage: Stage) -> None:
        with opened(target) as store:
            there = [state for state, id in examples.items() if store.get([id])]
        explanations.extend((look(source), look(target, there)))

    move(source, target, look_at_both)
    assert set(explanations[-1]) == set(State)
    explanations.append(look(source))
    for words, found in (
        ("are being moved to", explanations[0]),
        ("are being moved into this store", explanations[-2]),
        ("were moved to", explanations[-1]),
    ):
        for state, each in found.items():
            why, *then = each.sentences
            assert each.seal is not None
            assert why.lower().startswith(each.seal.words.lower())
            assert words in why
            assert ("that is why it does not run here" in why) is not state.final
            for advice in ("rota worker", "start one", "rota jobs retry", "rota queues resume", "any other worker"):
                assert advice not in " ".join(then)
    assert "Queue 'mail' has been paused by Ada" in " ".join(str(each) for each in explanations[-1].values())
    opened_again = look(target)
    assert {each.seal for each in opened_again.values()} == {None}
    assert "No worker is alive" in str(opened_again[State.SCHEDULED])
    assert "rota jobs retry" in str(opened_again[State.FAILED])


def test_every_job_accepted_as_a_move_begins_is_moved(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    going = Event()

    def enqueue() -> list[str]:
        accepted: list[str] = []
        with Rota(source) as app:
            while True:
                try:
                    accepted.append(app.send("shop.some", 1).id)
                except StoreError as error:
                    assert "moved" in str(error)  # noqa: PT017  # which ends this
                    return accepted
                if len(accepted) == 20:
                    going.set()

    with ThreadPoolExecutor(3) as pool:
        others = [pool.submit(enqueue) for _ in range(3)]
        going.wait(60)
        assert move(source, target).differences == []
        accepted = [id for other in others for id in other.result()]
    assert set(accepted) <= set(ids(target))
    assert len(ids(target)) == 40 + len(accepted)


def test_a_worker_that_was_frozen_cannot_finish_its_job_in_the_old_store(urls: tuple[str, str]) -> None:
    source, target = urls
    fill(source, 1)
    move(source, target)
    with opened(source) as store:
        [running] = store.find(Filter((State.RUNNING,)), 10)
        assert running.worker is not None
        with pytest.raises(StoreError, match="were moved to"):
            store.heartbeat(running.worker, [])
        with pytest.raises(StoreError, match="were moved to"):
            store.leave(running.worker)


def test_a_move_waits_for_an_open_transaction_and_names_it_on_timeout(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer_lock, "_LOCK_TIMEOUT", 0.5)
    with ready_database("postgres", request, tmp_path) as source:
        some(source)
        with closing(psycopg.connect(source)) as connection, Rota(source) as app:
            app.named("shop.some").using(connection=connection).enqueue(1)
            with pytest.raises(StoreError, match=r"transactions that write to rota_jobs .*process \d+ holds the lock"):
                move(source, f"sqlite:///{tmp_path / 'new.db'}")
            connection.commit()
            assert app.store.transfer_lock() is None
            assert move(source, f"sqlite:///{tmp_path / 'new.db'}").total == 41
