"""Stores schedules in SQL. Each update is a compare-and-swap, and a scheduled run's job is inserted atomically with it.

A declared schedule is defined in code, and the store has only its state, a `ScheduleRow`. A `StoredSchedule` is created at run
time. Both kinds may exist under the same task and name.
"""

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
from rota.stores.base.dialect import Command, Params, Queries, QueryCall
from rota.stores.shared.schedules import decode_all, encode, revised
from rota.stores.sql.database import RunQuery, execute, run_queries
from rota.stores.sql.feature import SqlFeature
from rota.stores.sql.insert import add, key_order
from rota.stores.sql.rows import as_json


class SqlSchedules(SqlFeature):
    def schedules(self, now: Micros | None = None) -> tuple[Micros, list[ScheduleRow]]:
        found = self._database.read("schedules", {"now": now})
        current_time = found[0][0]
        # Every row begins with the same time, so this sorts by task and name. Without schedules, the only row has no task.
        ordered = sorted(found, key=tuple)
        return current_time, [ScheduleRow(task, *fields) for _, task, *fields in ordered if task is not None]

    def put_schedules(self, changes: Sequence[tuple[ScheduleRow | None, ScheduleRow]]) -> list[bool]:
        if not changes:
            return []
        results = self._database.send([_swap(before, after) for before, after in changes])
        return [bool(swapped) for swapped in results]

    def enqueue_periodic(
        self, before: ScheduleRow, after: ScheduleRow, job: NewJob, now: Micros | None = None
    ) -> Inserted | None:
        def write(run: RunQuery) -> Inserted | None:
            if not run(*_swap(before, after)):
                return None
            return add(run, [job], now)[0]

        return self._database.transaction(write)

    def change_schedule(self, key: ScheduleKey, change: ScheduleChange, now: Micros | None = None) -> bool:
        return self._database.transaction(lambda run: run_queries(run, change_queries(key, change, now)), index_scans=True)

    def schedule_keys(self, limit: int, after: ScheduleKey = ("", "")) -> list[ScheduleKey]:
        after_task, after_name = after
        found = self._database.read("schedule_keys", {"task": after_task, "name": after_name, "limit": limit})
        return [(task, name) for task, name in found]

    def stored_schedules(self, keys: Sequence[ScheduleKey]) -> list[StoredSchedule]:
        if not keys:
            return []
        found = self._database.read("stored_schedules", {"entries": as_json(keys)})
        return decode_all(text for (text,) in found)

    def due_schedules(self, limit: int, skip: int = 0, now: Micros | None = None) -> DueSchedules:
        found = self._database.read("due_schedules", {"limit": limit, "many": skip, "now": now})
        schedules = decode_all(text for *_, text in found if text is not None)
        current_time, next_run, _ = found[0]
        return DueSchedules(current_time, sorted(schedules, key=lambda each: each.state.next_at), next_run)

    def enqueue_runs(self, runs: Sequence[ScheduledRun], now: Micros | None = None) -> dict[ScheduleKey, Inserted | None]:
        # Each scheduled run is paired with its schedule as it will be after that run.
        advanced = [(each, revised(replace(each.before, state=each.after))) for each in runs]
        entries = [(*new.key, each.before.revision, new.state.next_at, new.revision, encode(new)) for each, new in advanced]

        def write(query: RunQuery) -> dict[ScheduleKey, Inserted | None]:
            # A schedule is advanced only if it still has the revision that was read. The query returns the new revisions.
            swapped = {revision for (revision,) in query("swap_stored_schedules", {"entries": as_json(entries)})}
            done = [each for each, new in advanced if new.revision in swapped]
            jobs = sorted((each.job for each in done if each.job is not None), key=key_order)
            results = add(query, jobs, now) if jobs else []
            inserted = dict(zip((job.id for job in jobs), results, strict=True))
            return {each.before.key: None if each.job is None else inserted[each.job.id] for each in done}

        return self._database.transaction(write, index_scans=True)

    def load_stored_schedules(self, lock_id: str, schedules: Sequence[StoredSchedule]) -> None:
        def write(run: RunQuery) -> None:
            for columns in map(_columns, schedules):
                if not run("add_stored_schedule", columns):
                    execute(run, "update_stored_schedule", columns)

        self._database.under_transfer_lock(lock_id, write)

    def load_schedules(self, lock_id: str, schedules: Sequence[ScheduleRow]) -> None:
        def write(run: RunQuery) -> None:
            for row in schedules:
                execute(run, "delete_schedule", {"task": row.task, "name": row.name})
                execute(run, "add_schedule", asdict(row))

        self._database.under_transfer_lock(lock_id, write)


def rows_query(key: ScheduleKey) -> QueryCall:
    """Return a query whose rows show any change to this schedule."""
    task, name = key
    return "schedule_rows", {"task": task, "name": name}


def change_queries(key: ScheduleKey, change: ScheduleChange, now: Micros | None) -> Queries[bool]:
    """Yield the queries of `change_schedule`, to run on any connection. Returns whether anything changed.

    No worker can enqueue a run of the schedule until the transaction ends. The loop repeats only if another transaction has
    written the schedule in between.
    """
    task, name = key
    named = {"task": task, "name": name}
    while True:
        texts = [text for (text,) in (yield "lock_stored_schedule", named)]
        [[current_time, *fields]] = yield "declared_schedule", named | {"now": now}
        declared = None if fields[0] is None else ScheduleRow(*fields)  # null fields mean no declared schedule
        # `stored` is also `None` if the row is corrupt. So below, `texts` shows whether the row exists.
        stored = next(iter(decode_all(texts)), None)
        before = ScheduleRecords(declared, stored)
        after = change(before, current_time)
        if after.declared != before.declared:
            if after.declared is None:
                yield Command("delete_schedule", named)
            elif not (yield _swap(before.declared, after.declared)):
                continue  # a worker has advanced the schedule meanwhile
        if after.stored is None and texts:
            yield Command("delete_stored_schedule", named)
        elif after.stored is not None and not texts:
            if not (yield "add_stored_schedule", _columns(revised(after.stored))):
                continue  # another transaction has added it meanwhile
        elif after.stored is not None and after.stored != before.stored:
            yield Command("update_stored_schedule", _columns(revised(after.stored)))
        elif after.declared == before.declared:
            return False  # neither the stored nor the declared schedule has changed
        yield Command("notify_enqueued", {})
        return True


def _columns(schedule: StoredSchedule) -> Params:
    task, name = schedule.key
    return {
        "task": task,
        "name": name,
        "next_at": schedule.state.next_at,
        "revision": schedule.revision,
        "data": encode(schedule),
    }


def _swap(before: ScheduleRow | None, after: ScheduleRow) -> QueryCall:
    """Return the query that adds a declared schedule, or updates a schedule that is still as in `before`.

    The query returns a row if it has written the schedule.
    """
    if before is None:
        return "add_schedule", asdict(after)
    return "swap_schedule", asdict(after) | {"read_cron": before.cron, "read_zone": before.zone, "read_next_at": before.next_at}
