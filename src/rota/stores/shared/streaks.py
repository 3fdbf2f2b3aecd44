"""Reads and changes each task's streak (the record of its recent failures), in any store that keeps series."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from msgspec.structs import replace

from rota._utils.ids import new_id
from rota.errors import StoreUnavailable
from rota.model import Filter, SeriesRange, SeriesRow, State
from rota.rules.history.series import STREAKS, STREAKS_VERSION, position_of
from rota.rules.history.streaks import Streak
from rota.stores.base import Store
from rota.stores.shared.series import decoded, encoded, series_table

_MAX_TRIES = 50

Change = Callable[[Mapping[str, Streak]], Mapping[str, Streak | None]]
"""Takes the stored streaks by task, and returns the streaks to write. `None` deletes a streak. It may be called repeatedly."""


def read_streaks(store: Store) -> dict[str, Streak]:
    """Return the streaks by task. Workers without history record no streaks."""
    if (table := series_table(store)) is None:
        return {}
    return {streak.task: streak for streak in table.records(STREAKS, Streak)}


def change_streaks(store: Store, change: Change, tasks: Collection[str] | None = None) -> None:
    """Atomically apply a change to the streaks of these tasks, or by default of all tasks. Raises `StoreError`.

    The write is a compare and swap on a version row. Even a change that alters no streak replaces the version. A concurrent
    change then has to start again, and so also repeats any other reads of the store that it makes. The write is skipped only if
    no streak has changed and the store has no version row or streak yet.
    """
    if (table := series_table(store)) is None:
        return
    if tasks is None:
        ranges = [SeriesRange(STREAKS)]
    else:
        positions = set(map(position_of, tasks))
        ranges = [SeriesRange(STREAKS, at, at) for at in positions]
    for _ in range(_MAX_TRIES):
        _, rows = table.read([SeriesRange(STREAKS_VERSION), *ranges])
        expected = next((row.data for row in rows if row.series == STREAKS_VERSION), None)
        stored = {streak.task: streak for _, streak in decoded(rows, STREAKS, Streak)}
        changed = {position_of(task): new for task, new in change(stored).items() if new != stored.get(task)}
        delete = [SeriesRange(STREAKS, at, at) for at, new in changed.items() if new is None]
        put = [encoded(STREAKS, at, new) for at, new in changed.items() if new is not None]
        if not rows and not changed:
            return
        if table.swap(expected, SeriesRow(STREAKS_VERSION, 0, new_id()), delete, put):
            return
    raise StoreUnavailable("other processes keep changing the record of the tasks' failures: try again")


def dismiss_jobs(store: Store, ids: Collection[str]) -> None:
    """Forget the failures of jobs that someone has retried or deleted. Pruning does not call this."""
    gone = set(ids)

    def without(streak: Streak) -> Streak:
        return replace(streak, failures=tuple(each for each in streak.failures if each.id not in gone))

    change_streaks(store, lambda stored: {task: without(streak) for task, streak in stored.items()})


def dismiss_deleted(store: Store, deleted: Filter) -> bool:
    """Update a task's streak after the jobs that match the filter `deleted` were deleted. Return whether the streak changed.

    If the filter selected all the task's failed jobs, the failures are forgotten. If it selected all the task's cancelled jobs,
    the expiries are forgotten. This also covers the jobs that were pruned earlier.
    """
    # The filter must name a task, and restrict nothing else but the states. A filter without states selects all states.
    if deleted.task is None or deleted != Filter(deleted.states, task=deleted.task):
        return False
    all_failed = not deleted.states or State.FAILED in deleted.states
    all_cancelled = not deleted.states or State.CANCELLED in deleted.states

    def without(streak: Streak) -> Streak:
        return replace(
            streak, failures=() if all_failed else streak.failures, expiries={} if all_cancelled else streak.expiries
        )

    before = read_streaks(store).get(deleted.task)
    if before is None or without(before) == before:
        return False
    change_streaks(store, lambda stored: {task: without(streak) for task, streak in stored.items()}, [deleted.task])
    return True
