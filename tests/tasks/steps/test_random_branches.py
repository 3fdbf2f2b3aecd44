"""Each effect of random concurrent branches happens once, at the time at which its branch alone would cause it.

Branches have steps, sleeps, signals, gathers, races and errors. The job meets kills, a deploy and a time without workers.
Only steps, and the reads between them, take real time. To replay a failure, pass its seed: `--full -k seed17-`.
"""

import asyncio
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial

import anyio
import pytest

from rota import Rota, WaitTimeout, current_job
from rota.testing import Clock

HOSTS = ("gather", "returning", "group", "anyio", "pool", "to_thread")
THREADS = ("pool", "to_thread")
FAILING_FAST = ("gather", "group", "anyio")
"""These raise a branch's error at once, so the retry is not delayed by its siblings."""
SPANS = (100, 200, 300, 700)


def ticks(end):
    """Return the times before `end` at which anything can happen. A downtime ends 5 seconds after a round time."""
    return [at for at in range(end) if at % 50 in (0, 5)]


@dataclass
class Action:
    name: str
    kind: str
    value: object = None
    """Real seconds for a step, simulated seconds for a wait, and the contenders for a race."""


class Plan:
    """A random program with its faults, and what each branch would do alone."""

    def __init__(self, seed):
        self.random = pick = random.Random(seed)
        self.host, self.rivals = HOSTS[seed % len(HOSTS)], seed % 5 > 2
        self.downtime = pick.choice([range(0), range(55, 355), range(155, 955)])
        self.signals, self.effects, self.outcomes, self.end = [], {}, {}, 0
        self.branches = [self.branch(f"b{n}") for n in range(pick.randint(2, 3))]
        names = [action.name for branch in self.branches for action in branch]
        self.kills = set(pick.sample(names, pick.choice([0, 0, 1, 2])))
        self.deploy = pick.choice([None, pick.choice(ticks(self.end))]) if self.end else None

    def served(self, at):
        """Return the first time from `at` on at which a worker runs."""
        return self.downtime.stop if at in self.downtime else at

    def branch(self, prefix):
        kinds = ["step", "step", "caught", "sleep", "signal", "timeout", "gather"]
        kinds += ["race", "race"] * (self.host not in THREADS) + ["flaky"] * (self.host in FAILING_FAST)
        kinds += ["any", "any", *["again", "again"] * (self.host not in THREADS)] * self.rivals
        at, actions = 0, []
        for index, kind in enumerate([*self.random.choices(kinds, k=self.random.randint(1, 3)), "step"]):
            name = f"{prefix}.{index} {kind}"
            action, over, self.outcomes[name] = self.race(name, at) if kind == "race" else self.action(name, kind, at)
            actions.append(action)
            at = self.served(max(at, over))
        self.end = max(self.end, at)
        return actions

    def action(self, name, kind, at, span=None):
        """Return an action that begins at `at`, the time at which it is over, and its outcome."""
        span = span or self.random.choice(SPANS)
        match kind:
            case "sleep":
                return Action(name, kind, span), at + span, None
            case "gather":
                return Action(name, kind, span), self.served(at + span), [name]
            case "signal":
                self.signals.append((sent := at + span if "/" in name else self.random.choice([0, at + span]), name))
                return Action(name, kind), sent, name
            case "any":  # the signals race the deadline by their arrival, also during a downtime
                sent = {
                    f"{name} {rival}": at + span + self.random.choice([-50, -50, 50]) for rival in self.random.sample("ab", 2)
                }
                self.signals += [(when, each) for each, when in sent.items()]
                first = min(sent, key=sent.get)
                in_time = sent[first] < at + span
                return Action(name, kind, span), min(sent[first], at + span), first if in_time else "timed out"
            case "again":
                return Action(name, kind, span), self.served(at + 50) + span, "timed out"
            case "timeout":
                self.signals.append((sent := at + span + self.random.choice([-50, 50]), name))
                in_time = sent < self.served(at + span)  # a signal wins until the job has recorded the timeout
                return Action(name, kind, span), min(sent, at + span), name if in_time else "timed out"
        self.effects[name] = {at} if kind == "caught" else [at]
        return Action(name, kind, self.random.choice([0, 0, 0.01, 0.04])), at, "refused" if kind == "caught" else name

    def race(self, name, at):
        kinds = self.random.sample(["step", "gather", "sleep", "sleep", "signal", "signal"], self.random.randint(2, 3))
        spans = self.random.sample(SPANS, len(kinds))
        signals = list(self.signals)
        legs = [self.action(f"{name}/{n} {kind}", kind, at, spans[n]) for n, kind in enumerate(kinds)]
        winner, over, _ = min(legs, key=lambda leg: leg[1])
        over_by_then = [leg.kind for leg, end, _ in legs if end <= self.served(over) and leg.kind != "sleep"]
        if set(over_by_then) != {"signal"} and len(over_by_then) > (winner.kind != "sleep"):
            self.signals = signals  # after a downtime, a store does not know when each result came
            return self.race(name, at)
        return Action(name, "race", [leg[0] for leg in legs]), over, [winner.name]


