"""Which attempts `Slots` starts, tracks and releases, and how they end at a timeout."""

from __future__ import annotations

import math
import threading
import time
from contextlib import closing

import pytest
from msgspec.structs import replace

from rota import Rota
from rota._utils.clock import SECOND, virtual_time
from rota._utils.wakeup import Wakeup
from rota.codec import failure_of
from rota.execution.attempt import LOST, MISSED, Attempt
from rota.execution.limits.rates import Reservation
from rota.model import SUCCEEDED, Again, Claimed, Released
from rota.model.outcomes import Cooldown
from rota.worker.dispatch.timeouts import Timeouts
from rota.worker.slots import Slots
from support.workers import eventually


@pytest.fixture
def slots():
    with closing(Wakeup()) as wakeup:
        yield Slots(1, wakeup, lambda attempts: None, owns=lambda worker: worker == "current")


@pytest.fixture
def attempt():
    def new(*limits, as_rates=False, worker="current", start_by=math.inf, priority=0):
        job = replace(
            Claimed(
                "id",
                "task",
                "default",
                args="{}",
                claim=1,
                excused=0,
                max_attempts=1,
                priority=0,
                due=0,
                key=None,
                unknown_releases=0,
                context=None,
            ),
            priority=priority,
        )
        partitions = tuple((limit, "") for limit in limits)
        made = Attempt(job, task, worker, () if as_rates else partitions)
        if as_rates:
            made.reserve(Reservation(rates=partitions, start_by=start_by, misses=0, paid_until={}))
        return made

    with Rota("memory://") as app:
        task = app.task(lambda: None, name="task", timeout=60)
        yield new


@pytest.mark.parametrize("as_rates", [False, True], ids=["permits", "rates"])
def test_a_cooldown_releases_only_the_waiting_jobs_under_its_limit(slots, attempt, as_rates):
    failing, same, other = (attempt(*limits, as_rates=as_rates) for limits in (["api", "db"], ["api"], ["db"]))
    slots.add([failing, same, other])
    slots.end(failing, Again(failure_of(OSError()), 0, Cooldown(("api",), 1)))
    assert [(each, type(outcome)) for each, outcome in slots.take_outcomes()] == [(failing, Again), (same, Released)]
    assert slots.next() is other


def test_an_urgent_job_passes_the_prefetched_ones_whose_wait_still_counts(slots, attempt):
    slots.add([attempt(), first := attempt(), second := attempt()])
    second.waiting_since -= 60
    slots.add([urgent := attempt(priority=9)])
    assert slots.longest_wait() >= 60
    assert [slots.next() for _ in range(3)] == [urgent, first, second]


def test_only_a_job_that_has_started_outlives_a_forced_stop_and_only_until_it_returns(slots, attempt):
    started, waiting = attempt(), attempt()
    slots.add([started, waiting])
    slots.start_timer(started)
    for each in (started, waiting):
        slots.cut_off(each, Released("shut down"))
    assert slots.outliving == {started}
    slots.end(started, SUCCEEDED)
    slots.cut_off(started, Released("shut down"))
    assert slots.outliving == set()
    assert [type(outcome) for _, outcome in slots.take_outcomes()] == [Released, Released]


def test_a_job_that_has_ended_cannot_time_out(slots, attempt):
    [timed] = slots.add([attempt()])
    slots.start_timer(timed)
    assert slots.timed == {timed}
    slots.end(timed, SUCCEEDED)
    assert slots.timed == set()


@pytest.mark.parametrize(
    ("worker", "start_by", "stop"), [("current", math.inf, None), ("current", -math.inf, MISSED), ("earlier", -math.inf, LOST)]
)
def test_a_job_starts_only_within_its_lease_and_its_reserved_time(slots, attempt, worker, start_by, stop):
    slots.check_lease(checked := attempt("api", as_rates=True, worker=worker, start_by=start_by))
    assert checked.stop == stop


def test_a_hung_retry_policy_is_replaced_only_for_its_own_task(slots):
    seconds = [1000]
    called = threading.Event()
    release = threading.Event()

    def hang(*_):
        called.set()
        release.wait()
        return 1

    with Rota("memory://") as app, virtual_time(lambda: seconds[0] * 10**9, time.time_ns):
        job = Claimed(
            "id",
            "task",
            "default",
            args="{}",
            claim=1,
            excused=0,
            max_attempts=5,
            priority=0,
            due=0,
            key=None,
            unknown_releases=0,
            context=None,
        )
        hung, other = (
            Attempt(job, app.task(lambda: None, name=name, timeout=1, retry=retry)) for name, retry in (("a", hang), ("b", 77))
        )
        timeouts = Timeouts(slots)
        slots.add([hung, other])
        try:
            for each in (hung, other):
                slots.start_timer(each)
                seconds[0] += 5
                timeouts.end_overdue()
                eventually(called.is_set)
            eventually(lambda: slots.ended == 2)
        finally:
            release.set()
        outcomes = dict(slots.take_outcomes())
    assert outcomes[other].wait == 77 * SECOND
    assert "did not return" in outcomes[hung].failure.message


@pytest.mark.parametrize(("max_sleep", "is_woken"), [(5, False), (61, True)])
def test_the_dispatcher_is_woken_only_for_a_deadline_that_it_could_sleep_through(slots, attempt, max_sleep, is_woken):
    slots.max_sleep = max_sleep
    slots.start_timer(timed := attempt())
    assert (slots.wakeup.wait(0), timed in slots.timed) == (is_woken, True)
