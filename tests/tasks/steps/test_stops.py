"""An attempt ends when its steps have ended: every way to stop a job, crossed with every shape of a job."""

import asyncio
import threading
import time
from concurrent import futures
from contextlib import contextmanager, suppress

import anyio
import pytest

from rota import Limit, Rota, State, current_job
from rota.execution.steps import pauses, stops
from support.patience import PATIENCE
from support.workers import eventually, working

AWHILE = 0.1
"""Seconds in which what must not happen would have happened."""


class Scene:
    """One job, whose step `slow` hangs at its first call until `may_end` is set."""

    def __init__(self):
        self.events, self.may_end, self.may_go_on = [], threading.Event(), threading.Event()

    def slow(self):
        self.events.append("call")
        if self.events.count("call") == 1:
            self.may_end.wait(PATIENCE)
            self.events.append("effect")

    async def aslow(self):
        self.events.append("call")
        if self.events.count("call") == 1:
            try:
                await until(self.may_end)
            except asyncio.CancelledError:
                with anyio.CancelScope(shield=True):
                    await asyncio.sleep(0.01)  # a second cancellation by asyncio would end this clean-up
                self.events.append("cancelled")
                raise
            self.events.append("effect")

    def step(self):
        return current_job().astep("slow", self.aslow)

    async def two_steps(self):
        await current_job().astep("short", until, self.may_go_on)
        await current_job().astep("next", self.events.append, "next")

    async def step_then_wait(self):
        await current_job().astep("short", until, self.may_go_on)
        await current_job().areceive("go")


async def until(event):
    while not event.is_set():  # noqa: ASYNC110
        await asyncio.sleep(0.005)


async def race(*calls):
    _, rest = await asyncio.wait(map(asyncio.ensure_future, calls), return_when=asyncio.FIRST_COMPLETED)
    for loser in rest:
        loser.cancel()


async def group(*calls):
    async with asyncio.TaskGroup() as tasks:
        for call in calls:
            tasks.create_task(call)


async def group_with_clean_up(scene):
    async with asyncio.TaskGroup() as tasks:
        step = tasks.create_task(scene.step())
        try:
            await asyncio.wait([step])
        finally:
            await asyncio.sleep(0.005)  # the group cancels its step only afterwards


async def anyio_group(*functions):
    async with anyio.create_task_group() as tasks:
        for function in functions:
            tasks.start_soon(function)


async def awaited_later(step, other):
    task = asyncio.create_task(step)
    await other
    await task


def race_in_pool(scene, job):
    pool = futures.ThreadPoolExecutor(2)
    calls = [pool.submit(job.step, "slow", scene.slow), pool.submit(job.receive, "never")]
    futures.wait(calls, return_when=futures.FIRST_COMPLETED)
    pool.shutdown(wait=False)


SHAPES = {
    "async step": lambda scene, job: scene.step(),
    "gather": lambda scene, job: asyncio.gather(scene.step(), scene.two_steps()),
    "group": lambda scene, job: group(scene.step(), scene.two_steps()),
    "group with a wait": lambda scene, job: group(scene.step(), scene.step_then_wait()),
    "anyio group": lambda scene, job: anyio_group(scene.step, scene.two_steps),
    "race with a signal": lambda scene, job: race(scene.step(), job.areceive("never")),
    "race with a sleep": lambda scene, job: race(scene.step(), job.asleep("nap", "3d")),
    "group with a clean-up": lambda scene, job: group_with_clean_up(scene),
    "awaited later": lambda scene, job: awaited_later(scene.step(), scene.two_steps()),
    "sync task with a loop": lambda scene, job: asyncio.run(scene.step()),
    "thread of an async task": lambda scene, job: asyncio.to_thread(job.step, "slow", scene.slow),
    "sync task with a thread": race_in_pool,
    "sync task's thread around an async step": lambda scene, job: job.step(
        "slow", lambda: asyncio.run(job.astep("inner", scene.aslow))
    ),
    "sync task's own thread": lambda scene, job: job.step("slow", scene.slow),
}
"""The name says whether the task is sync, and whether its step is in a thread."""


def time_out(worker, attempt):
    attempt.extend_deadline(0.0)
    worker._slots.watch(attempt)


STOPS = {
    "timeout": lambda app, job, worker, attempt: time_out(worker, attempt),
    "cancellation": lambda app, job, worker, attempt: job.cancel(),
    "forced shutdown": lambda app, job, worker, attempt: worker.request_stop(0.0),
    "graceful shutdown": lambda app, job, worker, attempt: worker.request_stop(PATIENCE),
    "pause": lambda app, job, worker, attempt: app.pause("jobs"),
}
GENTLE = ("graceful shutdown", "pause")


