"""`beat_schedule` as Rota's schedules. The scheduler sends each run's task at once, because the run's job may wait for a slot.

The job sends the task only if the scheduler could not.
"""

from __future__ import annotations

import hashlib
import json
import logging
import time
from collections.abc import Callable, Collection
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from celery import schedules
from celery.beat import ScheduleEntry, Scheduler, SchedulingError

from rota import ConfigError, Cron, Every, Rota, __version__, current_job
from rota._utils.clock import to_datetime
from rota.app.app import declare_own_task
from rota.celery import django_connections
from rota.celery.values import store_at, values_at
from rota.model import NewJob
from rota.model.context_facts import SCHEDULE

log = logging.getLogger("rota")

_TASK = "rota.celery.beat"
_SENDING_KEPT = 60.0
"""Seconds after which a job takes over from a scheduler that has died while it was sending."""
_SENT_KEPT = 366 * 86400.0
_KEPT_AFTER_JOB = 3600.0
"""Seconds for which the mark outlasts its job, which the scheduler may come after, or a crash may repeat."""
_PRIORITY = 1_000
"""Above Celery's priorities, so that a backlog does not delay the sending."""
_MICROSECOND = timedelta(microseconds=1)
_CLEANUP = "celery.backend_cleanup"


def declare(celery: Any, rota: Rota, url: str, queue: str | None) -> None:
    """Declare the task that sends entries and, with a `queue` for its jobs, the schedules."""
    entries = entries_of(celery)

    def send_runs(name: str, due: datetime | None, enqueued_at: datetime, waited: timedelta) -> None:
        if (entry := entries.get(name)) is None:
            raise ConfigError(f"this worker's beat_schedule has no entry {name!r}: give the queue's workers the same schedule")
        when = schedules.maybe_schedule(entry["schedule"], app=celery)
        if due and _has_both_days(when) and due.astimezone(celery.timezone).isoweekday() % 7 not in when.day_of_week:
            return
        for run in _runs(when, due):
            _send(celery, name, entry, run, waited + _age(when, run or due, enqueued_at))

    def send(name: str) -> None:
        job = current_job()
        waited = max(timedelta(0), datetime.now(UTC) - job.enqueued_at) if job.scheduled_at else timedelta(0)
        while not _send_once(url, job.id, partial(send_runs, name, job.scheduled_at, job.enqueued_at, waited)):
            time.sleep(0.05)
        values_at(url).expire(f"beat:{job.id}", _KEPT_AFTER_JOB)

    def send_at_once(job: NewJob) -> None:
        """Workers of another version may not know the mark, and would send the run again."""
        if job.task != _TASK or (scheduled := SCHEDULE.read(job.context)) is None:
            return
        try:
            now = store_at(url).health().now
            if all(
                each.version == __version__
                for each in store_at(url).workers()
                if _TASK in each.tasks and each.lease_until > now
            ):
                celery.set_current()
                name = json.loads(job.args)["name"]
                due = to_datetime(scheduled[1])
                with django_connections.renewed():
                    _send_once(url, job.id, partial(send_runs, name, due, to_datetime(now), timedelta(0)))
        except Exception as error:  # noqa: BLE001  # the application's code may raise anything
            log.warning("a run of the beat entry %s is left to its job %s: %r", scheduled[0], job.id, error)

    task = declare_own_task(rota, send, name=_TASK, priority=_PRIORITY)
    if queue is not None:
        for name, entry in entries.items():
            task.using(queue=queue).schedule(timing_of(celery, name, entry), name)
    if rota._core.schedule_registry is not None:
        rota._core.schedule_registry.on_run = send_at_once


def _send_once(url: str, job: str, send: Callable[[], None]) -> bool:
    """Send a job's run unless it has been sent. Return false while another thread or worker is sending it."""
    values = values_at(url)
    key = f"beat:{job}"
    if not values.add(key, b"sending", _SENDING_KEPT):
        return values.get([key]) == [b"sent"]
    try:
        send()
    except BaseException:
        values.delete(key)
        raise
    values.set(key, b"sent", _SENT_KEPT)
    return True


