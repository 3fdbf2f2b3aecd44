"""Stores schedules in SQL. Each update is a compare-and-swap, and a scheduled run's job is inserted atomically with it."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import asdict, replace

from rota._utils.clock import Micros
from rota.model import (
    DueSchedules,
    Inserted,
    NewJob,
    ScheduleChange,
    ScheduledRun,
    ScheduleKey,
    ScheduleRecords,
    ScheduleRow,
    StoredSchedule,
)
from rota.stores.base.dialect import Call, Params, Steps
from rota.stores.shared.schedules import decode_all, encode, revised
from rota.stores.sql.database import Database, Run, run_steps
from rota.stores.sql.insert import add, key_order
from rota.stores.sql.rows import as_json


def schedules(database: Database, now: Micros | None) -> tuple[Micros, list[ScheduleRow]]:
    """`Store.schedules`."""
    found = database.read("schedules", {"now": now})
    return found[0][0], [ScheduleRow(*fields) for _, *fields in sorted(found, key=tuple) if fields[0] is not None]


def put(database: Database, changes: Sequence[tuple[ScheduleRow | None, ScheduleRow]]) -> list[bool]:
    """`Store.put_schedules`."""
    return [bool(done) for done in database.send([_swap(*change) for change in changes])] if changes else []


def fire(database: Database, before: ScheduleRow, after: ScheduleRow, job: NewJob, now: Micros | None) -> Inserted | None:
    """`Store.fire`."""
    return database.transaction(lambda run: add(run, [job], now)[0] if run(*_swap(before, after)) else None)


def load(database: Database, lock_id: str, rows: Sequence[ScheduleRow]) -> None:
    """`Store.load_schedules`."""

    def write(run: Run) -> None:
        for row in rows:
            run("delete_schedule", {"task": row.task, "name": row.name})
            run("add_schedule", asdict(row))

    database.under_transfer_lock(lock_id, write)


def change(database: Database, key: ScheduleKey, change: ScheduleChange, now: Micros | None) -> bool:
    """`ExtendedStore.change_schedule`."""
    return database.transaction(lambda run: run_steps(run, change_steps(key, change, now)), index_scans=True)


def change_steps(key: ScheduleKey, change: ScheduleChange, now: Micros | None) -> Steps[bool]:
    """The steps of `change`, to run on any connection. No worker can enqueue a run until their transaction ends."""
    named = {"task": key[0], "name": key[1]}
    while True:
        texts = [text for (text,) in (yield "lock_stored_schedule", named)]
        [[at, *fields]] = yield "declared_schedule", named | {"now": now}
        before = ScheduleRecords(None if fields[0] is None else ScheduleRow(*fields), next(iter(decode_all(texts)), None))
        after = change(before, at)
        if after.declared != before.declared:
            if after.declared is None:
                yield "delete_schedule", named
            elif not (yield _swap(before.declared, after.declared)):
                continue  # a worker has advanced it meanwhile
        if after.stored is None and texts:
            yield "delete_stored_schedule", named
        elif after.stored is not None and not texts:
            if not (yield "add_stored_schedule", _columns(revised(after.stored))):
                continue  # another transaction has added it meanwhile
        elif after.stored is not None and after.stored != before.stored:
            yield "update_stored_schedule", _columns(revised(after.stored))
        elif after.declared == before.declared:
            return False
        yield "notify_enqueued", {}
        return True


def keys(database: Database, limit: int, after: ScheduleKey) -> list[ScheduleKey]:
    """`ExtendedStore.schedule_keys`."""
    return [(task, name) for task, name in database.read("schedule_keys", {"task": after[0], "name": after[1], "limit": limit})]


def stored(database: Database, keys: Sequence[ScheduleKey]) -> list[StoredSchedule]:
    """`ExtendedStore.stored_schedules`."""
    return decode_all(text for (text,) in database.read("stored_schedules", {"entries": as_json(keys)})) if keys else []


def due(database: Database, limit: int, skip: int, now: Micros | None) -> DueSchedules:
    """`ExtendedStore.due_schedules`."""
    found = database.read("due_schedules", {"limit": limit, "many": skip, "now": now})
    schedules = decode_all(text for *_, text in found if text is not None)
    return DueSchedules(found[0][0], sorted(schedules, key=lambda each: each.state.next_at), found[0][1])


def enqueue_runs(database: Database, runs: Sequence[ScheduledRun], now: Micros | None) -> dict[ScheduleKey, Inserted | None]:
    """`ExtendedStore.enqueue_runs`."""
    advanced = [(run, revised(replace(run.before, state=run.after))) for run in runs]
    entries = [(*new.key, run.before.revision, new.state.next_at, new.revision, encode(new)) for run, new in advanced]

    def write(query: Run) -> dict[ScheduleKey, Inserted | None]:
        swapped = {revision for (revision,) in query("swap_stored_schedules", {"entries": as_json(entries)})}
        done = [run for run, new in advanced if new.revision in swapped]
        jobs = sorted((run.job for run in done if run.job is not None), key=key_order)
        inserted = dict(zip((job.id for job in jobs), add(query, jobs, now) if jobs else (), strict=True))
        return {run.before.key: None if run.job is None else inserted[run.job.id] for run in done}

    return database.transaction(write, index_scans=True)


def load_stored(database: Database, lock_id: str, schedules: Sequence[StoredSchedule]) -> None:
    """`ExtendedStore.load_stored_schedules`."""

    def write(run: Run) -> None:
        for columns in map(_columns, schedules):
            if not run("add_stored_schedule", columns):
                run("update_stored_schedule", columns)

    database.under_transfer_lock(lock_id, write)


def _columns(schedule: StoredSchedule) -> Params:
    task, name = schedule.key
    return {
        "task": task,
        "name": name,
        "next_at": schedule.state.next_at,
        "revision": schedule.revision,
        "data": encode(schedule),
    }


def _swap(before: ScheduleRow | None, after: ScheduleRow) -> Call:
    if before is None:
        return "add_schedule", asdict(after)
    return "swap_schedule", asdict(after) | {"read_cron": before.cron, "read_zone": before.zone, "read_next_at": before.next_at}
