"""Random task functions with concurrent steps decide in every replay as they did at first, or fail loudly.

Each decision is passed to a step, which acts on it once. The last run's decisions must be those that were acted on.
"""

import asyncio
import json
import random
import sqlite3
import time
from collections import Counter
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import nullcontext
from functools import partial

import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from rota import current_job
from rota.execution.steps import run
from rota.execution.steps.replay import Replay
from rota.testing import replay_after_each_step
from worker.racing_threads import race

ERRORS = {
    "pydantic": lambda: pydantic.TypeAdapter(int).validate_python("ten"),
    "json": lambda: json.loads("{"),
    "msgspec": lambda: msgspec.json.decode(b"1", type=str),
    "unicode": lambda: b"\xff".decode(),
    "file": lambda: open("/no/such/file"),  # noqa: SIM115, PTH123
    "sqlite": lambda: sqlite3.Cursor(None),
}
CLAUSES = (pydantic.ValidationError, json.JSONDecodeError, msgspec.ValidationError, UnicodeError, OSError, Exception)
KINDS = [
    "race",
    "hedge",
    "order",
    "semaphore",
    "jittered semaphore",
    "error",
    "flaky",
    "thread race",
    "pool order",
    "pool flaky",
]
PROGRAMS = st.lists(st.tuples(st.sampled_from([*KINDS, "sleep", "crash"]), st.integers(2, 4)), min_size=1, max_size=4)


class World:
    """Delays differ in every run, and a call that fails does so only once."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.acted, self.failed, self.paid = {}, set(), Counter()

    def delay(self):
        return self.random.choice([0, 0, 0.002, 0.01, 0.03])

    def fails(self, name):
        first = name not in self.failed
        self.failed.add(name)
        return first

    def pay(self, name: str, fails: bool = False) -> str:
        if fails and self.fails(name):
            raise ConnectionError(name)
        self.paid[name] += 1
        return name

    def call(self, name: str, fails: bool = False) -> str:
        time.sleep(self.delay())
        return self.pay(name, fails)

    async def acall(self, name: str, fails: bool = False) -> str:
        await asyncio.sleep(self.delay())
        return self.pay(name, fails)

    async def break_once(self, name: str) -> None:
        if self.fails(name):
            self.random.choice(list(ERRORS.values()))()

    async def act(self, name: str, decision: object) -> None:
        assert self.acted.setdefault(name, decision) == decision


async def decide(world, kind, name, width):
    job = current_job()
    names = [f"{name}.{n}" for n in range(width)]
    seen = []

    async def leg(each, limit=None, jitter=True, fails=False):
        await asyncio.sleep(world.delay() if jitter else 0)
        async with limit or nullcontext():
            seen.append(await job.astep(each, world.acall, each, fails))
            if limit:
                seen.append(await job.astep(f"{each} more", world.acall, f"{each} more"))
        return each

    match kind:
        case "race" | "hedge":
            tasks = [asyncio.create_task(leg(each, jitter=kind == "race")) for each in (names if kind == "race" else names[:1])]
            if kind == "hedge" and not (await asyncio.wait(tasks, timeout=0.015))[0]:
                tasks.append(asyncio.create_task(leg(names[1], jitter=False)))
            done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in rest if width % 2 else ():
                task.cancel()
            await asyncio.gather(*rest, return_exceptions=True)
            return sorted(task.result() for task in done)
        case "order":
            await asyncio.gather(*map(leg, names))
        case "semaphore" | "jittered semaphore":
            limit = asyncio.Semaphore(2)
            await asyncio.gather(*(leg(each, limit, kind != "semaphore") for each in names))
        case "flaky":
            limit = asyncio.Semaphore(2)
            legs = (leg(each, limit, False, n % 2 == 0) for n, each in enumerate(names))
            for error in await asyncio.gather(*legs, return_exceptions=True):
                if isinstance(error, BaseException):
                    raise error
        case "error":
            try:
                await asyncio.create_task(job.astep(names[0], world.break_once, name))
            except Exception as error:
                return [next(each.__name__ for each in CLAUSES if isinstance(error, each)), str(error)]
        case _:
            return await asyncio.to_thread(decide_in_threads, world, kind, names)
    return seen


def decide_in_threads(world, kind, names):
    job = current_job()

    def leg(each, fails=False):
        if kind == "thread race":
            time.sleep(world.delay())
        job.step(each, world.call, each, fails)
        return job.step(f"{each} more", world.call, f"{each} more")

    if kind == "thread race":
        return race(*(partial(leg, each) for each in names))
    with ThreadPoolExecutor(2) as pool:
        futures = [pool.submit(leg, each, kind == "pool flaky" and n % 2 == 0) for n, each in enumerate(names)]
        if kind == "pool flaky":
            wait(futures)
            return [future.result() for future in futures]
        assert wait(futures, return_when=FIRST_COMPLETED).done
    return [future.result() for future in futures]


@pytest.mark.parametrize("examples", [20, pytest.param(60, marks=[pytest.mark.full, pytest.mark.timeout(600)])])
@pytest.mark.slow
def test_a_job_with_concurrent_steps_decides_as_it_did_or_fails(memory, monkeypatch, patient_handover, examples):
    current = {}

    @memory.task(keep_result=True, retry=0, max_attempts=10, strict_steps=True)
    async def program() -> dict[str, object]:
        job = current_job()
        world = current["world"]
        decisions = {}
        for index, (kind, width) in enumerate([*current["program"], ("crash", 0)]):
            name = f"{index} {kind}"
            if kind == "sleep":
                await job.asleep(name, 0.001)
            elif kind == "crash":
                world.pay(name, fails=True)
            else:
                decisions[name] = await decide(world, kind, name, width)
                await job.astep(name, world.act, name, decisions[name])
        return decisions

    @settings(
        max_examples=examples, deadline=None, database=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
    )
    @given(PROGRAMS, st.integers(0, 1000), st.booleans())
    def check(statements, seed, always):
        # A semaphore may be acquired in another order, and a slow replay may start a hedge that the task then awaits.
        may_fail = any(kind == "jittered semaphore" or (kind == "hedge" and width % 2 == 0) for kind, width in statements)
        monkeypatch.setattr(Replay, "timeout", 3 if may_fail else 10)
        monkeypatch.setattr(run, "_BUSY_SECONDS", 3 if may_fail else 60)
        current.update(world=(world := World(seed)), program=statements)
        job = program.enqueue()
        with replay_after_each_step(memory) if always else nullcontext():
            while not job.refresh().status.final:
                memory.drain()
        if job.status == "failed":
            assert may_fail, job.reason
            assert "skipped the saved step" in job.reason
        else:
            assert job.result() == world.acted
            assert [name for name, count in world.paid.items() if count > 1 and "crash" not in name] == []

    check()