def entries_of(celery: Any) -> dict[str, Any]:
    entries = dict(celery.conf.beat_schedule or {})
    if celery.conf.result_expires and celery.conf.result_backend and not celery.backend.supports_autoexpire:
        cleanup = {"task": _CLEANUP, "schedule": schedules.crontab("0", "4", "*"), "options": {"expires": 12 * 3600}}
        entries.setdefault(_CLEANUP, cleanup)
    return entries


def timing_of(celery: Any, name: str, entry: Any) -> Cron | Every:
    """Return an entry's schedule. Raises `ConfigError` if Rota cannot express it."""
    when = schedules.maybe_schedule(entry["schedule"], app=celery)
    label = name if len(name) <= 100 and name.isprintable() else hashlib.sha256(name.encode()).hexdigest()[:16]
    if type(when) is schedules.crontab and when.nowfun is None:
        # With both day fields, Celery needs both to match and cron either, so the job checks the day of the week.
        weekdays = range(7) if _has_both_days(when) else when.day_of_week
        fields = zip(
            (when.minute, when.hour, when.day_of_month, when.month_of_year, weekdays), (60, 24, 31, 12, 7), strict=True
        )
        texts = [_field(*each) for each in fields]
        if getattr(when, "_orig_minute", None) == "0-59":  # confirms that every minute of an hour is meant
            texts[0] = "0-59"
        return Cron(" ".join(texts), zone=str(celery.timezone), name=label)
    if type(when) is schedules.schedule and not (when.relative or entry.get("relative")) and when.seconds > 0:
        return Every(max(1, int(when.seconds)), name=label)
    raise ConfigError(f"the beat entry {name!r} has the schedule {when!r}, which Rota cannot express: run `celery beat`")


def _runs(when: Any, due: datetime | None) -> list[datetime | None]:
    """Return the times of the runs that one job sends. For an interval with a fraction, it sends them a second ahead."""
    if due is None or type(when) is not schedules.schedule or when.seconds % 1 == 0:
        return [None]
    interval = when.run_every // _MICROSECOND
    start = (int(due.timestamp()) + 1) * 10**6
    first = start + -start % interval
    end = start + max(1, int(when.seconds)) * 10**6
    return [datetime.fromtimestamp(each / 10**6, UTC) for each in range(first, end, interval)]


def _age(when: Any, due: datetime | None, enqueued_at: datetime) -> timedelta:
    """Return how much of a run's `expires` is used when its job is enqueued. It is negative for a run that is sent ahead.

    After a gap, Celery's beat sends one run, with all its time. Rota also sends the earlier runs of a short interval.
    """
    if due is None or type(when) is not schedules.schedule:
        return timedelta(0)
    late = enqueued_at - due
    return timedelta(0) if timedelta(0) <= late < when.run_every else late


def _send(celery: Any, name: str, entry: Any, at: datetime | None, late: timedelta) -> None:
    """Send an entry through Celery's scheduler, where Sentry starts its check-ins. Its `expires` has run for `late` already."""
    options = dict(entry.get("options") or {})
    options["headers"] = dict(options.get("headers") or {})  # both add to them
    if late and isinstance(expires := options.get("expires"), int | float):
        options["expires"] = datetime.now(UTC) - late + timedelta(seconds=expires)
    if at is not None:
        options.setdefault("eta", at + timedelta(seconds=options.pop("countdown", 0)))
    call = {"args": entry.get("args"), "kwargs": entry.get("kwargs"), "options": options}
    scheduler = _Scheduler(celery, lazy=True)
    scheduler.apply_entry(ScheduleEntry(name, entry["task"], schedule=entry["schedule"], app=celery, **call))
    if scheduler.error is not None:
        raise scheduler.error


class _Scheduler(Scheduler):  # type: ignore[misc]
    """Keeps the error that Celery would only log, so that the job is retried."""

    error: BaseException | None = None

    def apply_async(self, *args: Any, **options: Any) -> Any:
        try:
            return super().apply_async(*args, **options)
        except SchedulingError as error:
            self.error = error.__context__ or error
            raise


def _has_both_days(when: Any) -> bool:
    return isinstance(when, schedules.crontab) and len(when.day_of_month) < 31 and len(when.day_of_week) < 7


def _field(values: Collection[int], size: int) -> str:
    return "*" if len(values) == size else ",".join(map(str, sorted(values)))
