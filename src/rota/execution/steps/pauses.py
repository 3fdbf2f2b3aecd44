"""Stops a job of a `pausable` task between its steps."""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import suppress
from typing import cast

from rota._utils.clock import monotonic
from rota.errors import StoreError
from rota.execution.steps.errors import is_cancellation
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.run import Run, StepCall
from rota.rules.limits.partitions import BadKey
from rota.rules.queues.pauses import is_queue_paused, pause_name
from rota.tasks.app_protocol import App

_LOOK_INTERVAL = 1.0
"""The least seconds between two looks at the pauses. The job's claim counts as the first. Workers look as often."""
_POLL_INTERVAL = 0.05


class Pauses:
    """Looks whether the job's queue, its task or one of its limit partitions is paused."""

    def __init__(self, run: Run, journal: Journal, replay: Replay) -> None:
        self._run = run
        self._journal = journal
        self._replay = replay
        self._app = cast(App, run.client.app)
        # A test's steps take no time, so they would all begin before the first look.
        is_test = self._app.clock is not None or run.client.replays_strict_tasks
        self._interval = 0.0 if is_test else _LOOK_INTERVAL
        self._stop_at: float | None = None
        """The result of the last `_look`."""

    async def check(self, call: StepCall, *, may_wait: Callable[[], bool], in_block: bool = False) -> None:
        """End the run before this new step or wait, if the job is paused and no work would have to be repeated.

        While other steps run, the call waits for their end or for the resume. If it may not wait, it goes on.
        """
        run = self._run
        if call.outer is not None or run.rehearsed is not None or self._app.eager:
            return
        with suppress(StoreError):  # a later step looks again
            if await self._time_to_stop(call) is not None and self._replay.is_running:
                if not may_wait():
                    return
                await self._wait_for_steps(call)
            stop_at = self._stop_at
            if stop_at is None or (in_block and await run.io(call, self._has_uncommitted_step)):
                return
            run.attempt.pause()
            await _sleep_until(run, call, stop_at)
            run.stop()

    async def _wait_for_steps(self, call: StepCall) -> None:
        """Wait until no step runs, the pause is over, or a timeout of the job or around this call would make it a failure."""
        run = self._run
        until = run.latest_end(monotonic()) or math.inf
        try:
            while self._replay.is_running and monotonic() < until and await self._time_to_stop(call) is not None:
                await _sleep_until(run, call, monotonic() + _POLL_INTERVAL)
                run.check_not_stopped()
        except BaseException as error:
            if not is_cancellation(error) or run.attempt.interrupted:
                raise
            run.attempt.pause()
            run.stop()

    async def _time_to_stop(self, call: StepCall) -> float | None:
        """Return the result of the last `_look`, after a new one if that is due."""
        run = self._run
        looked_at = run.earlier.pauses_read_at or (run.attempt.started or 0) / 1e9
        if monotonic() >= looked_at + self._interval:
            run.earlier.pauses_read_at = monotonic()
            self._stop_at = await run.io(call, self._look)
        return self._stop_at

    def _look(self) -> float | None:
        """Return when to release the job, from `monotonic`, or `None` if it is not paused."""
        app, job = self._app, self._run.job
        paused = app.store.paused(app.now()).queues
        now = monotonic()
        if is_queue_paused(job.queue, paused) or self._has_paused_partition():
            return now
        if pause_name(job.task) in paused:
            # The store does not enforce this pause. A worker that has yet to read it would claim the job again, and go on.
            return min(now + self._interval, self._run.latest_end(now) or math.inf)
        return None

    def _has_paused_partition(self) -> bool:
        app, job = self._app, self._run.job
        if (registry := app._core.limit_registry) is None:
            return False
        try:
            partitions = [(each.limit, each.key) for each in registry.partitions(job.task, job.args, job.context)]
        except BadKey:  # the function gave a key for the claim, so its error must not look like that of a step
            return False
        return bool(partitions) and app.store.is_any_paused(partitions, app.now())

    def _has_uncommitted_step(self) -> bool:
        """Return whether ending the run would roll back a step whose function has run."""
        self._journal.find_committed()
        return any(self._journal.value(step) is None for step in list(self._journal.postponed))


async def _sleep_until(run: Run, call: StepCall, at: float) -> None:
    await run.pause_while(call, lambda _wake: max(0.0, at - monotonic()) or None)
