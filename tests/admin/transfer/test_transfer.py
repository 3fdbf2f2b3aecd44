"""A move copies a store's whole contents exactly once, and its jobs continue in the target."""

from __future__ import annotations

import sys
from pathlib import Path
from subprocess import PIPE, run
from urllib.parse import parse_qs, urlsplit

import pytest

from rota import FailedAttempt, Job, Limit, Rota, State, StoreError, Task
from rota._utils.ids import new_id
from rota.admin.transfer import move
from rota.model import NewJob
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.transfers import contents, digest, fill, ids, opened, shop, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_everything_is_copied_and_the_source_is_unchanged(urls: tuple[str, str], small_pages: None) -> None:
    source, target = urls
    fill(source, 8)
    before = contents(source)
    moved = move(source, target)
    assert moved.differences == []
    assert contents(target) == before == contents(source)
    assert moved.total == moved.loaded == len(ids(source))
    assert {state for state, number in moved.states.items() if number} == set(State)
    with opened(target) as store:
        assert store.transfer_lock() is None
        assert [worker.name for worker in store.workers()] == ["lost one"]


def test_fairness_keys_and_a_used_quota_are_copied(urls: tuple[str, str]) -> None:
    def declare(app: Rota) -> Task[..., None, None]:
        quota = Limit("1/d", burst=100, cost=lambda tenant: 70)
        return app.task(name="export", fair=lambda tenant: tenant, rate=quota)(lambda tenant: None)

    with Rota(urls[0]) as app:
        export = declare(app)
        done, *_ = export.enqueue_many([("a",), ("b",)])
        app.drain()
        export.enqueue("b")
    assert move(*urls).differences == []
    with Rota(urls[1]) as app:
        declare(app)
        assert [(each.key, each.jobs) for each in app.store.backlogs("default", 5)] == [("b", 2)]
        assert (app.get(done.id).row.fair, [limit.left for limit in app.limits()], app.drain()) == ("a", [30], [])


@pytest.mark.full(unless="sqlite-postgres|postgres-redis")
def test_moved_jobs_run_in_the_target(urls: tuple[str, str]) -> None:
    source, target = urls
    fill(source, 3)
    move(source, target)
    failures: list[tuple[str, str, bool]] = []
    with shop(target) as app:

        @app.on_failure
        def note(job: Job[object], failure: FailedAttempt) -> None:
            failures.append((job.task, failure.reason, failure.final))

        app.resume("mail")
        ran = [str(event) for event in app.drain()]
        assert ran.count("ran shop.receipt") == 3
        assert ran.count("ran shop.export") == 1
        assert "ran shop.call" not in ran  # its rate limit allows the next start in an hour, in either store
        [lost] = app.jobs(task="shop.export", status="failed")
        assert "worker lost: the lease of lost one" in str(lost.row.reason)
        assert failures == [("shop.export", str(lost.row.reason), True)]
        assert app.store.workers() == []


def test_pauses_and_unique_keys_apply_in_the_target(urls: tuple[str, str]) -> None:
    source, target = urls
    fill(source, 3)
    move(source, target)
    with shop(target) as app:
        [there] = app.jobs(key="k0")
        assert app.tasks["shop.receipt"].using(key="k0").enqueue(0).id == there.id
        assert {queue.name for queue in app.queues() if queue.paused} == {"mail", "bills"}
        assert not [event for event in app.drain() if "receipt" in str(event)]


def test_an_empty_store_is_moved_too(urls: tuple[str, str]) -> None:
    source, target = urls
    with shop(source) as app:
        app.declare()
    moved = move(source, target)
    assert (moved.total, moved.loaded, moved.differences, moved.digest) == (0, 0, [], "0" * 32)
    with opened(target) as store:
        assert "shop.charge" in [task.name for task in store.declarations()]


def test_a_move_keeps_the_tasks_and_pauses_of_the_target(files: tuple[str, str]) -> None:
    source, target = files
    some(source)
    with Rota(target) as app:
        app.task(name="shop.new")(lambda: None)
        app.declare()
        app.pause("slow")
    assert move(source, target).differences == []
    with opened(target) as store:
        assert [task.name for task in store.declarations()] == ["shop.new"]
        assert [pause.queue for pause in store.pauses()] == ["slow"]


@pytest.mark.slow
def test_jobs_are_moved_through_a_pooler(files: tuple[str, str], postgres_server: PostgresServer, small_pages: None) -> None:
    fill(files[0], 5)
    with postgres_server.schema() as direct, running_pgbouncer(postgres_server.directory, default_pool_size=1) as bouncer:
        [schema] = parse_qs(urlsplit(direct).query)["schema"]
        pooled = bouncer.url(schema=schema)
        assert move(files[0], pooled).differences == []
        assert move(pooled, files[1]).differences == []
        with Rota(direct) as app, pytest.raises(StoreError, match=r"were moved to .*new\.db"):
            app.send("shop.some", 1)
    assert contents(files[1]) == contents(files[0])


def test_the_target_of_a_move_can_be_the_source_of_another(files: tuple[str, str], tmp_path: Path) -> None:
    source, target = files
    fill(source, 2)
    move(source, target)
    third = f"sqlite:///{tmp_path / 'third.db'}"
    assert move(target, third).digest == digest(source)


# Prints how many jobs the first page had, and by how many megabytes the process grew after that.
MOVING = """
import resource, sys
from rota.admin.transfer import move
from rota.stores.sql.transfer import store as sql_transfer
from rota.stores.redis.transfer import store as redis_transfer

sql_transfer._MAX_BATCH_CHARACTERS = redis_transfer._MAX_REPLY_BYTES = 1024 * 1024
pages = []
peak = lambda: resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
assert not move(*sys.argv[1:], lambda stage: pages.append((stage.jobs, peak()))).differences
(first, before), *_ = pages
print(first, peak() - before)
"""


@pytest.mark.full(unless="redis-sqlite")
def test_memory_stays_bounded(urls: tuple[str, str]) -> None:
    source, target = urls
    heavy = '{"a":"' + "ü" * 100_000 + '"}'
    with opened(source) as store:
        store.insert([NewJob(new_id(), "shop.heavy", "default", heavy) for _ in range(250)])
    ended = run([sys.executable, "-c", MOVING, source, target], stdout=PIPE, text=True, timeout=100, check=True)
    first, grown = map(float, ended.stdout.split())
    assert first <= 10
    assert grown < 8  # of 25, which all of them are
