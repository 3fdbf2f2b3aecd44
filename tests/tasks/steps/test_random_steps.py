"""Random task functions have the same effects under failures, kills, cancels, timeouts and shutdowns as when run straight.

Signals arrive at random points, racing their timeouts and the faults. The straight run gets those that `signal` accepted.
"""

import asyncio
import itertools
from contextlib import suppress

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from rota import Abandon, JobFailed, WaitTimeout, current_job
from rota.execution.attempt import CANCELLED, SHUTDOWN, TIMED_OUT
from rota.tasks.current_job import attempt_of

pytestmark = pytest.mark.all_stores


def blocks(in_try, depth=2):
    """Statements. Only those inside a `try` may raise, so that the straight run reaches its end."""
    simple = st.one_of(
        st.tuples(st.just("step"), st.integers(0, 1 if in_try else 0)),
        st.tuples(st.just("poll"), st.integers(1, 2)),
        st.tuples(st.sampled_from(["sleep", "swallowed sleep"])),
        st.tuples(st.just("gather"), st.lists(st.integers(-1 if in_try else 0, 3), max_size=3)),
        st.tuples(st.just("receive"), st.sampled_from([0, 60, 150])),
    )
    if depth:
        inner = blocks(in_try, depth - 1)
        simple |= st.tuples(st.just("loop"), inner) | st.tuples(st.just("try"), blocks(True, depth - 1), inner, inner)
    return st.lists(simple, min_size=1 if depth == 2 else 0, max_size=3)


FAULTS = st.dictionaries(st.integers(0, 30), st.sampled_from(["fail", "kill", "cancel", "timeout", "shutdown"]), max_size=6)
SIGNALS = st.dictionaries(st.integers(0, 30), st.integers(0, 3), max_size=12)
"""By point, which of the signals that the program names is sent there, counted from the one that it waited for last."""


class Refused(Exception):
    pass


class Crash(BaseException):
    """Ends a run where the generated code does not catch it."""


class World:
    """Records effects. A call that refuses accepts after further effects, so that repeating it later changes the branch."""

    def __init__(self):
        self.effects = []
        self.refused_at = {}

    def call(self, name: str, refusals: int) -> str:
        if len(self.effects) < self.refused_at.setdefault(name, len(self.effects)) + refusals:
            raise Refused(name)
        self.effects.append(name)
        return name


class Straight:
    """The methods of `CurrentJob` as plain calls."""

    def __init__(self, accepted):
        self.world, self.children = World(), []
        self.accepted, self.signals = accepted, []

    def between(self):
        pass

    async def step(self, name, refusals=0):
        return self.world.call(name, refusals)

    async def sleep(self, name):
        pass

    async def gather(self, name, numbers):
        self.children += [(name, n) for n in numbers if n >= 0]
        if -1 in numbers:
            raise JobFailed
        return [n * n for n in numbers]

    async def receive(self, name, timeout):
        self.signals.append(name)
        if name not in self.accepted:
            raise WaitTimeout
        [value] = self.accepted[name]
        return value


