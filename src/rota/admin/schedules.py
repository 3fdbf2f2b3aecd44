"""Listing the schedules that are stored or that an app declares, and building the job of an extra run."""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota._utils.ids import new_id
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.model import NewJob, ScheduleRow
from rota.rules.cron import Cron, run_times
from rota.rules.schedules import differs, new_schedule, overdue
from rota.stores.base import Store
from rota.tasks.schedules import ScheduleRegistry

Status = Literal["active", "new", "changed", "overdue"]
_UPCOMING = 5


class Schedule(Struct, frozen=True):
    """The schedule of a periodic job, and its status. Times are microseconds since the epoch.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> @app.task(name="tidy")
    ... def tidy() -> None: ...
    >>> tidy.schedule("@daily")
    >>> [(each.task, each.cron, each.status) for each in app.schedules()]
    [('tidy', '0 0 * * *', 'new')]
    >>> app.close()
    """

    task: str
    name: str
    cron: str
    """The active cron expression or, for a new schedule, the declared one."""
    zone: str
    status: Status
    """One of these:

    - `new`: no worker has registered it yet.
    - `overdue`: a scheduled run is at least a minute late.
    - `changed`: this app declares a different expression or time zone from the active one.
    - `active`: none of the above.
    """
    upcoming: list[Micros]
    """The next five run times."""
    last_at: Micros | None
    """The last scheduled run that was enqueued."""
    missed: int
    """The number of scheduled runs missed because no worker was running."""

    @property
    def next_at(self) -> Micros:
        """The next run time."""
        return self.upcoming[0]


def schedules(store: Store, registry: ScheduleRegistry | None, now: Micros | None) -> list[Schedule]:
    """Return all schedules, ordered by task and name. Read-only."""
    present, rows = store.schedules(now)
    unseen = {} if registry is None else {key: entry.cron for key, entry in registry.entries.items()}
    found = [_from_row(row, _status(row, unseen.pop((row.task, row.name), None), present)) for row in rows]
    found += [_from_row(new_schedule(task, cron, "", present), "new") for (task, _), cron in unseen.items()]
    return sorted(found, key=lambda each: (each.task, each.name))


def scheduled_job(registry: ScheduleRegistry | None, task: str, name: str | None) -> NewJob:
    """Return a new job of a declared schedule, due now. Raises `ConfigError` unless exactly one schedule matches."""
    entries = {} if registry is None else registry.entries
    names = sorted(each for of_task, each in entries if of_task == task)
    if not names:
        tasks = ", ".join(sorted({of_task for of_task, _ in entries}))
        hint = f"the tasks with a schedule are {tasks}" if tasks else "use the app that declares it, which has its arguments"
        raise ConfigError(f"this app declares no schedule for task {brief(task)}: {hint}")
    listed = ", ".join(map(repr, names))
    if name is None and len(names) > 1:
        raise ConfigError(f"task {task} has several schedules: pass one of the names {listed}")
    if name is not None and name not in names:
        raise ConfigError(f"task {task} has no schedule named {brief(name)}: its schedules are {listed}")
    return replace(entries[task, names[0] if name is None else name].job, id=new_id())


def _status(row: ScheduleRow, declared: Cron | None, now: Micros) -> Status:
    if overdue(row, now):
        return "overdue"
    return "changed" if declared is not None and differs(declared, row) else "active"


def _from_row(row: ScheduleRow, status: Status) -> Schedule:
    upcoming = [row.next_at]
    with suppress(ConfigError):  # this process may lack a time zone that the workers have
        upcoming += islice(run_times(row.cron, row.zone, row.next_at), _UPCOMING - 1)
    return Schedule(row.task, row.name, row.cron, row.zone, status, upcoming, row.last_at, row.missed)
