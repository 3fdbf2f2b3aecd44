"""Draws plans, and shrinks them. A plan is a list of actions: the name of a method of `World`, and its arguments.

A plan stays valid when an action or an option is dropped. Not drawn: real workers, crashes, jobs that time out, async tasks and
hooks, which `tests/simulation` and `tests/faults` cover. `test_options.py` fails for an option that is never drawn.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any

Options = dict[str, Any]
Plan = list[tuple[str, Options]]

ENDS = ("fail", "crash", "abandon", "retry", "snooze", "continue")
"""How a run can end, other than in success. In a batch, `crash` is an error of the whole call, and `continue` a snooze."""
KEYS: dict[str, Options] = {
    "once": {},
    "fresh": {"key_until": "started"},
    "debounce": {"replace": True},
    "ever": {"key_until": "forever"},
    "lately": {"key_until": 50},
}
"""The options that go with each unique key."""
_STEPS = ("one", "two", "sleep", "receive", "timed", "gather", "turn #1", "varying", "flaky", "any", "race")
_USUAL = ("enqueue",) * 7 + ("run", "wait", "wait")
_RARE = (
    *("cancel", "retry", "retry", "delete", "edit", "signal", "pause", "jump", "purge", "purge", "size"),
    *("deploy", "deploy", "deploy", "deploy", "together", "together", "schedule", "schedule"),
)
_REQUIRED = frozenset(
    {"n", "task", "script", "specs", "calls", "name", "seconds", "size", "wait", "status", "keep_result", "key_parity"}
    | {"timing", "version"}
)
"""The arguments that shrinking keeps, besides the tasks."""


def draw(seed: int) -> Plan:
    return _Planner(seed).plan()


class _Planner:
    """Each seed leaves out some features, so that the others meet more often."""

    def __init__(self, seed: int) -> None:
        self.random = rng = random.Random(seed)
        self.transactions = random.Random(f"transactions {seed}")
        self.declarations = random.Random(f"declarations {seed}")
        self.sequences = random.Random(f"sequences {seed}")
        self.pauses = random.Random(f"pauses {seed}")
        self.weights: dict[str, int] = {}
        self.names = list("abc"[: rng.randint(1, 3)])
        # Gathers enqueue task "a", so it has no steps.
        self.kinds = {name: rng.choice(["plain", "batch", "batch"] + ["steps"] * (name != "a")) for name in self.names}
        if "batch" in self.kinds.values() and rng.random() < 0.5:
            self.weights |= {"delay": 2, "after": 2}  # an item's own time is what a deploy or a parent can upset
        self.steps = {name: rng.sample(_STEPS, rng.randint(1, 3)) for name in self.names}
        self.keyed = [name for name in self.names if rng.random() < 0.3]
        """The tasks whose options may read their argument, which therefore cannot be another job's output."""
        self.enqueued = 0
        self.shared = {kind: self.limit(kind, keyed=False) | {"name": True} for kind in ("concurrency", "rate")}
        """The limits that several tasks may have."""
        self.release = {"specs": {name: self.task_options(name) for name in self.names}, "defaults": self.defaults()}
        self.release |= self.some(0.25, keep_succeeded=[0, 30], keep_cancelled=[30])

    def plan(self) -> Plan:
        first = self.release
        verbs = self.random.choices([*_USUAL, *3 * self.random.choices(_RARE, k=3)], k=self.random.randint(8, 30))
        plan = [("deploy", first), *((verb, self.arguments(verb)) for verb in verbs)]
        for task, spec in first["specs"].items():
            if spec.get("key") == "debounce":
                at = self.declarations.randint(1, len(plan))
                plan[at:at] = self.outage(task)
        if self.sequences.random() < 0.3:
            plan = [(verb, given | self.with_sequences(given["specs"]) if verb == "deploy" else given) for verb, given in plan]
        if self.pauses.random() < 0.3:
            plan = [(verb, given | self.with_pausable(given) if verb == "deploy" else given) for verb, given in plan]
        if self.transactions.random() < 0.5:
            return plan
        return [(verb, given | self.transactional() if verb == "deploy" else given) for verb, given in plan]

    def outage(self, task: str) -> Plan:
        """Draw debounced calls that meet a running job or its retry, which the other actions seldom do."""
        rng, plan = self.declarations, []
        for _ in range(3):
            self.enqueued += 1
            call = {"n": self.enqueued, "task": task, "script": rng.choices(ENDS, k=2), "meanwhile": rng.randint(0, 1)}
            plan += [("enqueue", call | {"delay": 0}), ("wait", {"seconds": rng.choice([1, 3, 12])})]
        return plan

    def with_sequences(self, specs: dict[str, Options]) -> Options:
        """Draw the sequences that the tasks of a release declare."""
        choices = [{}, {"sequence": "s"}, {"sequence": "t", "halt": True}]
        allowed = [name for name, spec in specs.items() if self.kinds[name] != "batch" and spec.get("key") != "debounce"]
        return {"specs": specs | {name: specs[name] | self.sequences.choice(choices) for name in allowed}}

    def with_pausable(self, release: Options) -> Options:
        """Make the tasks of a release pausable, each by itself or through the defaults."""
        specs, defaults = release["specs"], release["defaults"]
        if "at_most_once" in defaults:
            return {}
        if self.pauses.random() < 0.5:
            return {"defaults": defaults | {"pausable": True}}
        allowed = [name for name, spec in specs.items() if self.kinds[name] != "batch" and "at_most_once" not in spec]
        return {"specs": specs | {name: specs[name] | {"pausable": True} for name in allowed}}

    def transactional(self) -> Options:
        """Draw the tasks of a release that write in an `@app.transaction`, as do their steps."""
        return {"transactional": [name for name in self.names if self.transactions.random() < 0.8]}

    def some(self, chance: float, **choices: list[Any]) -> Options:
        """Draw a value for some of these options."""
        drawn = {}
        for name, values in choices.items():
            if self.random.random() < chance * self.weights.setdefault(name, self.random.choice([0, 0, 1, 2, 3])):
                drawn[name] = self.random.choice(values)
        return drawn

    def arguments(self, verb: str) -> Options:
        rng = self.random
        states = ["failed", "cancelled", "succeeded", "scheduled"] if verb == "retry" else ["scheduled", "held", "failed", None]
        job = {"n": rng.randint(1, 4), "status": rng.choice(states)}
        match verb:
            case "enqueue":
                return self.call()
            case "together":
                return {"calls": [self.call() for _ in range(rng.randint(2, 4))]}
            case "wait":
                return {"seconds": rng.choice([0, 3, 12, 70])}
            case "jump":
                return {"seconds": rng.choice([3, 12, 70, 400])}
            case "retry":
                start = self.some(0.2, fresh=[True]) or self.some(0.3, from_step=self.steps[rng.choice(self.names)])
                return job | self.some(0.4, followers=[True]) | start
            case "edit":
                return job | rng.choice([{"delay": 0}, {"delay": 90}, {"priority": 2}, {"queue": "q"}])
            case "pause":
                return {"name": rng.choice([*self.names, "default", "q"]), "seconds": rng.choice([0, 25, None])}
            case "deploy":
                return self.next_release()
            case "schedule":
                timing = self.some(0.3, start=[20], until=[30, 100], catch_up=[0, 100], name=["other"], zone=[True])
                using = self.some(0.3, key=["once"], priority=[1])
                return {"task": rng.choice(self.names), "timing": timing | rng.choice([{}, {"cron": True}]), **using}
            case "size":
                return {
                    "task": rng.choice(self.keyed or self.names),
                    "key_parity": rng.randint(0, 1),
                    "size": rng.choice([1, 3, None]),
                }
            case "run" | "purge":
                return {}
        return job

    def limit(self, kind: str, *, keyed: bool) -> Options:
        limit = {"size": self.random.choice([4, 30] if kind == "rate" else [1, 2])}
        limit |= self.some(0.5, key=[True]) if keyed else {}
        if kind == "rate":
            limit |= self.some(0.3, burst=[2, 4]) | (self.some(0.4, cost=[True]) if keyed else {})
        return {"burst": 4} | limit if "cost" in limit and "batch" in self.kinds.values() else limit  # a batch needs one

    def common_options(self, chance: float, *, keyed: bool) -> Options:
        """Draw the options that tasks, batches and defaults all take."""
        spec = self.some(chance, max_attempts=[1, 2, 3], retry=[None, 0, 20], expires=[15, 100], queue=["q"], priority=[-1, 2])
        spec |= self.some(chance, keep_succeeded=[100, None], keep_failed=[100, None], keep_cancelled=[100, None])
        spec |= self.some(chance, timeout=[600, 700], job_logs=["all", "failed", "off"])
        for kind in self.some(chance, concurrency=[True], rate=[True]):
            spec[kind] = self.shared[kind] if self.some(0.3, shared=[True]) else self.limit(kind, keyed=keyed)
        return spec | (self.some(0.5, fair=[True]) if keyed else {})

    def defaults(self) -> Options:
        if self.random.random() < 0.6:
            return {}
        spec = self.common_options(0.15, keyed=self.keyed == self.names and "batch" not in self.kinds.values())
        spec |= self.some(0.3, keep_result=[True], strict_steps=[True, "arguments"])
        return spec | ({"at_most_once": True, "retry": None} if self.random.random() < 0.1 else {})

    def task_options(self, name: str) -> Options:
        rng = self.random
        spec = self.common_options(0.25, keyed=name in self.keyed)
        spec |= self.call_defaults(name)
        spec["keep_result"] = name == "a" or rng.random() < 0.8
        if self.kinds[name] == "batch":
            spec |= {"size": rng.choice([2, 3, 5]), "wait": rng.choice([1, 10, 60])}
            return spec | (self.some(0.6, by=[True]) if name in self.keyed else {})
        spec |= self.some(0.3, version=[2, 3], strict_steps=[True, "arguments", "arguments", "off"])
        if rng.random() < 0.15:
            spec |= {"at_most_once": True, "retry": None}
        return spec | ({"steps": self.steps[name]} if self.kinds[name] == "steps" else {})

    def call_defaults(self, name: str) -> Options:
        """Draw a task's key, which is a function if it is `computed`, and its delays."""
        if self.declarations.random() < 0.6:
            return {}
        choices = {"delay": [5, 40], "max_delay": [200]} | ({"computed": [True]} if name in self.keyed else {})
        spec = {
            option: self.declarations.choice(values) for option, values in choices.items() if self.declarations.random() < 0.4
        }
        return spec | {"key": self.declarations.choice([*KEYS, *["debounce"] * 6])}

    def next_release(self) -> Options:
        """Draw about half of the options again."""
        required, paired, chance = ("size", "wait", "steps", "keep_result"), ("at_most_once", "retry"), self.random.random
        specs = {}
        for name, old in self.release["specs"].items():
            kept = {key: value for key, value in old.items() if key in required or (chance() < 0.8 and key not in paired)}
            new = {key: value for key, value in self.task_options(name).items() if chance() < 0.5 or key in paired}
            specs[name] = kept | new
            if "version" in old:  # a lower one would leave jobs without a worker
                specs[name]["version"] = old["version"] + ("version" in new)
        self.release = self.release | {"specs": specs} | ({"defaults": self.defaults()} if chance() < 0.3 else {})
        return self.release

    def call(self) -> Options:
        """Draw an enqueue. Its `script` says how its first runs end."""
        self.enqueued += 1
        rng = self.random
        number = self.enqueued
        task = self.random.choice(self.names)
        using = self.some(0.2, delay=[5, 40, 200], priority=[1], key=list(KEYS), expires=[15, 100], max_attempts=[1, 2])
        using |= self.some(0.1, queue=["q", "default"], timeout=[800], fair=["x", "y"], connection=["commit", "rollback"])
        using |= {"metadata": {"customer": "acme"}} if number % 7 == 0 else {}
        if "delay" not in using:
            using |= self.some(0.1, run_at=[5, 40])
        if using.get("key") == "debounce":  # which refuses `after` and `sequence`
            using |= {} if "run_at" in using else self.some(0.4, max_delay=[200])
        else:
            if self.kinds[task] != "batch" and (sequence := self.some(0.2, sequence=["s", "s", "t"])):
                using |= sequence | self.some(0.4, halt=[True])
            if number > 1 and self.some(0.3, after=[True]):
                using["after"] = rng.sample(range(max(1, number - 4), number), min(number - 1, rng.randint(1, 2)))
                using |= self.some(0.3, when=["ended"]) or ({} if task in self.keyed else self.some(0.4, output=[True]))
        using |= self.some(0.25, meanwhile=[1, 3])
        if self.kinds[task] == "steps":
            using |= self.some(0.4, children=[["abandon"], ["fail"]])
        return {"n": number, "task": task, "script": rng.choices(ENDS, k=rng.choice([0, 0, 1, 1, 3])), **using}


def shrink(plan: Plan, fails: Callable[[Plan], bool]) -> Plan:
    """Drop the actions and options without which the plan still fails."""
    tried = 0
    while smaller := next(islice(_smaller(plan), tried, None), None):
        plan, tried = (smaller, tried) if fails(smaller) else (plan, tried + 1)
    return plan


def _smaller(plan: Plan) -> Iterator[Plan]:
    for at in range(len(plan) - 1, 0, -1):
        yield plan[:at] + plan[at + 1 :]
    for at, (verb, arguments) in enumerate(plan):
        for fewer in _without_one(arguments):
            yield [*plan[:at], (verb, fewer), *plan[at + 1 :]]


def _without_one(value: Any) -> Iterator[Any]:
    """Yield a value without one of its members, at any depth."""
    if isinstance(value, list):
        for at, item in enumerate(value):
            yield value[:at] + value[at + 1 :]
            yield from ([*value[:at], fewer, *value[at + 1 :]] for fewer in _without_one(item))
    elif isinstance(value, dict):
        for key, item in value.items():
            if key not in _REQUIRED and key not in "abc":
                yield {other: each for other, each in value.items() if other != key}
            yield from (value | {key: fewer} for fewer in _without_one(item))