class Refused(Exception):
    pass


class Killed(BaseException):
    pass


class World:
    """Runs a plan as a job, and records its effects."""

    def __init__(self, app, plan):
        self.app, self.plan, self.start = app, plan, app.clock.now
        self.branches, self.kills = plan.branches, set(plan.kills)
        self.effects, self.children, self.failed, self.killed = [], [], set(), []
        self.refusals, self.ended, self.lock = {}, [], threading.Lock()
        self.reads = random.Random(plan.random.random())

        @app.task(keep_result=True)
        def child(name: str, seconds: int) -> str:
            current_job().step("begin", self.children.append, name)
            current_job().sleep("work", seconds)
            return name

        options = {"keep_result": True, "retry": 0, "max_attempts": 20, "strict_steps": True}

        @app.task(**options)
        def blocking() -> dict[str, object]:
            with ThreadPoolExecutor(len(self.branches)) as pool:
                futures = [pool.submit(copy_context().run, self.run, branch) for branch in self.branches]
                return merged(future.result() for future in futures)

        @app.task(**options)
        async def awaiting() -> dict[str, object]:
            try:
                return merged(await self.run_all())
            finally:  # a branch that outlives its run must not kill the next one
                self.ended.append(current_job())

        self.child, self.job = child, (blocking if plan.host == "pool" else awaiting).enqueue()

    @property
    def now(self):
        return round((self.app.clock.now - self.start).total_seconds())

    def live(self):
        """Move through the signals, the deploy and the downtime, to the time at which the last branch ends."""
        plan = self.plan
        for at in ticks(plan.end + 1):
            self.app.clock.move(at - self.now)
            if at == plan.deploy:
                self.branches = [[Action("added", "step", 0)], *reversed(self.branches)]
            for name in [name for sent, name in plan.signals if sent == at]:
                self.job.signal(name, name)
            while at not in plan.downtime and (self.app.drain() or self.job.refresh().status == "queued"):
                pass  # a kill ends a drain
            assert self.job.refresh().status.final == (at == plan.end), (at, self.job.status, self.job.reason)

    def kill_once(self, name):
        """End the run's claim. Like a dead process it has no more effects, and those that it has not saved may be repeated."""
        with self.lock:
            job = current_job()
            if name not in self.kills or any(job is each for each in (*self.killed, *self.ended)):
                return
            self.kills.remove(name)
            self.killed.append(job)
            self.app.store.expire(job.worker, self.app.now())
            self.app.store.rescue(10, self.app.now())
            saved = {step.name for step in self.job.steps()}
            self.effects = [(each, at, run) for each, at, run in self.effects if run is not job or each in saved]
        raise Killed

    def read(self):
        """Return the seconds of a read outside steps. They differ from run to run."""
        return self.reads.choice([0, 0, 0, 0.001, 0.03]) if self.reads.random() < 0.95 else 0.15

    def act(self, name: str, kind: str) -> str:
        with self.lock:
            if kind == "caught":  # it is repeated if the run fails before its branch has gone on, but never later
                self.refusals.setdefault(name, set()).add(self.now)
                raise Refused
            if kind == "flaky" and name not in self.failed:
                self.failed.add(name)
                raise ConnectionError(name)
            if not any(current_job() is each for each in self.killed):
                self.effects.append((name, self.now, current_job()))
        return name

    def call(self, name: str, kind: str, seconds: float) -> str:
        time.sleep(seconds)
        return self.act(name, kind)

    async def acall(self, name: str, kind: str, seconds: float) -> str:
        await asyncio.sleep(seconds)
        return self.act(name, kind)

    def begin(self, action, *, blocking):
        job = current_job()
        name = action.name
        prefix = "" if blocking else "a"
        match action.kind:
            case "sleep":
                return getattr(job, f"{prefix}sleep")(name, action.value)
            case "signal" | "timeout":
                return getattr(job, f"{prefix}receive")(name, str, timeout=action.value)
            case "gather":
                return getattr(job, f"{prefix}gather")(name, self.child, [(name, action.value)])
            case "any":
                return (job.wait_any if blocking else job.await_any)(f"{name} a", f"{name} b", timeout=action.value)
            case "again":
                return self.again(name, action.value)
            case "race":
                return self.race(action.value)
        return getattr(job, f"{prefix}step")(name, self.call if blocking else self.acall, name, action.kind, action.value)

    async def race(self, legs):
        tasks = {asyncio.create_task(self.begin(leg, blocking=False)): leg.name for leg in legs}
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
        for task in done:
            task.result()
        return sorted(tasks[task] for task in done)

    async def again(self, name, timeout):
        """Cancel a wait, and wait again under its name."""
        await self.race([Action(name, "timeout", 100), Action(f"{name}/nudge", "sleep", 50)])
        return await current_job().areceive(name, str, timeout=timeout)

    def run(self, branch):
        outcomes = {}
        for action in branch:
            time.sleep(self.read())
            self.kill_once(action.name)
            outcomes[action.name] = "refused" if action.kind == "caught" else "timed out"
            with suppress(Refused, WaitTimeout):
                outcomes[action.name] = self.begin(action, blocking=True)
        return outcomes

    async def arun(self, branch):
        outcomes = {}
        for action in branch:
            if seconds := self.read():
                await self.reads.choice([asyncio.sleep, partial(asyncio.to_thread, time.sleep)])(seconds)
            self.kill_once(action.name)
            outcomes[action.name] = "refused" if action.kind == "caught" else "timed out"
            with suppress(Refused, WaitTimeout):
                outcomes[action.name] = await self.begin(action, blocking=False)
        return outcomes

    async def run_all(self):
        results = []

        async def collect(branch):
            results.append(await self.arun(branch))

        match self.plan.host:
            case "group":
                async with asyncio.TaskGroup() as group:
                    for branch in self.branches:
                        group.create_task(collect(branch))
            case "anyio":
                async with anyio.create_task_group() as group:
                    for branch in self.branches:
                        group.start_soon(collect, branch)
            case "to_thread":
                return await asyncio.gather(*(asyncio.to_thread(self.run, branch) for branch in self.branches))
            case _:
                return await asyncio.gather(*map(self.arun, self.branches), return_exceptions=self.plan.host == "returning")
        return results


def merged(results):
    outcomes = {}
    for result in results:
        if isinstance(result, BaseException):
            raise result
        outcomes |= result
    return outcomes


def case(seed):
    marks = [] if seed < 6 else [pytest.mark.slow] if seed < 30 else [pytest.mark.full]
    return pytest.param(seed, marks=marks, id=f"seed{seed}-{HOSTS[seed % len(HOSTS)]}")


@pytest.mark.parametrize("seed", [case(seed) for seed in range(54)])
def test_each_effect_happens_once_and_when_its_branch_alone_would_cause_it(seed):
    plan = Plan(seed)
    with Rota("memory://", clock=Clock()) as app:
        world = World(app, plan)
        world.live()
        added = {} if plan.deploy is None else {"added": "added"}
        assert world.job.result() == plan.outcomes | added
        assert [step.error for step in world.job.steps() if step.kind == "warning"] == []
    effects = {}
    for name, at, _ in world.effects:
        effects.setdefault(name, []).append(at)
    assert len(effects.pop("added", [])) == len(added)
    assert effects | world.refusals == plan.effects
    assert len(world.children) == len(set(world.children))
