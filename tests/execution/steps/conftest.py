"""Fixtures: a monotonic clock that tests move, and the parts of a run."""

import time
from contextlib import contextmanager

import pytest

from rota._utils.clock import virtual_time
from rota.execution.attempt import Attempt
from rota.execution.steps.errors import Errors
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.run import Run, StepCall
from rota.model import ClaimRequest
from rota.rules.steps.replay import read_replay_state
from rota.testing.contract.helpers import join


class Stopwatch:
    seconds = 1000.0


@pytest.fixture
def stopwatch():
    watch = Stopwatch()
    with virtual_time(lambda: round(watch.seconds * 1e9), time.time_ns):
        yield watch


class Parts:
    """The parts of one run, which has read these saved entries."""

    def __init__(self, attempt, saved):
        self.attempt, self.run = attempt, Run(attempt)
        self.journal = Journal(self.run, lambda: None)
        self.journal.saved, self.journal.replay_state = dict(saved), read_replay_state(saved.items())
        self.replay = Replay(self.run, self.journal, strict=False)
        self.errors = Errors(self.run, self.journal, self.replay)

    def call(self, step, flow=None, outer=None):
        """Return a call that has arrived. By default, it is made in an asyncio task of its own."""
        call = StepCall(step, outer, blocking=False, flow=flow or object())
        self.replay.arrive(call, step if step in self.journal.saved else None)
        return call

    @contextmanager
    def running(self, call):
        self.replay.begin_function(call)
        try:
            yield
        finally:
            self.replay.end_function(call)

    def save(self, call):
        self.replay.add(call, call.step, "null")
        self.replay.leave(call)

    def complete(self, step, flow=None):
        with self.running(call := self.call(step, flow)):
            pass
        self.save(call)


@pytest.fixture
def parts(memory):
    """A function that begins a run of one job, as a replay of an earlier run if it is given one."""
    task = memory.task(lambda: None, name="task")
    task.enqueue()
    worker = join(memory.store, now=None)
    [job] = memory.store.finish(worker, [], ClaimRequest(worker, ("default",), 1)).claimed

    def begin(earlier=None):
        attempt = Attempt(job, task, worker)
        attempt.thread_or_task = object()
        return Parts(attempt, {} if earlier is None else earlier.journal.saved)

    return begin