@pytest.fixture
def app(jobs_db, monkeypatch):
    monkeypatch.setattr("rota.worker.heartbeat._BUSY_INTERVAL", 0.02)
    monkeypatch.setattr("rota.execution.steps.pauses._LOOK_INTERVAL", 0.0)
    monkeypatch.setattr("rota.worker.dispatch.timeouts._INTERRUPT_GRACE", PATIENCE)
    monkeypatch.setattr("rota.worker.shutdown._INTERRUPT_GRACE", PATIENCE)
    monkeypatch.setattr("rota.worker.watchdog._GRACE", PATIENCE)
    with Rota(f"sqlite:///{jobs_db}") as app:
        yield app


@pytest.mark.parametrize("stop", STOPS)
@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.slow(unless="group-pause|race with a signal-cancellation")
def test_a_stop_reaches_the_step(app, shape, stop):
    scene, one = Scene(), Limit(1, name="one")
    events = scene.events

    def run():
        SHAPES[shape](scene, current_job())
        current_job().step("last", events.append, "last")

    async def arun():
        await SHAPES[shape](scene, current_job())
        await current_job().astep("last", events.append, "last")

    options = {"queue": "jobs", "concurrency": one, "timeout": 3600, "retry": "0s", "pausable": True}
    task = app.task(run if shape.startswith("sync") else arun, name="task", **options)
    rival = app.task(lambda: events.append("rival"), name="rival", concurrency=one)
    is_cut_off = stop not in GENTLE and "thread" not in shape
    is_left_behind = stop == "timeout" and "thread" in shape

    job = task.enqueue()
    job.signal("go")
    with working(app) as worker:
        eventually(lambda: events)
        [attempt] = worker._slots.in_flight
        STOPS[stop](app, job, worker, attempt)
        eventually(lambda: stop == "pause" or attempt.stop)
        with working(app):
            waiting = rival.enqueue()
            scene.may_go_on.set()
            if is_cut_off or is_left_behind:
                waiting.wait(PATIENCE)
            else:
                time.sleep(AWHILE)
            scene.may_end.set()
            waiting.wait(PATIENCE)
            if stop == "pause":
                assert events == ["call", "effect", "rival"]
                app.resume("jobs")
            assert job.wait(PATIENCE).status is (State.CANCELLED if stop == "cancellation" else State.SUCCEEDED)

    if not is_left_behind:
        assert events[:2] == ["call", "cancelled" if is_cut_off else "effect"]
    if stop == "cancellation":
        assert events[2:] == ["rival"]
        assert ("slow" in [step.name for step in job.steps() if step.error is None]) is not is_cut_off
    else:
        assert events.count("call") == (2 if is_cut_off or is_left_behind else 1)
    assert [each.outcome for each in job.attempts()].count("again") == (stop == "timeout")


@contextmanager
def cancelled(app, scene, function):
    """Run a job of this function, and cancel it during its step."""
    job = app.task(function, name="task").enqueue()
    with working(app) as worker:
        eventually(lambda: "call" in scene.events)
        [attempt] = worker._slots.in_flight
        job.cancel()
        eventually(lambda: attempt.interrupted)
        scene.may_go_on.set()
        time.sleep(AWHILE)
        yield job
        assert job.wait(PATIENCE).status is State.CANCELLED


async def shielded_by_anyio(scene):
    async def child():
        with anyio.CancelScope(shield=True):
            await scene.step()

    await anyio_group(child)


async def inner_step_begins_late(scene):
    await scene.aslow()
    await current_job().astep("slow", asyncio.sleep, 0)


async def shielded_for_later(scene):
    shield = asyncio.shield(scene.step())
    await asyncio.sleep(PATIENCE)
    await shield


SHIELDS = {
    "inner step": lambda scene: asyncio.shield(current_job().astep("outer", inner_step_begins_late, scene)),
    "step": lambda scene: asyncio.shield(scene.step()),
    "gather": lambda scene: asyncio.shield(asyncio.gather(scene.step())),
    "group": lambda scene: asyncio.shield(group(scene.step())),
    "not yet awaited": shielded_for_later,
    "anyio": shielded_by_anyio,
}


