"""Resources that open for each job, async contexts of `wrap_jobs`, and the errors of hooks on a job's page."""

from __future__ import annotations

import asyncio
import logging
import threading
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar, copy_context

import pytest

from execution import job_resource_tasks
from rota import Abandon, Blueprint, ConfigError, LeaseLost, ResourceError, Rota, Snooze, current_job
from rota.admin.steps.waits import marks_of
from support.hook_helpers import sync_and_async_tasks, work
from support.patience import PATIENCE
from support.workers import eventually


def tracked(app, events, name="db", *, is_async=False, fails=None):
    """Return a per-job resource that notes how it opens and closes."""

    def plain():
        if fails == "open":
            raise OSError(f"{name} is down")
        events.append(f"open {name}")
        try:
            yield object()
        except BaseException as error:
            events.append(f"roll back {name}: {type(error).__name__}")
            raise
        if fails == "close":
            raise OSError(f"{name} cannot commit")
        events.append(f"commit {name}")

    async def awaited():
        await asyncio.sleep(0)
        with contextmanager(plain)() as value:
            yield value
            await asyncio.sleep(0)

    return app.resource(per="job")(awaited if is_async else plain)


def using(app, resource, then=lambda: None, *, is_async, **options):
    async def awaited() -> None:
        assert await resource.aget() is resource.get()
        then()

    def plain() -> None:
        assert resource.get() is resource.get()
        then()

    return app.task(name="use", **{"max_attempts": 1} | options)(awaited if is_async else plain)


def raises(error):
    def call():
        raise error

    return call


def warnings_of(app, job):
    return marks_of(app.store, job.refresh().row).warnings


both = pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])


@both
def test_a_per_job_resource_opens_once_in_each_job_that_uses_it(here, is_async):
    events = []
    task = using(here, tracked(here, events, is_async=is_async), is_async=is_async)
    assert work(here, here.task(name="other")(lambda: None)) == "succeeded"
    assert events == []
    assert [work(here, task), work(here, task)] == ["succeeded"] * 2
    assert events == ["open db", "commit db"] * 2


@both
@pytest.mark.parametrize("with_hooks", [False, True])
@pytest.mark.parametrize(("fails", "reason"), [("open", "db is down"), ("close", "db cannot commit")])
def test_an_error_of_the_resource_fails_the_attempt_and_cancels_the_followers(memory, is_async, with_hooks, fails, reason):
    seen = []
    if with_hooks:

        @memory.around
        def watch(job):
            try:
                yield
            except OSError as error:
                seen.append(str(error))
                raise

    job = using(memory, tracked(memory, [], is_async=is_async, fails=fails), is_async=is_async).enqueue()
    follower = memory.task(name="confirm")(lambda: None).using(after=job).enqueue()
    memory.drain()
    assert (job.refresh().status, job.reason, follower.refresh().status) == ("failed", reason, "cancelled")
    assert seen == [reason] * with_hooks


@both
@pytest.mark.parametrize("error", [ValueError("no"), Snooze(60), StopIteration()], ids=lambda error: type(error).__name__)
def test_a_per_job_resource_sees_the_tasks_exception(memory, is_async, error):
    events = []
    work(memory, using(memory, tracked(memory, events, is_async=is_async), raises(error), is_async=is_async))
    expected = "RuntimeError" if is_async and isinstance(error, StopIteration) else type(error).__name__
    assert events == ["open db", f"roll back db: {expected}"]


def test_a_per_job_resource_can_replace_an_error_but_not_swallow_it(memory):
    @memory.resource(per="job")
    def db():
        try:
            yield
        except KeyError:
            raise Abandon("a duplicate") from None
        except ValueError:
            pass

    errors = [ValueError("lost"), KeyError()]
    task = using(memory, db, lambda: raises(errors.pop(0))(), is_async=False)
    assert [work(memory, task), work(memory, task)] == ["failed: lost", "failed: a duplicate"]


def test_resources_close_in_reverse_and_a_failed_commit_rolls_back_the_rest(memory):
    events = []
    first, second = tracked(memory, events, "first"), tracked(memory, events, "second", fails="close")
    assert work(memory, using(memory, first, second.get, is_async=False)) == "failed: second cannot commit"
    assert events == ["open first", "open second", "roll back first: OSError"]


