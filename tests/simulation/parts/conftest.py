"""The parts of one worker, wired to a real store on virtual time. Each test runs as the kernel's main thread.

A worker checks most guarantees twice, so a whole worker hides a broken check. These tests call each part alone.
"""

from __future__ import annotations

import math
from collections import Counter
from functools import partial
from inspect import signature
from unittest.mock import Mock

import pytest

from rota import Rota
from rota._utils.clock import SECOND, monotonic
from rota.execution.attempt import Attempt
from rota.model import SUCCEEDED, ClaimRequest, Completion, Released, WorkerRow
from rota.tasks.limits.registry import LimitRegistry
from rota.worker import primitives
from rota.worker.dispatch.completer import Completer
from rota.worker.dispatch.fetcher import Fetcher, PendingRequest
from rota.worker.dispatch.limits.requests import LimitRequests
from rota.worker.dispatch.poller import Poller
from rota.worker.dispatch.promoter import Promoter
from rota.worker.dispatch.queue_set import QueueSet
from rota.worker.dispatch.transactional import TransactionalCompletions
from rota.worker.registration import Registration
from rota.worker.shutdown import Shutdown
from rota.worker.slots import Slots
from simulation.kernel import Kernel
from simulation.network import Link, Weather
from simulation.world import LEASE


class Parts:
    """A worker with one task, which has these options. No job runs: `started` collects those that would."""

    def __init__(self, kernel, app, slots=1, function=lambda: None, **options):
        self.kernel, self.sleep, self.app, self.store = kernel, kernel.sleep, app, app.store
        self.task = app.task(function, name="task", **options)
        self.calls, self.started, self.requests = [], [], []
        self.replies = {}
        """Results that replace the store's, by method name."""
        self.link = Link(kernel, "w", self.store, LEASE, self._call, Counter())
        self.link.weather = Weather(latency=0)
        row = WorkerRow(
            primitives.worker_id(),
            "w",
            host="host",
            pid=1,
            queues=["default"],
            tasks=["task"],
            concurrency=slots,
            lease=round(LEASE * SECOND),
            version="0",
            limits=[],
        )
        self.registration = Registration(row)
        self.rejoin()
        self.slots = Slots(slots, primitives.wakeup(), self.started.extend, self.registration.owns)
        self.shutdown = Shutdown(self.slots)
        self.hooks = Mock(enabled=True, backlogged=False)
        self.liveness = Mock(every=math.inf)
        queues = QueueSet(self.link, app.now, monotonic, ["default"], [])
        promoter = Promoter(self.link, app.now, monotonic, 1)
        self.poller = Poller(self.link, self.registration, monotonic, queues, promoter, 1, app._core.limit_registry is not None)
        self.fetcher = Fetcher(app, self.slots, self.registration, self.poller, self.shutdown, self.hooks, self.requests)
        limits = app._core.limit_registry or LimitRegistry()
        used = (self.slots, self.registration, self.poller, self.shutdown, self.fetcher, self.requests)
        self.limit_requests = LimitRequests(limits, *used)
        self.completer = Completer(app, self.link, self.hooks, None)
        self.transactional = TransactionalCompletions(app, self.link, self.completer)

    @property
    def id(self):
        return self.registration.id

    def rejoin(self):
        self.store.join(row := self.registration.new_row(), None)
        self.registration.activate(row, monotonic())

    def claim(self, count=1):
        """Return attempts of this many new jobs, claimed without regard to limits."""
        self.task.enqueue_many([()] * count)
        return [Attempt(job, self.task, self.id) for job in self.store.claim(ClaimRequest(self.id, ("default",), count), None)]

    def hold(self, count=1):
        """Like `claim`, and add them to the slots."""
        self.slots.add(attempts := self.claim(count))
        return attempts

    def write(self, attempt, outcome):
        """Store an outcome without the worker's knowledge."""
        assert self.store.finish(attempt.worker, [Completion(attempt.job.id, attempt.job.claim, outcome)], None).counted

    def rescue_job(self, attempt):
        self.write(attempt, Released("rescued"))

    def commit(self, attempt):
        """Finish a job as its task's transaction would."""
        attempt.note_completion({attempt.job.id: None})
        self.write(attempt, SUCCEEDED)

    def pending_claim(self, size):
        self.requests.append(
            PendingRequest(
                outcomes=[],
                completions=[],
                claim=ClaimRequest(self.id, ("default",), size),
                worker=self.id,
                notifications=0,
                sent_at=0.0,
            )
        )

    def row(self, attempt):
        return self.store.get([attempt.job.id])[0]

    def called(self, name):
        """Return the arguments of each call of a store method."""
        return [args for each, args in self.calls if each == name]

    def _call(self, _link, name, method, args):
        self.calls.append((name, args))
        return self.replies[name] if name in self.replies else method(*args)


@pytest.fixture
def kernel():
    kernel = Kernel(0)
    with kernel.installed():
        yield kernel


@pytest.fixture
def parts(kernel):
    with Rota("memory://", history=False) as app:
        yield partial(Parts, kernel, app)


def pytest_pyfunc_call(pyfuncitem):
    arguments = {name: pyfuncitem.funcargs[name] for name in signature(pyfuncitem.obj).parameters}
    pyfuncitem.funcargs["kernel"].run(partial(pyfuncitem.obj, **arguments))
    return True
