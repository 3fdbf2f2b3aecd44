"""Enqueues the runs of stored schedules. Every worker tries each run, and the store lets one succeed."""

from __future__ import annotations

import logging
from collections.abc import Container
from contextlib import ExitStack, suppress
from contextvars import Context, copy_context
from functools import partial
from typing import Any

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, to_datetime
from rota._utils.ids import new_id
from rota.errors import ConfigError
from rota.model import NewJob, ScheduledRun, ScheduleKey, StoredSchedule
from rota.rules.schedules import advance_due, with_run
from rota.stores.base import ExtendedStore
from rota.stores.base.extended import Locked
from rota.stores.shared.batches import MAX_CHARACTERS
from rota.tasks.enqueue_hooks import HookedEnqueue
from rota.tasks.hooks import Hooks
from rota.tasks.metadata import with_schedule

log = logging.getLogger("rota")
_BATCH = 250
_MAX_WARNINGS = 1_000


class StoredSchedules:
    """Used by one thread at a time."""

    def __init__(self, hooks: Hooks, max_payload: int) -> None:
        self._hooks = hooks
        self._max_payload = max_payload
        self._passed = 0
        """How many due schedules this round has left as they were: they are locked, or another worker is faster."""
        self._advanced = False
        self._warned: set[ScheduleKey] = set()

    def step(self, store: ExtendedStore, declared: Container[ScheduleKey], now: Micros | None) -> Micros | None:
        """Advance a batch of the due schedules. Return the time until the next is due, or zero to be called again now."""
        page = store.due_schedules(_BATCH, self._passed, now)
        runs = [run for each in page.due if (run := self._next_run(each, each.key in declared, page.now)) is not None]
        advanced = self._enqueue(store, runs, now) if runs else 0
        self._advanced |= advanced > 0
        self._passed += len(page.due) - advanced
        if len(page.due) == _BATCH:
            return 0
        passed, again = self._passed, self._advanced
        self._passed, self._advanced = 0, False
        if again:
            return 0
        waits = [] if page.next_at is None else [page.next_at - page.now]
        return min([SECOND, *waits] if passed else waits, default=None)

    def _next_run(self, schedule: StoredSchedule, is_declared: bool, now: Micros) -> ScheduledRun | None:
        try:
            step = advance_due(schedule.state, schedule.catch_up, now)
        except ConfigError as error:  # this worker lacks its time zone
            self._warn(schedule, f"is left to other workers: {error}")
            return None
        if is_declared:
            self._warn(schedule, "is skipped, because the code declares a schedule of that name: delete the stored one")
        if step.run_at is None or is_declared:
            return ScheduledRun(schedule, step.row, None)
        job = scheduled_job(schedule.job, schedule.state.name, step.run_at)
        return ScheduledRun(schedule, with_run(step.row, step.run_at, job.id), job)

    def _enqueue(self, store: ExtendedStore, runs: list[ScheduledRun], now: Micros | None) -> int:
        """Return how many of the schedules advanced."""
        middle = len(runs) // 2
        size = sum(len(run.before.job.args) + len(run.before.job.context or "") for run in runs)
        if not middle or size <= MAX_CHARACTERS:  # a store refuses a request that is too large
            with suppress(Locked):  # an open transaction holds the key of one job, and must not delay the others
                return self._enqueue_together(store, runs, now)
        return self._enqueue(store, runs[:middle], now) + self._enqueue(store, runs[middle:], now) if middle else 0

    def _enqueue_together(self, store: ExtendedStore, runs: list[ScheduledRun], now: Micros | None) -> int:
        with ExitStack() as stack:
            hooked: dict[ScheduleKey, HookedEnqueue] = {}
            stamped = list(runs)
            for at, run in enumerate(runs if self._hooks.has_enqueue else ()):
                if run.job is not None:
                    call = HookedEnqueue(self._hooks, self._max_payload, run.job.task, run.job, schedule=run.after.name)
                    context = copy_context()  # the hooks of one run must not see what those of another have set
                    hooked[run.before.key] = context.run(call.__enter__)
                    stack.push(partial(_exit_in, context, call))
                    stamped[at] = replace(run, job=call.stamp(run.job))
            advanced = store.enqueue_runs(stamped, now)
            for key, call in hooked.items():
                call.stored([inserted] if (inserted := advanced.get(key)) else [])
        for run in runs:
            before, after = run.before.state, run.after
            label = f"schedule {after.name} of {after.task}"
            if run.before.key in advanced and (missed := after.missed - before.missed):
                log.warning("%s missed %d of its runs since %s", label, missed, to_datetime(before.next_at))
            if (inserted := advanced.get(run.before.key)) is not None and inserted.existed:
                log.info("%s enqueues no job: unfinished job %s has its unique key", label, inserted.id)
        return len(advanced)

    def _warn(self, schedule: StoredSchedule, problem: str) -> None:
        if schedule.key not in self._warned and len(self._warned) < _MAX_WARNINGS:
            self._warned.add(schedule.key)
            log.warning("the stored schedule %s of %s %s", schedule.state.name, schedule.state.task, problem)


def _exit_in(context: Context, call: HookedEnqueue, *error: Any) -> None:
    context.run(call.__exit__, *error)


def scheduled_job(template: NewJob, name: str, run_at: Micros) -> NewJob:
    """Return the job of one run of a schedule."""
    return replace(template, id=new_id(), run_at=run_at, context=with_schedule(template.context, name, run_at))