@pytest.mark.parametrize("shield", SHIELDS)
@pytest.mark.slow(unless="gather")
def test_a_shielded_step_finishes_and_is_saved_before_its_job_is_cancelled(app, shield):
    scene = Scene()

    async def pay():
        await SHIELDS[shield](scene)

    with cancelled(app, scene, pay) as job:
        assert job.refresh().status is State.RUNNING
        scene.may_end.set()
    assert scene.events == ["call", "effect"]
    assert "slow" in [step.name for step in job.steps() if step.error is None]


async def release(scene):
    for name in ("release", "refund"):
        await current_job().astep(name, scene.events.append, name)


CLEAN_UPS = {
    "direct": release,
    "shield": lambda scene: asyncio.shield(release(scene)),
    "gather": lambda scene: asyncio.gather(release(scene)),
}
WORK = {
    "step": Scene.step,
    "no step": Scene.aslow,
    "beside a branch that goes on": lambda scene: asyncio.gather(scene.step(), asyncio.shield(scene.two_steps())),
}
BRANCHES = {
    "task function": lambda call: call,
    "gather": asyncio.gather,
    "gather that ends sooner": lambda call: asyncio.gather(call, current_job().astep("other", asyncio.sleep, PATIENCE)),
    "race": race,
}


@pytest.mark.parametrize(
    ("clean_up", "work", "branch"),
    [
        *((clean_up, "step", "task function") for clean_up in CLEAN_UPS),
        *(("shield", work, "gather") for work in WORK),
        ("direct", "no step", "gather that ends sooner"),
        ("shield", "step", "race"),
    ],
)
@pytest.mark.slow(unless="shield-no step-gather")
def test_a_clean_up_step_begins_after_a_cancellation_and_no_other_step_does(app, clean_up, work, branch):
    scene = Scene()

    async def book():
        try:
            await WORK[work](scene)
        finally:
            await until(scene.may_end)
            await CLEAN_UPS[clean_up](scene)

    async def task():
        await BRANCHES[branch](book())

    with cancelled(app, scene, task):
        eventually(lambda: "cancelled" in scene.events)
        scene.may_end.set()
    assert scene.events == ["call", "cancelled", "release", "refund"]


def test_a_task_that_swallows_its_cancellation_begins_no_step(app):
    scene = Scene()

    async def stubborn():
        with suppress(asyncio.CancelledError):
            await scene.step()
        await release(scene)

    with cancelled(app, scene, stubborn):
        pass
    assert scene.events == ["call", "cancelled"]


def test_a_step_that_the_task_waits_for_keeps_the_job_from_suspending_however_long_it_takes(app, monkeypatch):
    monkeypatch.setattr(stops, "_MAX_LINGER", 0.0)

    @app.task
    async def upload():
        await race(current_job().astep("upload", asyncio.sleep, AWHILE), current_job().areceive("stop"))

    job = upload.enqueue()
    app.drain()
    assert job.refresh().status is State.SUCCEEDED


def test_a_paused_job_whose_step_lasts_until_its_other_steps_have_run_ends_after_the_resume(app):
    scene = Scene()

    @app.task(queue="jobs", pausable=True)
    async def watched():
        await race(scene.step(), scene.two_steps())

    job = watched.enqueue()
    with working(app):
        eventually(lambda: scene.events)
        app.pause("jobs")
        scene.may_go_on.set()
        time.sleep(AWHILE)
        assert "next" not in scene.events
        app.resume("jobs")
        assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_timer_around_a_step_that_a_pause_holds_back_does_not_fail_the_job(app, monkeypatch):
    scene, timers = Scene(), []
    sleep_until = pauses._sleep_until

    def expire_timer(*args):
        if timers and timers[0].when() is None:
            timers[0].reschedule(0)
        return sleep_until(*args)

    monkeypatch.setattr(pauses, "_sleep_until", expire_timer)

    async def quote():
        await until(scene.may_go_on)
        async with asyncio.timeout(None) as timer:
            timers.append(timer)
            await current_job().astep("quote", asyncio.sleep, 0)

    @app.task(queue="jobs", pausable=True, max_attempts=1)
    async def offer():
        await group(scene.step(), quote())

    job = offer.enqueue()
    with working(app):
        eventually(lambda: scene.events)
        app.pause("jobs")
        scene.may_go_on.set()
        eventually(lambda: timers and timers[0].expired())
        time.sleep(AWHILE)
        scene.may_end.set()
        eventually(lambda: job.refresh().status is not State.RUNNING)
        app.resume("jobs")
        assert (job.wait(PATIENCE).status, scene.events) == (State.SUCCEEDED, ["call", "effect"])