def test_concurrent_coroutines_of_a_job_share_a_resource_and_other_jobs_have_their_own(memory):
    events = []
    values = []
    barrier = asyncio.Barrier(2)
    db = tracked(memory, events, is_async=True)

    @memory.task
    async def twice() -> None:
        values.append(set(await asyncio.gather(db.aget(), db.aget())))
        await barrier.wait()

    with memory.beside():
        assert [job.wait(PATIENCE).status for job in twice.enqueue_many([(), ()])] == ["succeeded"] * 2
    assert [len(each) for each in values] == [1, 1]
    assert values[0] != values[1]
    assert events == ["open db"] * 2 + ["commit db"] * 2


def test_a_coroutine_can_await_a_sync_resource(memory):
    events = []
    assert work(memory, using(memory, tracked(memory, events), is_async=True)) == "succeeded"
    assert events == ["open db", "commit db"]


def test_a_resource_that_cannot_close_in_another_asyncio_task_names_the_remedy(memory):
    variable = ContextVar("variable")

    @memory.resource(per="job")
    async def db():
        token = variable.set(1)
        yield
        variable.reset(token)

    @memory.task(max_attempts=1)
    async def opens_in_a_child() -> None:
        await asyncio.gather(db.aget())

    job = opens_in_a_child.enqueue()
    memory.drain()
    assert "ask for it first in the task function" in job.attempts()[0].failure.trace


def test_a_task_that_returns_without_doing_its_work_commits_nothing(memory):
    events = []
    db = tracked(memory, events)
    assert "is synchronous" in work(memory, memory.task(name="t", max_attempts=1)(lambda: db.get() and asyncio.sleep(0)))
    assert events[1].startswith("roll back")


def test_a_coroutine_that_times_out_rolls_back(memory):
    events = []
    db = tracked(memory, events, is_async=True)

    @memory.task(timeout=0.05, max_attempts=1)
    async def hangs() -> None:
        await db.aget()
        await asyncio.Event().wait()

    assert work(memory, hangs).startswith("failed: timed out")
    assert events[1:] in ([], ["roll back db: CancelledError"])  # the timeout may precede the opening


def test_a_thread_that_returns_after_its_timeout_commits_nothing(memory, start_timeout):
    events = []
    go = threading.Event()
    db = tracked(memory, events)
    job = using(memory, db, lambda: (start_timeout(), go.wait(PATIENCE)), is_async=False, timeout=0.2).enqueue()
    with memory.beside():
        assert job.wait(PATIENCE).status == "failed"
        go.set()
        eventually(lambda: len(events) == 2)
    assert events == ["open db", f"roll back db: {LeaseLost.__name__}"]


def test_a_batch_call_has_one_resource_for_all_its_items(memory):
    events = []
    db = tracked(memory, events)

    @memory.batch(size=3, wait=0)
    def insert(rows: list[int]) -> None:
        db.get()

    jobs = insert.enqueue_many([(1,), (2,), (3,)])
    memory.drain()
    assert ([job.refresh().status for job in jobs], events) == (["succeeded"] * 3, ["open db", "commit db"])


@pytest.mark.slow
def test_an_isolated_task_closes_the_resource_in_its_own_process():
    with job_resource_tasks.app as app:
        assert work(app, job_resource_tasks.write) == "failed: the commit failed"


@both
def test_an_override_replaces_a_per_job_resource(memory, is_async):
    events = []
    db = tracked(memory, events, is_async=is_async)
    with db.override("the test's"):
        assert (work(memory, using(memory, db, is_async=is_async)), db.get()) == ("succeeded", "the test's")
    assert events == []


def test_an_eager_job_inside_another_jobs_step_has_its_own_resource():
    app = Rota(eager=True)
    events = []
    db = tracked(app, events)
    inner = using(app, db, is_async=False)
    app.task(name="outer")(lambda: current_job().step("s", lambda: db.get() and inner.enqueue().id)).enqueue()
    assert events == ["open db"] * 2 + ["commit db"] * 2


def test_a_resource_that_a_hook_opens_outlasts_that_hook(memory):
    events = []
    db, own = tracked(memory, events), tracked(memory, events, "own")

    @memory.around
    def audit(job):
        session = db.get()
        yield
        events.append(f"audit {db.get() is session}")

    assert work(memory, using(memory, db, own.get, is_async=False)) == "succeeded"
    assert events == ["open db", "open own", "commit own", "audit True", "commit db"]


