"""Plans that are dense in shared limits, fairness keys, priorities, queues, pauses and backlogs, and have nothing else.

Every job succeeds at once, so a model knows exactly which jobs have room under their limits, without listing the store.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from math import inf as NEVER
from typing import Any, NamedTuple

import pytest

from applications.plans import Options, Plan
from applications.promises import START, seconds
from rota import Limit, Rota
from rota.execution import inline
from rota.model import ClaimRequest, Rotation
from rota.testing import Clock

TASKS, QUEUES = ("a", "b", "c"), ("default", "q")
CONCURRENCY = {"one": 1, "two": 2, "one each": 1}
RATES = {"slow": 10, "slow each": 10}
"""Seconds between starts. A limit whose name ends in "each" has a partition for each tenant."""


def draw_contention(seed: int) -> Plan:
    rng = random.Random(f"contention {seed}")
    shared = rng.sample([*CONCURRENCY, *RATES], rng.randint(1, 3))
    fair, varied = rng.choice([0, 0.7, 1, 1]), rng.choice([0, 0, 0.4])

    def sometimes(**choices: Sequence[object]) -> Options:
        return {name: rng.choice(values) for name, values in choices.items() if rng.random() < varied}

    def action(verb: str) -> tuple[str, Options]:
        match verb:
            case "enqueue":
                tenants = rng.choices(rng.sample(range(5), rng.randint(1, 4)), k=rng.choice([1, 2, 4, 8]))
                return verb, {"task": rng.choice(TASKS), "tenants": tenants} | sometimes(queue=QUEUES, priority=[-1, 1])
            case "pause":
                return verb, {"name": rng.choice([*TASKS * 3, *QUEUES]), "seconds": rng.choice([None, None, 15, 0])}
            case "drain":
                return verb, {"seconds": rng.choice([0, 10, 10])} | sometimes(queue=QUEUES)
        return verb, {"n": rng.randint(1, 4)}

    specs = {task: {"limits": [name for name in shared if rng.random() < 0.8], "fair": rng.random() < fair} for task in TASKS}
    verbs = ["enqueue"] * 3
    for _ in range(rng.randint(2, 3)):
        verbs += ["occupy"] * rng.randint(0, 2)
        verbs += rng.sample(["enqueue", "pause", "drain", rng.choice(["pause", "cancel", "drain"])], 4)
    release = {"specs": specs, "turns": fair > 0} | sometimes(weight=[1, 3])
    return [("deploy", release), *map(action, [*verbs, "drain"])]


class Waiting(NamedTuple):
    id: str
    task: str
    queue: str
    partitions: list[tuple[str, int | None]]


class Contention:
    """Use `play`. The methods from `deploy` on are the actions of a plan."""

    def __init__(self, url: str, plan: Plan) -> None:
        self.plan = list(plan)
        self.clock = Clock(START)
        self.app = Rota(url, clock=self.clock, history=False, keep_succeeded=0)
        self.broken: list[tuple[str, str]] = []
        self.numbers = count()
        self.waiting: dict[int, Waiting] = {}
        self.paused: dict[str, float] = {}
        self.running: Counter[object] = Counter()
        self.last_starts: dict[object, float] = {}
        self.actions_meanwhile = 0

    @property
    def now(self) -> float:
        return seconds(self.clock.now)

    def play(self) -> tuple[str, str] | None:
        """Return the first promise that the plan breaks, with details."""
        with self.app, pytest.MonkeyPatch.context() as self.patch:
            self._act(len(self.plan))
            for name in self.paused:
                self.pause(name, 0)
            self.drain(10)
        return next(iter(self.broken), None)

    def _act(self, actions: int) -> None:
        for _ in range(actions):
            if self.plan and not self.broken:
                verb, arguments = self.plan.pop(0)
                getattr(self, verb)(**arguments)

    def _check(self, holds: object, promise: str, details: object) -> None:
        if not holds:
            self.broken.append((promise, f"at {self.now:g} s: {details}"))

    def _is_paused(self, job: Waiting) -> bool:
        return any(self.paused.get(name, 0) > self.now for name in (job.task, job.queue))

    def _has_permit(self, partition: tuple[str, int | None]) -> bool:
        name = partition[0]
        if name in RATES:
            return self.now >= self.last_starts.get(partition, -NEVER) + RATES[name]
        return self.running[partition] < CONCURRENCY[name]

    def _perform(self, number: int) -> None:
        job = self.waiting.pop(number)
        self._check(not self._is_paused(job), "nothing starts during a pause", job)
        self._check(all(map(self._has_permit, job.partitions)), "no limit is exceeded", job)
        self.last_starts |= dict.fromkeys(job.partitions, self.now)
        actions, self.actions_meanwhile = self.actions_meanwhile, 0
        if actions:
            self.running.update(job.partitions)
            with ThreadPoolExecutor(1) as other:
                other.submit(self._act, actions).result()
            self.running.subtract(job.partitions)

    def _declare(self, name: str, limits: Sequence[str] = (), fair: bool = False) -> Any:
        def task(number: int, tenant: int) -> None:
            self._perform(number)

        return self.app.task(
            task,
            name=name,
            concurrency=[_limit(each, CONCURRENCY[each]) for each in limits if each in CONCURRENCY] or None,
            rate=[_limit(each, f"1/{RATES[each]}s") for each in limits if each in RATES] or None,
            fair=_tenant if fair else None,
        )

    def deploy(self, specs: dict[str, Options], turns: bool = False, weight: int = 0) -> None:
        """A drain ignores fairness keys and weights. With `turns`, its claims take turns as a worker's do."""
        if turns:
            rotation = Rotation(by_key=True, weights={"q": weight} if weight else {})
            self.patch.setattr(inline, "ClaimRequest", partial(ClaimRequest, rotation=rotation))
        self.specs = specs
        self.tasks = {name: self._declare(name, **spec) for name, spec in specs.items()}

    def enqueue(self, task: str, tenants: Sequence[int] = (), queue: str = "default", priority: int = 0) -> None:
        calls = [(next(self.numbers), tenant) for tenant in tenants]
        jobs = self.tasks[task].using(queue=queue, priority=priority).enqueue_many(calls)
        for job, (number, tenant) in zip(jobs, calls, strict=True):
            partitions = [(name, tenant if name.endswith("each") else None) for name in self.specs[task].get("limits", ())]
            self.waiting[number] = Waiting(job.id, task, queue, partitions)

    def pause(self, name: str, seconds: int | None) -> None:
        """Pause a task or a queue, or with 0 seconds resume it."""
        self.paused[name] = NEVER if seconds is None else self.now + seconds
        if seconds == 0:
            (self.app.resume_task if name in TASKS else self.app.resume)(name)
        else:
            (self.app.pause_task if name in TASKS else self.app.pause)(name, until=seconds)

    def cancel(self, n: int) -> None:
        """Cancel the nth oldest waiting job."""
        for number in list(self.waiting)[n - 1 : n]:
            self.app.get(self.waiting.pop(number).id).cancel()

    def occupy(self, n: int) -> None:
        """Start a job that keeps its permits during the next n actions."""
        self.actions_meanwhile = n
        event = self.app.run_one()
        self.actions_meanwhile = 0
        self._check(event is None or event.kind == "succeeded", "every job succeeds", event)

    def drain(self, seconds: int, queue: str | None = None) -> None:
        """Let this time pass, and then drain one queue or all."""
        self.clock.move(seconds)
        for event in self.app.drain(queue and [queue]):
            self._check(event.kind == "succeeded", "every job succeeds", event)
        for job in self.waiting.values():
            can_start = queue in (None, job.queue) and not self._is_paused(job) and all(map(self._has_permit, job.partitions))
            self._check(not can_start, "a drain leaves no job that can start", job)


def _tenant(tenant: int) -> int:
    return tenant


def _limit(name: str, size: int | str) -> Limit:
    return Limit(size, name=name, key=_tenant if name.endswith("each") else None)