class Durable:
    """The same through the running job, with a fault at each of the chosen points."""

    def __init__(self, app, child, faults, is_async, sends, signals):
        self.world, self.children = World(), []
        self.app, self.child, self.faults, self.is_async = app, child, faults, is_async
        self.points = itertools.count()
        self.late = []
        self.sends, self.signals, self.awaited, self.accepted = sends, signals, 0, {}

    def send(self, job, point):
        if self.signals and point in self.sends:
            name = self.signals[(self.awaited + self.sends[point] // 2) % len(self.signals)]
            if self.app.signal(job.id, name, f"sent at {point}"):
                self.accepted.setdefault(name, []).append(f"sent at {point}")

    async def receive(self, name, timeout):
        job, self.awaited = current_job(), self.signals.index(name)
        try:
            return await job.areceive(name, str, timeout=timeout) if self.is_async else job.receive(name, str, timeout=timeout)
        finally:
            self.between()  # also after the job has found no signal, and before it is suspended

    def between(self, after_effect=False):
        job = current_job()
        point = next(self.points)
        fault = self.faults.get(point)
        if point in self.sends and self.app.get(job.id).status == "running":
            self.send(job, point)
        if fault == "kill":
            self.app.store.expire(job.worker, self.app.now())
            self.app.store.rescue(10, self.app.now())
        if fault in ("fail", "kill"):
            if after_effect:
                self.world.effects.pop()  # it is repeated, as the manual says
            raise Crash
        if fault == "cancel":
            self.app.get(job.id).cancel()
        if fault == "shutdown":
            attempt_of(job).request_stop(SHUTDOWN)
        elif fault is not None:
            attempt_of(job).cancel = None  # as for a function that cannot be interrupted
            attempt_of(job).interrupt(CANCELLED if fault == "cancel" else TIMED_OUT)

    def call(self, name: str, refusals: int) -> str:
        if attempt_of(current_job()).stop is not None:
            self.late.append(name)
        value = self.world.call(name, refusals)
        self.between(after_effect=True)
        return value

    async def step(self, name, refusals=0):
        if self.is_async:
            return await current_job().astep(name, self.call, name, refusals)
        return current_job().step(name, self.call, name, refusals)

    async def sleep(self, name):
        return await current_job().asleep(name, 60) if self.is_async else current_job().sleep(name, 60)

    async def gather(self, name, numbers):
        order = -1 if current_job().excused % 2 else 1  # results follow the calls
        calls = [(name, n) for n in numbers][::order]
        job = current_job()
        return (await job.agather(name, self.child, calls) if self.is_async else job.gather(name, self.child, calls))[::order]


async def run(job, block, path, seen):
    for index, (kind, *parts) in enumerate(block):
        name = f"{path}.{index}"
        job.between()
        if kind == "step":
            seen.append(await job.step(name, *parts))
        elif kind == "poll":
            for turn in itertools.count():
                with suppress(Refused):
                    seen.append(await job.step(name, *parts))
                    break
                await job.step(f"{name} complain {turn}")
                await job.sleep(f"{name} wait {turn}")
        elif kind == "sleep":
            await job.sleep(name)
        elif kind == "swallowed sleep":
            with suppress(BaseException):
                await job.sleep(name)
        elif kind == "gather":
            seen.append(str(await job.gather(name, *parts)))
        elif kind == "receive":
            try:
                seen.append(await job.receive(name, *parts))
            except WaitTimeout:
                seen.append(await job.step(f"{name} give up"))
        elif kind == "loop":
            for turn in range(2):
                await run(job, parts[0], f"{name}/{turn}", seen)
        else:
            try:
                try:
                    await run(job, parts[0], f"{name}t", seen)
                except Exception as error:
                    seen.append(str(error) if isinstance(error, Refused) else "job failed")
                    await run(job, parts[1], f"{name}e", seen)
            finally:
                job.between()
            await run(job, parts[2], f"{name}f", seen)
    return seen


def without_loop(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("it awaits something")


@pytest.mark.parametrize("examples", [12, pytest.param(60, marks=pytest.mark.timeout(600))])
@pytest.mark.full(unless="-12")
@pytest.mark.slow
def test_a_job_with_steps_has_the_effects_of_a_straight_run(clocked, clock, examples):
    current = {}

    @clocked.task(keep_result=True)
    def child(name: str, n: int) -> int:
        if n < 0:
            raise Abandon("broken")
        current["job"].children.append((name, n))
        return n * n

    @clocked.task(keep_result=True, retry=0, max_attempts=7)
    def blocking() -> list[str]:
        return without_loop(run(current["job"], current["program"], "", []))

    @clocked.task(keep_result=True, retry=0, max_attempts=7)
    async def awaiting() -> list[str]:
        return await run(current["job"], current["program"], "", [])

    @settings(max_examples=examples, deadline=None, database=None, suppress_health_check=list(HealthCheck))
    @given(blocks(False), FAULTS, SIGNALS, st.booleans())
    def check(program, faults, sends, is_async):
        asyncio.run(run(trial := Straight({}), program, "", []))
        durable = Durable(clocked, child, faults, is_async, sends, trial.signals)
        current.update(job=durable, program=program)
        job = (awaiting if is_async else blocking).enqueue()
        for turn in range(1000):
            if clocked.run_one() is None:
                if job.row.listening:
                    assert job.steps()[-1].name not in durable.accepted, "a signal did not wake the job"
                durable.send(job, turn)
                clock.forward(61)
            if job.refresh().status == "cancelled":
                job.retry()
            elif job.status.final:
                break
        clocked.drain()
        expected = asyncio.run(run(straight := Straight(durable.accepted), program, "", []))
        assert (job.result(), durable.world.effects, durable.late) == (expected, straight.world.effects, [])
        assert sorted(durable.children) == sorted(straight.children)

    check()