@both
def test_a_hook_after_the_job_has_its_own_resource(memory, is_async):
    events = []
    db = tracked(memory, events, is_async=is_async)

    async def awaited(job, failure):
        await db.aget()

    memory.on_failure(awaited if is_async else lambda job, failure: db.get())
    work(memory, using(memory, db, raises(ValueError()), is_async=is_async))
    assert events == ["open db", "roll back db: ValueError", "open db", "commit db"]


def test_a_blueprint_can_declare_a_per_job_resource(memory):
    blueprint = Blueprint()
    events = []
    task = using(blueprint, tracked(blueprint, events), is_async=False)
    memory.include(blueprint)
    assert (work(memory, task), events) == ("succeeded", ["open db", "commit db"])


def test_misuse_of_a_per_job_resource_gets_a_clear_error(memory):
    db = tracked(memory, [], is_async=True)
    scopes = []
    plain, awaited = sync_and_async_tasks(memory, db.get, max_attempts=1)
    assert "is async: make the task, step or hook an async function, and write `await" in work(memory, plain)
    assert "is async: write `await" in work(memory, awaited)
    assert "an async function" in work(memory, memory.task(name="t", max_attempts=1)(lambda: asyncio.run(db.aget())))
    with pytest.raises(ResourceError, match=r"none is running here.*override"):
        db.get()
    with pytest.raises(ConfigError, match="per='task': pass 'job'"):
        memory.resource(per="task")(lambda: None)

    late = tracked(memory, [])
    for first in (lambda: None, late.get):
        memory.tasks.pop("late", None)
        work(memory, memory.task(name="late")(lambda first=first: scopes.append((first(), copy_context())[1])))
        with pytest.raises(ResourceError, match="has ended"):
            scopes.pop().run(late.get)


@both
@pytest.mark.parametrize("fails", [False, True])
def test_wrap_jobs_takes_an_async_context(memory, is_async, fails):
    session = ContextVar("session")
    seen = []

    @asynccontextmanager
    async def transaction():
        await asyncio.sleep(0)
        token = session.set("open")
        yield
        session.reset(token)
        if fails:
            raise OSError("cannot commit")
        seen.append("commit")

    memory.wrap_jobs(transaction)
    memory.on_success(lambda job, result: seen.append(f"hook {session.get()}"))
    task = sync_and_async_tasks(memory, lambda: seen.append(session.get()), max_attempts=1)[is_async]
    assert work(memory, task) == ("failed: cannot commit" if fails else "succeeded")
    assert seen == (["open"] if fails else ["open", "commit", "hook open", "commit"])


@pytest.mark.all_stores
@pytest.mark.parametrize("job_logs", ["off", "failed"])
def test_the_errors_of_hooks_are_kept_with_the_job(app, job_logs, caplog):
    @app.around
    def commit(job):
        try:
            yield
        finally:
            raise OSError("no commit") from None

    app.on_failure(lambda job, failure: 1 / 0)
    job = app.task(name="t", job_logs=job_logs, retry=False)(
        lambda: logging.getLogger("shop").warning("working") or {}[1]
    ).enqueue()
    with app.beside():
        assert job.wait(PATIENCE).status == "failed"
        eventually(lambda: len(warnings_of(app, job)) == 2)
    around, success = warnings_of(app, job)
    assert "commit raised OSError (see the log), which does not change the job's outcome" in around
    assert "<lambda> raised ZeroDivisionError" in success
    text = "\n".join(line.text for line in job.logs())
    assert (text.count("OSError: no commit"), text.count("ZeroDivisionError: division")) == (1, 1)
    assert ("working" in [line.text for line in job.logs()]) == (job_logs != "off")
    assert "not affected" not in caplog.text


def test_the_error_of_a_failure_hook_is_kept_while_the_job_waits_for_its_retry(memory):
    memory.on_failure(lambda job, failure: 1 / 0)
    job = memory.task(name="t", retry=60)(raises(ValueError())).enqueue()
    memory.drain()
    assert ["ZeroDivisionError" in each for each in warnings_of(memory, job)] == [True]


def test_the_error_of_a_hook_is_kept_with_each_item_of_a_batch(memory):
    @memory.around
    def commit(job):
        try:
            yield
        finally:
            raise OSError("no commit")

    @memory.batch(size=2, wait=0)
    def insert(rows: list[int]) -> None:
        raise Abandon("no table")

    jobs = insert.enqueue_many([(1,), (2,)])
    memory.drain()
    assert [len(warnings_of(memory, job)) for job in jobs] == [1, 1]
