"""What a watcher with the manual's production flags sends in incidents and on healthy days, on the test clock."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from rota import Abandon, Cron, Limit, Retry, Rota, Snooze
from rota._utils.clock import SECOND
from rota.admin import where
from rota.admin.health.alerts.messages import Message, compose
from rota.admin.health.alerts.rules import Policy
from rota.admin.health.alerts.state_file import Saved, StateFile
from rota.admin.health.alerts.watcher import Watcher
from rota.execution.history.recorder import HistoryRecorder
from rota.metrics import exposition
from rota.model import TransferLock
from rota.testing import Clock
from support.app_helpers import claimed, joined

pytestmark = pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # Apprise imports it

HOUR, DAY = 60, 1_440
"""In minutes, like every time in this file."""


class Unsaved(StateFile):
    def save(self, saved: Saved) -> None:
        pass


class Site:
    """A deployment with the task `work`, its watcher, and the target to which that sends."""

    key, label, is_pager, resolves = "", "", True, True

    def __init__(self, stack: ExitStack, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.clock, self.minute = Clock("2030-01-01T00:00:00Z"), 0
        self.max_wait: dict[str | None, str] = {None: "10m"}
        self.error: Exception | None = None
        self.sent: list[tuple[str, int]] = []
        self.marked = 0
        self._stack, self._folder, self.monkeypatch = stack, folder, monkeypatch
        monkeypatch.setattr("rota.admin.health.alerts.watcher.machine_now", lambda: self.minute * 60 * SECOND)

    def start(self, *, app: dict[str, Any] | None = None, **options: Any) -> Any:
        self.app = self._stack.enter_context(Rota("memory://", clock=self.clock, **(app or {})))
        self._watcher = Watcher(
            {"": self.app},
            # No worker process runs here, so a registered one would count as stalled or stuck.
            lambda app: app._core.check(self.max_wait, None, ["stalled", "stuck-queue"], jobs=True, long_lived=True),
            timeout=60,
            policy=Policy(120 * SECOND, 120 * SECOND),
            compose=partial(compose, host="", dashboard=None),
            targets=[self],
            ping=None,
            file=Unsaved(self._folder / "state"),
        )

        @self.app.task(name="work", **{"retry": False, **options})
        def work(fails: bool = False) -> None:
            if fails or self.error:
                raise self.error or OSError("down")

        return work

    def send(self, message: Message, incident: str) -> None:
        self.sent.append((message.title.split(": ", 1)[1], self.minute))

    def run(self, minutes: int, each: Callable[[], object] = int, *, step: int = 1, drains: bool = True) -> None:
        """Let time pass. At every step, `each` acts, the due jobs run, the depth is sampled and the watcher checks."""
        for _ in range(minutes // step):
            self.clock.move(minutes=step)
            self.minute += step
            each()
            if drains:
                self.app.drain()
            self.recorder().flush()
            self._watcher.run_round()

    def recorder(self) -> HistoryRecorder:
        return HistoryRecorder(self.app.store, self.app.store, self.app.now, resends=False)

    def worker(self, *schedules: tuple[str, str], minutes: int = 30 * DAY, queues: list[str] | None = None) -> None:
        """Register a worker whose code has these schedules."""
        id = joined(self.app, minutes * 60, queues)
        recorder = self.recorder()
        recorder.worker = lambda: next(each for each in self.app.store.workers() if each.id == id)
        recorder.schedules = lambda: schedules
        recorder.flush()

    def mark(self) -> None:
        """Count the times of messages from now."""
        self.marked = self.minute


def jobs(work: Any, good: int, bad: int = 0) -> Callable[[], object]:
    return lambda: work.enqueue_many([(True,)] * bad + [(False,)] * good)


def nightly_backup_fails_for_days(site: Site, **app: Any) -> None:
    site.start(app=app).schedule("@daily")
    site.app.drain()
    site.run(DAY, step=DAY)
    site.error = OSError("the target is gone")
    site.run(DAY, step=DAY)
    site.mark()
    site.run(3)
    site.run(4 * DAY, step=DAY // 2)
    site.error = None
    site.run(DAY, step=DAY)
    site.run(3)


def nightly_backup_fails_and_is_not_kept(site: Site) -> None:
    site.start(app={"keep_failed": 0}).schedule("@daily", True)
    site.app.drain()
    site.run(DAY, step=DAY)
    site.mark()
    site.run(3)


def one_of_two_schedules_fails(site: Site) -> None:
    work = site.start(app={"keep_succeeded": 0})
    work.schedule(Cron("0 * * * *", name="orders"))
    work.schedule(Cron("1 * * * *", name="users"))
    site.app.drain()
    site.error = OSError("down")
    site.run(HOUR, step=HOUR)
    site.error = None
    site.mark()
    site.run(4)
    site.run(56, step=56)
    site.run(2)


def provider_goes_down(site: Site, *, retry: object = "10m", **app: Any) -> None:
    work = site.start(app=app, retry=retry)
    site.run(15, jobs(work, 5))
    site.mark()
    site.run(10, jobs(work, 0, 5))


def two_in_five_fail(site: Site, step: int = 1, **app: Any) -> None:
    work = site.start(app=app)
    site.run(30, jobs(work, 10), step=10)
    site.run(HOUR, step=HOUR)
    site.mark()
    site.run(6 * step, jobs(work, 3, 2), step=step)
    site.run(4 * HOUR, jobs(work, 6, 4), step=HOUR)
    site.run(25, jobs(work, 10), step=5)


def all_payouts_fail(site: Site, then: Callable[[Rota], object], days: int = 3, **app: Any) -> None:
    work = site.start(app=app)
    site.run(1, jobs(work, 5))
    site.clock.move(seconds=1)
    site.error = OSError("the bank is down")
    jobs(work, 50)()
    site.app.drain()
    site.mark()
    site.run(6)
    site.run(days * DAY, step=DAY)
    site.error = None
    then(site.app)
    site.run(3)


def provider_is_mostly_down(site: Site) -> None:
    work = site.start(retry="1h")
    site.mark()
    site.run(4, jobs(work, 2, 8))
    site.run(9, jobs(work, 1))


def retries_are_cancelled(site: Site) -> None:
    waiting = site.start(retry="1d").enqueue_many([(True,)] * 5)
    site.mark()
    site.run(3)
    site.run(5 * HOUR, step=HOUR)
    for job in waiting:
        job.cancel()
    site.run(3)


def all_codes_expire(site: Site, **app: Any) -> None:
    work = site.start(app=app, expires=30)
    jobs(work, 5)()
    site.mark()
    site.run(3)
    site.run(DAY, step=DAY // 2)
    site.run(3, jobs(work, 1))


def backlog(site: Site, burst: int, each_minute: int, limit: str | None = None) -> None:
    """Two jobs run in a minute."""
    work = site.start(rate=Limit("2/m", burst=2))
    site.max_wait |= {"default": limit} if limit else {}
    site.worker()
    jobs(work, burst)()
    site.mark()
    site.run(20, jobs(work, each_minute), step=1)


def cooldown_holds_jobs(site: Site) -> None:
    work = site.start(rate="100/s", retry="1h")
    site.worker()
    site.error = Retry(after="1h", limit=True)
    jobs(work, 30)()
    site.mark()
    site.run(16, step=2)


def burst_worker(site: Site, *, returns: bool) -> None:
    work = site.start()
    work.schedule("*/2 * * * *")
    site.max_wait["default"] = "10m"
    site.app.drain()
    site.mark()
    for _ in range(3):
        site.run(5, jobs(work, 1), drains=False)
        if returns:
            site.app.drain()


def bad_uploads(site: Site) -> None:
    work = site.start()
    site.error = Abandon("not an image")
    site.run(3, jobs(work, 1))
    site.run(4)


def rare_task_fails_once(site: Site) -> None:
    jobs(site.start(), 0, 1)()
    site.run(4)
    site.run(DAY, step=DAY // 2)


def scheduled_run_succeeds_when_retried(site: Site) -> None:
    site.start(retry="10m").schedule("@hourly")
    site.app.drain()
    site.error = OSError("busy")
    site.run(HOUR, step=HOUR)
    site.run(4)
    site.error = None
    site.run(12, step=4)


def scheduled_run_fails_and_the_next_succeeds(site: Site) -> None:
    site.start(app={"history": False}).schedule("* * * * *")
    site.app.drain()
    site.error = OSError("busy")
    site.run(1)
    site.error = None
    site.run(4)


def two_in_five_always_fail(site: Site) -> None:
    work = site.start()
    jobs(work, 60, 40)()
    site.app.drain()
    site.run(2 * HOUR, step=2 * HOUR)
    site.run(4, jobs(work, 6, 4))
    site.run(5, jobs(work, 0, 1))


def old_failures_and_a_later_success(site: Site, **app: Any) -> None:
    work = site.start(app=app)
    site.run(1, jobs(work, 0, 3))
    site.run(1, jobs(work, 1))
    site.run(3)
    site.run(4 * HOUR, step=HOUR)
    site.run(60 * DAY, step=20 * DAY)


def queue_is_paused(site: Site) -> None:
    work = site.start()
    site.worker()
    site.app.pause("default")
    site.run(HOUR, jobs(work, 1), step=20)
    site.app.resume("default")
    site.run(4, drains=False)


def deploy(site: Site, *schedules: tuple[str, str], **worker: Any) -> None:
    """The watcher has the old code. No scheduled run is enqueued after the deploy."""
    site.start().schedule("@hourly")
    site.worker(("work", "default"), minutes=1)
    site.run(1)
    site.worker(*schedules, **worker)
    site.run(HOUR - 1, step=HOUR - 1, drains=False)
    site.mark()
    site.run(5, drains=False)


def last_worker_stops(site: Site, task: str, queue: str) -> None:
    """Its queue has no worker, or its task is unknown. Nothing else can be wrong once the job is not due."""
    site.start()
    job = site.app.named(task).using(queue=queue, delay=1_800 * (task != "work")).enqueue()
    site.worker(minutes=6, queues=["default"])
    site.run(10, drains=False)
    job.cancel()
    site.run(3, drains=False)


def problem_is_hidden(site: Site, hide: Callable[[Rota], object]) -> None:
    site.start()
    site.worker()
    site.app.send("old_name")
    site.run(3, drains=False)
    hide(site.app)
    site.run(4, drains=False)


def workers_stop_while_many_fail(site: Site) -> None:
    work = site.start()
    site.max_wait["default"] = "1d"
    site.run(4, jobs(work, 6, 4))
    jobs(work, 1)()
    site.run(3 * HOUR, step=HOUR, drains=False)


def history_is_full(site: Site, *, recovers: bool = False) -> None:
    site.monkeypatch.setattr("rota.rules.history.rollup.MAX_NAMES", 1)
    work = site.start(app=PRUNED)
    other = site.app.task(name="other")(lambda _: None)
    site.run(2, jobs(other, 1))
    site.mark()
    site.run(1, jobs(work, 0, 2 if recovers else 4))
    site.run(6, jobs(work, 50 * recovers, 1 * recovers))
    site.run(3 * HOUR, jobs(other, 1), step=HOUR)


def failed_jobs_are_pruned(site: Site, then: Callable[[Site], object], **app: Any) -> None:
    work = site.start(app={"keep_failed": "1h", **app})
    site.run(1, jobs(work, 0, 3))
    site.run(2)
    site.run(40 * DAY, site.app.purge, step=10 * DAY)
    assert not list(site.app.jobs())
    site.run(1, lambda: then(site))
    site.run(3)


def task_is_removed(site: Site) -> None:
    site.clock.move(hours=1)
    joined(site.app, tasks=["other"])
    site.recorder().flush()


def nightly_run_fails_among_other_jobs(site: Site, nights: int, **app: Any) -> None:
    work = site.start(app=app)
    work.schedule("@daily", True)
    site.app.drain()
    for _ in range(nights):
        site.run(DAY, step=DAY)
        site.mark()
        site.run(4, jobs(work, 1))
        site.clock.move(minutes=-4)
    site.run(4 * HOUR, jobs(work, 1), step=2 * HOUR)


def scheduled_run_is_repeated_by_hand(site: Site) -> None:
    site.start().schedule("@hourly")
    site.app.drain()
    site.error = OSError("down")
    site.run(2 * HOUR, step=HOUR)
    site.error = None
    site.mark()
    site.run(1, lambda: site.app.run_schedule("work"))
    site.run(3)


def run_hangs(site: Site, *, stored: bool = False, by_hand: bool = False, timeout: str | None = None) -> None:
    work = site.start(timeout=timeout).using(key="work")
    (work.save_schedule if stored else work.schedule)(Cron("*/2 * * * *"))
    site.run(5)
    site.mark()
    job = work.enqueue() if by_hand else site.app.run_schedule("work")
    worker, _ = claimed(site.app, DAY * 60)
    site.run(20, step=2)
    job.cancel()
    site.app.store.leave(worker, site.app.now())
    site.run(4, step=2)


def run_never_ends(site: Site, error: Exception, minutes: int, *, stored: bool = False) -> None:
    work = site.start(max_attempts=100).using(key="work")
    (work.save_schedule if stored else work.schedule)(Cron("*/10 * * * *"))
    site.app.drain()
    site.error = error
    site.run(minutes, step=10)
    site.error = None
    site.run(20, step=10)


def mail_waits(site: Site, ahead: int, priority: int = 0, *, late: bool = False) -> None:
    """Two jobs run in a minute."""
    work = site.start().using(priority=priority)
    site.worker()
    jobs(work, ahead)()
    site.mark()
    site.run(min(20, ahead // 2 + 3) + 20 * late, lambda: [site.app.run_one() for _ in range(2)], drains=False)


def two_sequences_halt(site: Site) -> None:
    work = site.start()
    heads = []
    for account in ("ada", "bob"):
        heads.append(work.using(sequence=account, halt=True).enqueue_many([(True,), (False,)])[0])
        site.run(4)
    heads[0].delete()
    site.run(3)


def jobs_poll(site: Site, attempts: int) -> None:
    work = site.start(max_attempts=attempts)
    site.error = Retry(after=60)
    jobs(work, 3)()
    site.run(8)


def jobs_stop_coming(site: Site, then: Callable[[Rota], object], *, retry: object = False, **app: Any) -> None:
    """Most jobs fail, but the last one succeeds."""
    work = site.start(app=app, retry=retry)
    site.run(4, jobs(work, 2, 8))
    site.run(8)
    site.run(3 * HOUR, step=HOUR)
    site.run(1, lambda: then(site.app))
    site.run(2)


def second_schedule_is_overdue(site: Site, *, stored: bool = False) -> None:
    work = site.start()
    other = site.app.task(name="other")(lambda: None) if stored else work
    for task, cron in ((work, Cron("1 * * * *", name="orders")), (other, Cron("11 * * * *", name="users"))):
        (task.save_schedule if stored else task.schedule)(cron)
    site.app.drain()
    site.worker(("work", "orders"), ("work", "users"))
    site.run(16, drains=False)
    site.app.pause_schedule(work, "orders")
    site.run(3, drains=False)


def stored_schedule_loses_its_worker(site: Site) -> None:
    site.start().save_schedule("1 * * * *")
    site.max_wait["default"] = "30m"
    site.worker(minutes=6)
    site.run(12, drains=False)
    site.run(3)


def second_lease_expires(site: Site) -> None:
    jobs(site.start(timeout="1h"), 2)()
    for minutes in (1, 5):
        claimed(site.app, minutes * 60)
    site.run(9, drains=False)


def change_failed(action: str) -> Callable[[Rota], object]:
    return lambda app: app.change_all(action, where("failed"))


FAILING, WORKS = "critical: failing", "resolved: failing"
WAITING, SCHEDULE = "critical: waiting", "critical: schedule"
UNKNOWN, UNSERVED = "critical: unknown-task", "critical: unserved-queue"
STOPPED, RUNS = "critical: stopped-schedule", "resolved: stopped-schedule"
PRUNED = {"keep_succeeded": 0}
AFTER_PRUNING = [(FAILING, 3), (WORKS, 40 * DAY + 6)]
AFTER_IDLING = [(FAILING, 3), (WORKS, 3 * HOUR + 15)]
TWO_SCHEDULES = [(SCHEDULE, 5), (SCHEDULE, 15), ("resolved: schedule", 19)]
LOCK = TransferLock("move", "here", "there", 0, leaving=True)

SITUATIONS: dict[str, tuple[Callable[[Site], None], list[tuple[str, int]]]] = {
    "a nightly backup fails for five days": (nightly_backup_fails_for_days, [(FAILING, 2), (WORKS, 5 * DAY + 5)]),
    "... and successes are not kept": (partial(nightly_backup_fails_for_days, **PRUNED), [(FAILING, 2), (WORKS, 5 * DAY + 5)]),
    "... and failures are not kept": (nightly_backup_fails_and_is_not_kept, [(FAILING, 2)]),
    "one of a task's two schedules fails": (one_of_two_schedules_fails, [(FAILING, 2), (WORKS, 62)]),
    "a provider goes down after healthy traffic": (provider_goes_down, [(FAILING, 3)]),
    "... without history": (partial(provider_goes_down, history=False), [(FAILING, 3)]),
    "... and no job is kept": (partial(provider_goes_down, retry=False, keep_failed=0, **PRUNED), [(FAILING, 3)]),
    "a provider is mostly down, and recovers": (provider_is_mostly_down, [(FAILING, 3), (WORKS, 12)]),
    "40% fail for hours": (two_in_five_fail, [(FAILING, 5), (WORKS, 4 * HOUR + 16)]),
    "... and are not kept": (partial(two_in_five_fail, keep_failed=0), [(FAILING, 5), (WORKS, 4 * HOUR + 16)]),
    "... of few jobs": (partial(two_in_five_fail, step=10), [(FAILING, 40), (WORKS, 5 * HOUR + 10)]),
    "all payouts fail, until one succeeds": (
        partial(all_payouts_fail, then=lambda app: app.send("work"), **PRUNED),
        [(FAILING, 3), (WORKS, 3 * DAY + 9)],
    ),
    "... until they are deleted": (
        partial(all_payouts_fail, then=change_failed("delete")),
        [(FAILING, 3), (WORKS, 3 * DAY + 9)],
    ),
    "... until they are retried": (partial(all_payouts_fail, then=change_failed("retry"), days=0), [(FAILING, 3), (WORKS, 9)]),
    "jobs await retries, until they are cancelled": (retries_are_cancelled, [(FAILING, 3), (WORKS, 5 * HOUR + 6)]),
    "all jobs expire": (all_codes_expire, [("critical: expiring", 3), ("resolved: expiring", DAY + 6)]),
    "a backlog grows": (partial(backlog, burst=20, each_minute=4), [(WAITING, 15)]),
    "a cooldown holds jobs": (cooldown_holds_jobs, [(WAITING, 14)]),
    "a burst worker does not return": (
        partial(burst_worker, returns=False),
        [("critical: unserved-queue", 13), (SCHEDULE, 14), (WAITING, 14)],
    ),
    "a worker does not enqueue a schedule that it declares": (lambda site: deploy(site, ("work", "default")), [(SCHEDULE, 4)]),
    "... and is gone": (lambda site: deploy(site, ("work", "default"), minutes=1), [(SCHEDULE, 4)]),
    "only another app's worker is alive": (partial(deploy, queues=["other"]), [(SCHEDULE, 4)]),
    "a task is unknown, and the last worker stops": (
        partial(last_worker_stops, task="old_name", queue="default"),
        [(UNKNOWN, 3), ("resolved: unknown-task", 13)],
    ),
    "... and its queue is paused": (partial(problem_is_hidden, hide=lambda app: app.pause("default")), [(UNKNOWN, 3)]),
    "... and a transfer locks the store": (
        partial(problem_is_hidden, hide=lambda app: app.store.acquire_transfer_lock(LOCK)),
        [(UNKNOWN, 3), ("critical: sealed", 6)],
    ),
    "a queue is unserved, and the last worker stops": (
        partial(last_worker_stops, task="work", queue="sms"),
        [(UNSERVED, 4), (UNSERVED, 8), ("resolved: unserved-queue", 13), ("resolved: unserved-queue", 13)],
    ),
    "40% fail, and the workers stop": (workers_stop_while_many_fail, [(FAILING, 4)]),
    "a task breaks when the history has no name left": (history_is_full, [(FAILING, 3)]),
    "failed jobs are pruned, until one succeeds": (
        partial(failed_jobs_are_pruned, then=lambda site: site.app.send("work")),
        AFTER_PRUNING,
    ),
    "... or are never kept": (
        partial(failed_jobs_are_pruned, then=lambda site: site.app.send("work"), keep_failed=0),
        AFTER_PRUNING,
    ),
    "... until the task's failures are deleted": (
        partial(failed_jobs_are_pruned, then=lambda site: site.app.change_all("delete", where("failed", task="work"))),
        AFTER_PRUNING,
    ),
    "... until a deploy removes the task": (partial(failed_jobs_are_pruned, then=task_is_removed), AFTER_PRUNING),
    "expired jobs are not kept": (
        partial(all_codes_expire, keep_cancelled=0),
        [("critical: expiring", 3), ("resolved: expiring", DAY + 6)],
    ),
    "two nightly runs fail, while other jobs of the task succeed": (
        partial(nightly_run_fails_among_other_jobs, nights=2),
        [(FAILING, 2)],
    ),
    "... and are not kept either": (partial(nightly_run_fails_among_other_jobs, nights=2, keep_failed=0), [(FAILING, 2)]),
    "scheduled runs fail, until one is started by hand": (scheduled_run_is_repeated_by_hand, [(FAILING, 0), (WORKS, 3)]),
    "a scheduled run hangs with its key": (run_hangs, [(STOPPED, 8), (RUNS, 24)]),
    "... of a stored schedule": (partial(run_hangs, stored=True), [(STOPPED, 8), (RUNS, 24)]),
    "another job hangs with a schedule's key": (partial(run_hangs, by_hand=True), [(STOPPED, 8), (RUNS, 24)]),
    "a scheduled run snoozes for ever with its key": (
        partial(run_never_ends, error=Snooze(600), minutes=90),
        [(STOPPED, 80), (RUNS, 110)],
    ),
    "... of a stored schedule that has never succeeded": (
        partial(run_never_ends, error=Snooze(600), minutes=90, stored=True),
        [(STOPPED, 80), (RUNS, 110)],
    ),
    "mail waits behind hours of work that shrinks": (partial(mail_waits, ahead=300), [(WAITING, 13)]),
    "... until the backlog is gone": (partial(mail_waits, ahead=60, late=True), [(WAITING, 13), ("resolved: waiting", 32)]),
    "a second sequence of a task halts": (
        two_sequences_halt,
        [("critical: sequence", 3), ("critical: sequence", 7), ("resolved: sequence", 11)],
    ),
    "most jobs fail, and no more come until one succeeds": (
        partial(jobs_stop_coming, then=lambda app: app.send("work")),
        AFTER_IDLING,
    ),
    "... and the failed ones are not kept": (
        partial(jobs_stop_coming, then=lambda app: app.send("work"), keep_failed=0),
        AFTER_IDLING,
    ),
    "... or await a retry": (partial(jobs_stop_coming, then=lambda app: app.send("work"), retry="1d"), AFTER_IDLING),
    "... until the failed ones are deleted": (partial(jobs_stop_coming, then=change_failed("delete")), AFTER_IDLING),
    "a second schedule is overdue": (second_schedule_is_overdue, TWO_SCHEDULES),
    "... and both are stored": (partial(second_schedule_is_overdue, stored=True), TWO_SCHEDULES),
    "a stored schedule is overdue, and its last worker stops": (
        stored_schedule_loses_its_worker,
        [(SCHEDULE, 5), ("resolved: schedule", 15)],
    ),
    "a second worker's lease expires": (second_lease_expires, [("critical: lease", 4), ("critical: lease", 7)]),
    "three jobs poll until their attempts run out": (partial(jobs_poll, attempts=4), [(FAILING, 6)]),
    "three jobs poll": (partial(jobs_poll, attempts=20), []),
    "a burst ends soon after its limit": (partial(mail_waits, ahead=36), []),
    "hours of work with a low priority shrink": (partial(mail_waits, ahead=300, priority=-1), []),
    "a scheduled run with a key takes long, within its timeout": (partial(run_hangs, timeout="1h"), []),
    "a scheduled run with a key polls for half an hour": (partial(run_never_ends, error=Retry(after=600), minutes=30), []),
    "one nightly run fails, and another job of the task succeeds": (partial(nightly_run_fails_among_other_jobs, nights=1), []),
    "a task that the history cannot name fails now and then": (partial(history_is_full, recovers=True), []),
    "a deploy removes a schedule": (deploy, []),
    "... and its workers scale to zero": (partial(deploy, minutes=1), []),
    "a burst drains at its rate limit": (partial(backlog, burst=50, each_minute=1), []),
    "a backlog grows within its queue's limit": (partial(backlog, burst=20, each_minute=4, limit="1h"), []),
    "a burst worker runs every five minutes": (partial(burst_worker, returns=True), []),
    "three uploads are bad": (bad_uploads, []),
    "a rare task fails once": (rare_task_fails_once, []),
    "a scheduled run succeeds when it is retried": (scheduled_run_succeeds_when_retried, []),
    "a scheduled run fails, and the next succeeds": (scheduled_run_fails_and_the_next_succeeds, []),
    "40% fail, as they always have": (two_in_five_always_fail, []),
    "old failures were followed by a success": (partial(old_failures_and_a_later_success, **PRUNED), []),
    "a queue is paused": (queue_is_paused, []),
}
"""Each situation, and the messages that it causes, each with the minutes since its `mark`."""
SLOW = {
    "... until they are deleted",
    "... until the backlog is gone",
    "... or are never kept",
    "a second schedule is overdue",
    "a burst ends soon after its limit",
    "... and successes are not kept",
    "a provider goes down after healthy traffic",
    "... and no job is kept",
    "... and are not kept",
    "... of few jobs",
    "all payouts fail, until one succeeds",
    "... until they are retried",
    "two nightly runs fail, while other jobs of the task succeed",
    "a scheduled run hangs with its key",
    "mail waits behind hours of work that shrinks",
    "most jobs fail, and no more come until one succeeds",
    "... or await a retry",
    "... until the failed ones are deleted",
    "a task that the history cannot name fails now and then",
    "a backlog grows within its queue's limit",
    "a nightly backup fails for five days",
}
"""Long situations that differ little from one in the quick tier."""


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(stack, tmp_path, monkeypatch)


@pytest.mark.parametrize("name", [pytest.param(name, marks=pytest.mark.slow) if name in SLOW else name for name in SITUATIONS])
def test_the_watcher_sends_every_outage_and_nothing_else(site: Site, name: str) -> None:
    situation, expected = SITUATIONS[name]
    situation(site)
    assert [(title, minute - site.marked) for title, minute in site.sent] == expected


def test_prometheus_gets_the_outages_of_the_check(site: Site) -> None:
    site.run(3, jobs(site.start(), 0, 3))
    assert b'rota_critical_problems{queue="",task="work",trouble="failing"} 1.0' in exposition(site.app)[0]


def test_prometheus_gets_no_schedule_that_a_deploy_has_removed(site: Site) -> None:
    deploy(site)
    metrics = exposition(site.app)[0]
    assert (b'schedule="default"' in metrics, b'rota_problems{trouble="schedule"} 0.0' in metrics) == (False, True)
