"""Each store call fails once, before or after it takes effect: the worker continues and loses no job."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from rota.stores.base import Store
from rota.worker import Worker
from support.execution_log import account, noted
from support.patience import PATIENCE
from support.workers import working

pytestmark = pytest.mark.slow

ONCE = ["declare", "join", "clone", "open_channel", "set_idle", "reconcile", "leave", "heartbeat"]
"""Operations that a worker calls once, or not again in a short life: their first call fails; of the others, the second."""
OPERATIONS = ["post", "answered", "wait", "promote", "queues", "paused", "rescue", *ONCE]
CASES = [
    # What fails before it reaches the store is the same on each. What was done there is not.
    pytest.param(kind, operation, error, after, id=f"{kind}-{operation}-{error.__name__}-{'after' if after else 'before'}")
    for after in (False, True)
    for kind in (("sqlite", "memory", "postgres") if after else ("memory",))
    for error in (StoreUnavailable, RuntimeError)
    for operation in OPERATIONS
    # What keeps a worker from starting for another reason than the store's absence ends it.
    if not (operation in ("declare", "join", "clone") and error is RuntimeError)
    # Nobody would be left to close what was made.
    if not (operation in ("open_channel", "clone") and after)
]
"""A kind of store, an operation, the error that it meets, and whether only when it was done."""


class Faulty:
    """The store, except that the n-th call of one operation raises, having done its work or not."""

    def __init__(self, store: Store, plan: Plan) -> None:
        self._store = store
        self._plan = plan

    def clone(self) -> Faulty:
        return Faulty(self._plan.call("clone", self._store.clone)(), self._plan)

    def open_channel(self) -> Faulty:
        return Faulty(self._plan.call("open_channel", self._store.open_channel)(), self._plan)  # type: ignore[arg-type]

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._store, name)
        return self._plan.call(name, found) if callable(found) else found


class Plan:
    def __init__(self, operation: str, on: int, error: Exception, after: bool) -> None:
        self.operation = operation
        self.left = on
        self.error = error
        self.after = after
        self.happened = threading.Event()
        self._lock = threading.Lock()

    def call(self, name: str, operation: Callable[..., Any]) -> Callable[..., Any]:
        if name.removesuffix("_until_needed") != self.operation:  # a Postgres worker's `set_idle`
            return operation

        def failing(*args: Any, **kwargs: Any) -> Any:
            with self._lock:
                self.left -= 1
                now = self.left == 0
            if now and self.after:
                operation(*args, **kwargs)
            if now:
                self.happened.set()
                raise self.error
            return operation(*args, **kwargs)

        return failing


@pytest.mark.parametrize(("store_url", "operation", "error", "after"), CASES, indirect=["store_url"])
@pytest.mark.full(unless="before|postgres.*StoreUnavailable")
def test_a_store_call_that_fails_once_loses_no_job(
    app: Rota, execution_log: Path, operation: str, error: type[Exception], after: bool
) -> None:
    plan = Plan(operation, 1 if operation in ONCE else 2, error("for once"), after)

    @app.task
    def quick() -> None:
        with noted(execution_log):
            pass

    jobs = [*quick.enqueue_many([()] * 30), quick.using(delay=0.1).enqueue()]
    true = app.store
    faulty = Faulty(true, plan)
    if operation == "reconcile":  # a worker reconciles only after it has lost a reply
        faulty = Faulty(faulty, Plan(operation="answered", on=1, error=StoreUnavailable("the reply was lost"), after=True))  # type: ignore[arg-type]
    app._core.lazy_store._store = faulty  # type: ignore[assignment]
    try:
        with working(app, concurrency=2, lease=6, poll=0.2):
            for job in jobs[:10]:
                job.wait(PATIENCE)
            jobs += quick.enqueue_many([()] * 10)
            for job in jobs:
                assert job.wait(PATIENCE).status is State.SUCCEEDED
            if operation != "leave":  # which the worker calls when it stops
                assert plan.happened.wait(PATIENCE)
    finally:
        app._core.lazy_store._store = true
    assert plan.happened.is_set()
    done = account(app, [job.id for job in jobs], execution_log)
    assert done.states == {State.SUCCEEDED: 41}
    assert done.repeated == {}
    assert operation in ("leave", "join") or app.workers() == []


def test_an_outcome_that_the_store_rejects_does_not_end_the_worker(app: Rota) -> None:
    """The store refuses one job's outcome for good; the others' are written."""

    @app.task(keep_result=True)
    def quick(number: int) -> int:
        return number

    class Picky(Faulty):
        def clone(self) -> Picky:
            return Picky(self._store.clone(), self._plan)

        def open_channel(self) -> Picky:
            return Picky(self._store.open_channel(), self._plan)  # type: ignore[arg-type]

        def post(self, worker: str, completions: Any, *rest: Any) -> Any:
            self._bad = any(getattr(end.outcome, "result", None) == "7" for end in completions)
            return None if self._bad else self._store.post(worker, completions, *rest)  # type: ignore[attr-defined]

        def answered(self) -> Any:
            if self._bad:
                raise RuntimeError("not these")
            return self._store.answered()  # type: ignore[attr-defined]

        def finish(self, worker: str, completions: Any, *rest: Any) -> Any:
            if any(getattr(end.outcome, "result", None) == "7" for end in completions):
                raise RuntimeError("not this one")
            return self._store.finish(worker, completions, *rest)

    jobs = quick.enqueue_many([(number,) for number in range(20)])
    true = app.store
    app._core.lazy_store._store = Picky(true, Plan(operation="none", on=0, error=RuntimeError(), after=False))  # type: ignore[assignment]
    try:
        with working(app, concurrency=4):
            for job in jobs:
                job.wait(PATIENCE)
    finally:
        app._core.lazy_store._store = true
    assert [number for number, job in enumerate(jobs) if job.refresh().status != State.SUCCEEDED] == [7]
    assert (jobs[7].status, jobs[8].result()) == (State.FAILED, 8)
    assert jobs[7].row.result is None


class Unavailable(Faulty):
    """The store, which cannot be reached as long as `gone` is set. A call that fails sets `refused`."""

    def __init__(self, store: Store, gone: threading.Event, refused: threading.Event) -> None:
        self._store = store
        self._gone = gone
        self._refused = refused

    def clone(self) -> Unavailable:
        return Unavailable(self._store.clone(), self._gone, self._refused)

    def open_channel(self) -> Unavailable:
        self._refuse_if_gone()
        return Unavailable(self._store.open_channel(), self._gone, self._refused)  # type: ignore[arg-type]

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._store, name)
        if not callable(found) or name == "close":
            return found

        def reach(*args: Any, **kwargs: Any) -> Any:
            self._refuse_if_gone()
            return found(*args, **kwargs)

        return reach

    def _refuse_if_gone(self) -> None:
        if self._gone.is_set():
            self._refused.set()
            raise StoreUnavailable("gone")


@pytest.mark.parametrize("comes_back", [True, False])
def test_a_stop_waits_for_an_unavailable_store_until_the_shutdown_timeout(
    app: Rota, comes_back: bool, caplog: pytest.LogCaptureFixture
) -> None:
    gone, begun, go = threading.Event(), threading.Event(), threading.Event()
    refused = threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    true = app.store
    app._core.lazy_store._store = Unavailable(true, gone, refused)  # type: ignore[assignment]
    worker = Worker(app, shutdown_timeout=PATIENCE if comes_back else 1.5)
    try:
        worker.start()
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
        gone.set()
        go.set()
        assert refused.wait(PATIENCE)
        before = time.monotonic()
        if comes_back:
            threading.Timer(0.5, gone.clear).start()
        worker.stop()
        assert time.monotonic() - before < PATIENCE
    finally:
        app._core.lazy_store._store = true
    assert len(caplog.records) < 40, caplog.text
    assert job.refresh().status is (State.SUCCEEDED if comes_back else State.RUNNING)
