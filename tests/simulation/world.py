"""One simulation: a workload, a fleet of real workers and a schedule of faults, all drawn from a seed."""

from __future__ import annotations

import logging
import sqlite3
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from subprocess import CalledProcessError
from typing import Any
from unittest.mock import patch

import pytest

from rota import Every, Limit, MoveRefused, Retry, Rota, State, Step, StoreUnavailable, WaitTimeout, current_job
from rota._utils.clock import machine_now, to_datetime
from rota.model import NEVER, Filter
from rota.model.jobs import Envelope
from rota.model.workflows import Message
from rota.rules.messages import inbox_name, posted_name
from rota.rules.steps.names import wait_name
from rota.worker import Worker
from simulation.kernel import Kernel, Process
from simulation.network import RECHECK, Link, Weather
from simulation.promises import Bounds, Bucket, Promises, Run, Spec
from simulation.servers import SERVERS, Server

LEASE = 3.0
PATIENCE = 60.0
"""Seconds after the last fault by which every job must have ended."""
STALL = 8.0
"""The most seconds without faults in which no unfinished job changes. A worker's longest backoff is 6.25 s."""
IDLE_TURNS = 500
"""How often a thread of a worker without jobs may wake up in a second."""
MESSAGES = 5
"""How many messages a conversation has."""
RIVALS = ("tea", "jam", "tea", "bell", "jam")
"""The messages that a job of `wait_any` is sent, around the signal `bell`."""
WORKLOADS: dict[str, tuple[str, ...]] = {
    "plain": ("plain", "plain", "timed"),
    "priorities": ("ranked",),
    "sequences": ("plain", "ordered", "ordered"),
    "once": ("once", "once", "plain"),
    "concurrency": ("narrow", "keyed", "plain"),
    "wide": ("wide",),
    "customers": ("customer",),
    "rate": ("paced",),
    "tokens": ("metered",),
    "fair": ("plain", "plain", "plain", "fair"),
    "batches": ("batched", "batched", "few_calls", "plain"),
    "metered_batches": ("metered_calls",),
    "mixed": ("plain", "timed", "ordered", "once", "narrow", "keyed", "paced", "metered", "fair"),
    "workflows": ("stepped", "stepped", "follower", "unique", "plain"),
    "lasting_keys": ("lasting", "lasting", "plain"),
    "conversations": ("talking", "plain", "plain", "plain", "plain"),
    "step_retries": ("saga", "plain", "plain", "plain", "plain"),
    "sessions": ("session", "plain", "plain", "plain", "plain", "plain"),
    "choices": ("choosing", "plain", "plain", "plain", "plain"),
    "schedules": ("periodic", "unique", "plain"),
}
"""The kinds of job in each workload."""
TASKS: dict[str, dict[str, Any]] = {
    "timed": {"timeout": 0.5},
    "once": {"at_most_once": True},
    "narrow": {"concurrency": 2},
    "keyed": {"concurrency": [Limit(3, name="all"), Limit(1, name="each", key=lambda number, **_: str(number % 4))]},
    "customer": {"concurrency": Limit(1, key=lambda number, **_: number // 3)},
    "wide": {"concurrency": 12},
    "paced": {"rate": "100/s"},
    "slow": {"rate": "5/s"},
    "slow_by_key": {"rate": Limit("3/s", key=lambda number, **_: number % 5)},
    "bursty": {"rate": Limit("10/s", burst=5)},
    "order": {"rate": Limit("10/s", name="partner")},
    "refund": {"rate": Limit("10/s", name="partner")},
    "batched": {"size": 8, "wait": 0.3, "by": lambda item: item[0] % 2, "timeout": 2 * LEASE},
    "few_calls": {"size": 5, "wait": 0.1, "concurrency": 2},
    "metered_calls": {"size": 6, "wait": 0.1, "rate": Limit("100/s", burst=60, cost=lambda item: _item_cost(item[0]))},
    "metered": {"rate": Limit("300/s", burst=50, cost=lambda cost, **_: cost)},
}


def _item_cost(number: int) -> int:
    return (1, 2, 20, 5, 2)[number % 5]


class RemoteApp(Rota):
    """An app whose worker reaches the shared store through a link."""

    link: Link

    @property
    def store(self) -> Any:
        return self.link


class World(logging.Handler):
    """Use `check`. A scenario may `start_worker`, `enqueue`, disturb the links and `settle`.

    `kinds` replaces the kinds of job of the workload.
    `store` is one of `SERVERS`, which by default take turns by the seed, or "generic" for a measurement.
    """

    def __init__(self, workload: str, seed: int, kinds: tuple[str, ...] = (), max_attempts: int = 100, store: str = "") -> None:
        super().__init__(logging.ERROR)
        self.kernel = Kernel(seed)
        self.random = self.kernel.random
        self.kinds = kinds or WORKLOADS[workload]
        self.max_attempts = max_attempts
        self.throttled = 0
        """At how many attempts every call of a batch raises `Retry`."""
        self.tasks_heed_stop = True
        """Whether every other run of a job looks at `should_stop`."""
        self.queues = ["default"]
        """The queues over which jobs are spread."""
        self.counts: Counter[str] = Counter()
        self.workers: dict[Link, Worker] = {}
        self.weather = Weather()
        self.app = self._declare(Rota("memory://", history=False), None)
        store = store or list(SERVERS)[seed % len(SERVERS)]
        self.server = (Server if store == "generic" else SERVERS[store])(self.kernel, self.app)
        self._stopped: set[Link] = set()
        self._options: dict[Link, dict[str, Any]] = {}
        self._saved: set[tuple[str, str]] = set()
        """The job id and the name of each step that has returned."""
        self._served: list[tuple[Link, Run]] = []
        self._sent: dict[str, int] = {}
        """By key, how many messages have been posted to it."""
        self._name = f"workload {workload}, seed {seed}, store {store}"

    def check(self, scenario: Callable[[World], object]) -> None:
        """Run the scenario, and fail if it breaks a promise. The trace goes to the captured output."""
        if broken := self.run(scenario).broken:
            sys.stdout.write("\n".join(self.promises.trace))
            pytest.fail(f"{broken[0]}\n{self._name}", pytrace=False)

    def run(self, scenario: Callable[[World], object]) -> Promises:
        log = logging.getLogger("rota")
        with self.app, self.kernel.installed(), self.server.installed():
            self.promises = Promises(self.kernel, self.app.store, LEASE)
            log.addHandler(self)
            try:
                self.kernel.run(partial(scenario, self))
                self.promises.finish()
            finally:
                log.removeHandler(self)
        return self.promises

    def emit(self, record: logging.LogRecord) -> None:
        is_from_task = not record.exc_info or isinstance(record.exc_info[1], OSError | CalledProcessError)
        expected = record.levelno == logging.ERROR and is_from_task
        self.promises.require(expected, f"log: {self.format(record)}")

    def start_worker(self, concurrency: int | dict[str | None, int], **options: Any) -> Link:
        name = f"w{self.counts['workers']}"
        self.counts["workers"] += 1
        link = self.server.link(name, LEASE, self.promises.call, self.counts)
        link.weather, link.on_reply = self.weather, partial(self.promises.replied, link)
        app = self._declare(RemoteApp("memory://", history=False), link)
        app.link = link
        if "periodic" in self.kinds:
            app.tasks["periodic"].schedule(Every(1), 0, 0.01, False, 1)
        self._options[link] = options = {"concurrency": concurrency, "poll": 1, **options}
        self.workers[link] = worker = Worker(app, name=name, lease=LEASE, **options)
        slots = concurrency if isinstance(concurrency, dict) else {None: concurrency}
        self.promises.bounds[link] = Bounds(slots, options.get("prefetch"))
        self.kernel.spawn(link.process, worker.start)
        return link

    def enqueue(
        self, kind: str, seconds: float, fails: bool = False, priority: int = 0, fatal: bool = False, queue: str = ""
    ) -> str:
        """Enqueue a job that runs for this long. One that `fails` does so at its first attempt; a `fatal` one then crashes."""
        number = len(self.promises.specs)
        kind = "plain" if kind == "periodic" else kind
        spec = replace(self._spec(number, kind), fatal=fatal)
        if spec.key_for is not None:
            return self._deliver(spec, seconds, fails)
        if kind == "session":
            return self._open_session({"number": number, "seconds": seconds, "fails": fails, "cost": 1})
        options = {
            "queue": queue or self.queues[number % len(self.queues)],
            "priority": priority or spec.priority,
            "sequence": spec.sequence,
            "fair": number % 3 if kind == "fair" else None,
            "after": spec.parent and [spec.parent],
            "key": spec.key,
        }
        task, arguments = self.app.tasks[kind], {"number": number, "seconds": seconds, "fails": fails, "cost": spec.cost}
        id = task.using(**options).enqueue(**({"items": (number, seconds, fails)} if task.batching else arguments)).id
        self.promises.enqueued(id, spec)
        self.server.publish()
        if kind in ("talking", "choosing"):
            link = Link(self.kernel, "sender", self.app.store, LEASE, lambda _link, _name, call, args: call(*args), self.counts)
            link.weather = Weather(self.weather.latency, lost=0.2)
            self.kernel.spawn(link.process, partial(self._post if kind == "talking" else self._send_rivals, link, id))
        return id

    def produce(self, per_second: float, seconds: float, job_seconds: float = 0.005) -> None:
        """Keep enqueueing jobs of the workload's kinds for this long, at random times."""
        until = self.kernel.now + seconds
        while self.kernel.now < until:
            self.enqueue(self.random.choice(self.kinds), seconds=job_seconds * self.random.uniform(0.5, 1.5))
            self.kernel.sleep(self.random.expovariate(per_second))

    def enqueue_failing_program(self, seconds: float, exit_status: int) -> str:
        """Enqueue a job whose first run starts a program that exits with this status."""
        id = self.enqueue("plain", seconds=seconds)
        self.promises.specs[id] = replace(self.promises.specs[id], exit_status=exit_status)
        return id

    def _post(self, link: Link, id: str) -> None:
        """Post numbered messages over a lossy link, each until a reply comes."""
        number = 0
        with suppress(MoveRefused):
            while number < MESSAGES:
                self.kernel.sleep(self.random.choice((0, 0.01, 1.0)))
                with suppress(StoreUnavailable):
                    link.post(Message(id, inbox_name("turn"), str(number), 10**6, posted_name("turn", str(number))))
                    number += 1

    def _open_session(self, arguments: dict[str, Any]) -> str:
        """Post numbered messages to a new key over a lossy link, each until a reply comes. Return the key."""
        self._sent[key := f"session {len(self._sent)}"] = 0
        link = Link(self.kernel, "sender", self.app.store, LEASE, lambda _link, _name, call, args: call(*args), self.counts)
        link.weather = Weather(self.weather.latency, lost=0.2)

        def send() -> None:
            while (number := self._sent[key]) < MESSAGES:
                self.kernel.sleep(self.random.choice((0, 0.01, 0.3, 1.0)))
                job = self.app.tasks["session"].using(key=key)._new_job((), arguments)
                envelope = Envelope(job, inbox_name("turn"), str(number), posted_name("turn", str(number)), f"{key} {number}")
                with suppress(StoreUnavailable):
                    link.post_to_key(envelope, 10**6, NEVER)
                    self._sent[key] += 1

        self.kernel.spawn(link.process, send)
        return key

    def _check_sessions(self) -> None:
        """Check that each message was read once and in order, unless it is left with a job that was cancelled."""
        until = self.kernel.now + PATIENCE
        while (wrong := [key for key in self._sent if not self._is_delivered(key)]) and self.kernel.now < until:
            self.kernel.sleep(0.5)
        self.promises.require(not wrong, f"messages: {wrong} lost, repeated or reordered one")

    def _is_delivered(self, key: str) -> bool:
        numbers = []
        for job in sorted(self.app.jobs(key=key), key=lambda job: job.id):
            numbers += [step.value for step in job.steps() if step.kind == "message" and step.value is not None]
            if job.status is State.CANCELLED:
                numbers += [int(link.result) for link in self.app.store.unread_messages(job.id, MESSAGES)]
            elif job.status is not State.SUCCEEDED:
                return False
        return numbers == list(range(MESSAGES))

    def _send_rivals(self, link: Link, id: str) -> None:
        """Send `RIVALS` in order over a lossy link, each until a reply comes."""
        with suppress(MoveRefused):
            for number, name in enumerate(RIVALS):
                message = Message(id, inbox_name(name), str(number), 10**6, posted_name(name, str(number)))
                reply = None
                self.kernel.sleep(self.random.choice((0, 0, 0.01, 1.0)))
                while reply is None:
                    with suppress(StoreUnavailable):
                        reply = link.signal(id, wait_name(name), str(number)) if name == "bell" else link.post(message)

    def _deliver(self, spec: Spec, seconds: float, fails: bool) -> str:
        """Enqueue with a lasting key over a lossy link. The producer repeats its insert, or dies and starts afresh."""

        def observe(link: Link, name: str, method: Callable[..., Any], args: tuple[Any, ...]) -> Any:
            now = machine_now()
            if self.random.random() < 0.3:
                self.app.store.prune({}, 10, now)
            [result] = method(args[0], now)
            self.promises.inserted(args[0][0].id, replace(spec, number=len(self.promises.specs)), result, now)
            return result

        link = Link(self.kernel, "producer", self.app.store, LEASE, observe, self.counts)
        link.weather = Weather(self.weather.latency, lost=0.2)
        task = self.app.tasks[spec.task].using(key=spec.key, key_until=spec.key_for)
        arguments = {"number": spec.number, "seconds": seconds, "fails": fails, "cost": spec.cost}
        while True:
            job = task._new_job((), arguments)
            for _ in range(3):
                with suppress(StoreUnavailable):
                    return str(link.insert([job]).id)

    def cancel(self, id: str) -> None:
        state = self.app.cancel(id)
        self.promises.note(f"cancel of {self.promises.specs[id].number} returns {state.value}")
        if state in (State.CANCELLED, State.RUNNING):
            self.counts["cancels"] += 1
            self.promises.cancelled.setdefault(id, self.promises.row(id).claim if state is State.RUNNING else 0)

    def kill(self, link: Link) -> None:
        self.counts["kills"] += 1
        link.process.kill()
        del self.workers[link]

    def stop(self, link: Link, timeout: float) -> None:
        self.counts["shutdowns"] += 1
        self._stopped.add(link)
        for each, run in self._served:  # an attempt with steps reads the store after its task has returned
            run.abandoned |= each is link and self.promises.holds(run)
        self.kernel.spawn(link.process, partial(self.workers.pop(link).request_stop, timeout))

    @contextmanager
    def losing_writes(self, outage: float) -> Iterator[None]:
        """Make the store fail over to a replica that lacks what is written during the block. All connections break."""
        connection = self.app.store._database._engine._connection  # type: ignore[attr-defined]
        with closing(sqlite3.connect(":memory:")) as replica:
            connection.backup(replica)
            yield
            replica.backup(connection)
        self.promises.note("the store loses its last writes")
        self.promises.forgot = True
        for link in (*self.workers, *self._stopped):
            link.disconnect(outage)

    def set_weather(self, weather: Weather) -> None:
        self.weather = weather
        for link in (*self.workers, *self._stopped):
            link.weather = weather

    def wait_until(self, condition: Callable[[], object], every: float = 0.001) -> None:
        until = self.kernel.now + PATIENCE
        while not condition():
            assert self.kernel.now < until, self._name
            self.kernel.sleep(every)

    def settle(self) -> None:
        """End the faults, and wait until every job has ended or the patience has run out."""
        self.set_weather(Weather(self.weather.latency))
        self._check_sessions()
        until = self.kernel.now + PATIENCE
        ids = list(self.promises.specs)
        while self.kernel.now < until and (ids := [row.id for row in self.app.store.get(ids) if not row.state.final]):
            self.kernel.sleep(0.25)

    def recover(self) -> None:
        """Like `settle`, and check that jobs keep moving until then, and that the workers rest afterwards."""
        self.kernel.spawn(Process("watch"), self._watch_progress)
        self.settle()
        self.set_weather(Weather())  # with a short latency, a loop of round trips stands out
        turns = {thread: thread.turn for thread in self.kernel.threads}
        self.kernel.sleep(1)
        for link, worker in self.workers.items():
            name = link.process.name
            self.promises.require(worker.trouble is None, f"progress: {name} gave up: {worker.trouble}")
            most = max(thread.turn - before for thread, before in turns.items() if thread.process is link.process)
            self.promises.require(most <= IDLE_TURNS, f"spin: a thread of {name} woke {most} times in an idle second")

    def _watch_progress(self) -> None:
        unfinished = Filter(tuple(state for state in State if not state.final))
        before, changed_at = set(), self.kernel.now
        while self.kernel.now < max(changed_at, *(link.faults_end for link in (*self.workers, *self._stopped))) + STALL:
            self.kernel.sleep(0.5)
            rows = [row for row in self.app.store.find(unfinished, 1000) if row.task != "periodic"]
            jobs = {(self.promises.specs[row.id].number, row.state.value, row.claim) for row in rows}
            if jobs != before or not jobs:
                before, changed_at = jobs, self.kernel.now
        self.promises.require(False, f"progress: these jobs have not changed for {STALL} s without a fault: {sorted(before)}")

    def _spec(self, number: int, kind: str) -> Spec:
        spec = Spec(number, kind)
        ids = list(self.promises.specs)
        changes: dict[str, dict[str, Any]] = {
            "ranked": {"ranked": True, "priority": self.random.randrange(3)},
            "ordered": {"sequence": f"s{number % 3}", "priority": self.random.randrange(3)},
            "once": {"once": True},
            "follower": {"parent": ids[-1 - number % 3 % len(ids)] if ids else None},
            "unique": {"key": f"k{number % 3}"},
            "lasting": {"key": f"l{number % 7}", "key_for": (0.2, 1.0, "forever")[number % 7 % 3]},
            "narrow": {"permits": (("narrow", 2),)},
            "keyed": {"permits": (("all", 3), (f"each {number % 4}", 1))},
            "customer": {"permits": ((f"customer {number // 3}", 1),)},
            "wide": {"permits": (("wide", 12),)},
            "paced": {"bucket": Bucket(100)},
            "slow": {"bucket": Bucket(5)},
            "slow_by_key": {"bucket": Bucket(3, key=number % 5)},
            "bursty": {"bucket": Bucket(rate=10, burst=5, tolerance=0.1)},
            "order": {"bucket": Bucket(10)},
            "refund": {"bucket": Bucket(10)},
            "metered_calls": {"bucket": Bucket(rate=100, burst=60, tolerance=0.1), "cost": _item_cost(number)},
            "metered": {"bucket": Bucket(rate=300, burst=50, tolerance=0.1), "cost": self.random.choice((2, 10, 40))},
        }
        return replace(spec, **changes.get(kind, {}))

    def _declare(self, app: Any, link: Link | None) -> Any:
        def work(number: int, seconds: float, fails: bool, cost: int) -> int:
            assert link is not None
            return self._work(link, seconds, fails)

        def work_on(items: list[tuple[int, float, bool]]) -> list[int | Exception]:
            assert link is not None
            return self._work_on(link, items)

        for kind in dict.fromkeys(self.kinds):
            retries = {} if kind == "once" else {"max_attempts": self.max_attempts, "retry": 0.05}
            options = {"name": kind, "keep_result": True, **retries, **TASKS.get(kind, {})}
            app.batch(**options)(work_on) if "size" in options else app.task(work, **options)
        return app

    def _work(self, link: Link, seconds: float, fails: bool) -> int:
        job = current_job()
        run = self.promises.started(link, job.id, job.attempt + job.excused, job.worker)
        with self.promises.in_slot(link, run, job.queue):
            work = {
                "stepped": self._work_in_steps,
                "talking": self._talk,
                "session": self._serve,
                "choosing": self._choose,
                "saga": self._ship_or_refund,
                "parent": self._enqueue_child,
            }.get(job.task, self._work_once)
            return work(link, run, seconds, fails)

    def _work_once(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        job = current_job()
        if job.scheduled_at is not None:
            self.promises.ticks[job.id] = job.scheduled_at.timestamp()
        timed = job.task == "timed"
        until = self.kernel.now + (min(seconds, 0.1) if timed and job.attempt > 1 else seconds)
        heeds = self.tasks_heed_stop and run.claim % 2 and not timed
        while (left := until - self.kernel.now) > 0:
            self.kernel.sleep(min(left, 0.1))
            if heeds and job.should_stop:
                fails = True
                break
        else:
            fails = fails and job.attempt == 1
        self._crash_if_fatal(link, [run])
        run.abandoned = timed or link in self._stopped
        self.promises.ended(run)
        exit_status = self.promises.specs[run.id].exit_status
        if exit_status and run.claim == 1:
            raise CalledProcessError(exit_status, "convert")
        if fails:
            raise OSError("the job failed")
        run.returned = True
        return run.serial

    def _enqueue_child(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Enqueue a job that no worker serves. Its insert is sent once at most, and only before the call ends."""
        child = self.app.tasks["parent"].using(queue="children")._new_job((run.serial, 0, False, 1), {})
        with suppress(StoreUnavailable):
            link.insert([child])
            self.promises.require(self.app.store.get([child.id]), "enqueue: a call returned without its job")
        self.promises.sent_jobs.add(child.id)
        return self._work_once(link, run, seconds, fails)

    def _work_in_steps(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Reserve a seat, of which each call gets another, pay for it, and ship it in a later run."""
        job = current_job()
        name = f"job {self.promises.specs[run.id].number}"
        called = dict[str, bool]()

        def step(label: str, value: int) -> int:
            def call() -> int:
                may_repeat = self.promises.forgot or not self.promises.holds(run)
                self.promises.require(may_repeat or (run.id, label) not in self._saved, f"steps: {name} repeats a step")
                self.kernel.sleep(seconds * self.random.uniform(0.1, 0.5))
                called[label] = run.superseded
                return value

            saved = job.step(label, call)
            self.promises.require(not called.get(label), f"fence: a run of {name} saved a step under another run's claim")
            self._saved.add((run.id, label))
            return saved

        seat = step("reserve", run.serial)
        paid = step("pay", seat)
        if fails and job.attempt == 1 and run.claim == 1:
            raise OSError("the job failed")
        job.sleep("cool off", 0.2)
        self.promises.require(step("ship", seat) == paid, f"steps: {name} paid for one seat and shipped another")
        run.abandoned = link in self._stopped
        self.promises.ended(run)
        run.returned = True
        return run.serial

    def _ship_or_refund(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Ship in a step with three attempts. The third succeeds if the job's number is odd, and otherwise the job refunds."""
        job = current_job()
        number = self.promises.specs[run.id].number

        def failed() -> list[Step]:
            return [step for step in self.app.get(run.id).steps() if step.kind == "attempt"]

        def ship() -> None:
            earlier = failed()
            if self.promises.holds(run):
                self.promises.require(len(earlier) < 3, f"step retries: job {number} makes a fourth attempt")
                is_due = all(step.until is not None and step.until <= to_datetime(machine_now()) for step in earlier)
                self.promises.require(is_due, f"step retries: job {number} retries before its delay is over")
            self.kernel.sleep(seconds * self.random.uniform(0.1, 0.5))
            if len(earlier) < 2 or number % 2 == 0:
                run.retries_at_once = len(earlier) < 2  # a delay may be over when a slow store has saved the failure
                raise ConnectionError(len(earlier) + 1)

        try:
            job.using(max_attempts=3, retry=[0, 0.3]).step("ship", ship)
        except ConnectionError as error:
            is_last = (error.args, len(failed()), number % 2) == ((3,), 3, 0)
            self.promises.require(is_last, f"step retries: job {number} got another error than the last")
            job.step("refund", self.kernel.sleep, seconds / 2)
        if fails and job.attempt == 1 and run.claim % 2:
            raise OSError("the job failed")
        run.abandoned = link in self._stopped
        self.promises.ended(run)
        run.returned = True
        return run.serial

    def _talk(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Answer two messages, and continue as new. The argument `cost` is the number of the first, counting from 1."""
        job = current_job()
        name = f"job {self.promises.specs[run.id].number}"
        first = job.arguments["cost"] - 1

        def answer(number: int) -> int:
            may_repeat = (run.id, f"answer {number}") not in self._saved or not self.promises.holds(run)
            self.promises.require(may_repeat, f"continue: {name} answers a message again")
            self.kernel.sleep(seconds * self.random.uniform(0.1, 0.5))
            return number

        for number in range(first, min(first + 2, MESSAGES)):
            message = None
            while message is None:
                with suppress(WaitTimeout):
                    message = job.receive_next("turn", int, timeout=0.9)
            self.promises.require(message == number, f"messages: {name} got message {message} in place of {number}")
            self.promises.require(job.step(f"answer {number % 2}", answer, number) == number, f"continue: {name} kept a step")
            self._saved.add((run.id, f"answer {number}"))
        if fails and job.attempt == 1 and run.claim % 2:
            raise OSError("the job failed")
        if first + 2 < MESSAGES:
            job.continue_as_new(**job.arguments | {"cost": first + 3})
        self.promises.require(not self.app.store.unread_messages(run.id, 1), f"messages: {name} has one too many")
        run.abandoned = link in self._stopped
        self.promises.ended(run)
        run.returned = True
        return run.serial

    def _serve(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Read up to two messages, and take a while to end."""
        self._served.append((link, run))
        with suppress(WaitTimeout):
            for _ in range(2):
                current_job().receive_next("turn", int, timeout=0.2)
        return self._work_once(link, run, seconds, fails)

    def _choose(self, link: Link, run: Run, seconds: float, fails: bool) -> int:
        """Receive `RIVALS`, whichever `wait_any` names."""
        job = current_job()
        label = f"job {self.promises.specs[run.id].number}"
        for number in range(len(RIVALS)):
            name = None
            while name is None:
                with suppress(WaitTimeout):
                    name = job.wait_any(*RIVALS, timeout=0.9)
            value = job.receive(name, int) if name == "bell" else job.receive_next(name, int)
            self.promises.require(value == number, f"arrival: {label} got {name} {value} in place of {number}")
        self.kernel.sleep(seconds)
        if fails and job.attempt == 1 and run.claim % 2:
            raise OSError("the job failed")
        run.abandoned = link in self._stopped
        self.promises.ended(run)
        run.returned = True
        return run.serial

    def _crash_if_fatal(self, link: Link, runs: list[Run]) -> None:
        """End the process and replace it, as a supervisor would."""
        if any(self.promises.specs[run.id].fatal for run in runs):
            self.promises.note(f"{link.process.name} crashes")
            self.kill(link)
            self.start_worker(**self._options[link])
            self.kernel.sleep(0)

    def _work_on(self, link: Link, items: list[tuple[int, float, bool]]) -> list[int | Exception]:
        """Run a batch. At their first attempt, an item that `fails` fails alone if its number is odd, and else fails all."""
        jobs = current_job().batch
        options = TASKS[current_job().task]
        runs = [self.promises.started(link, job.id, job.attempt + job.excused, job.worker) for job in jobs]
        specs = [self.promises.specs[job.id] for job in jobs]
        self.promises.require(
            [spec.number for spec in specs] == [item[0] for item in items], "batch: an item has another's job"
        )
        self.promises.require(len(items) <= options["size"], f"batch: a call has {len(items)} items")
        self.promises.require(len(set(map(options.get("by", type), items))) == 1, "batch: a call mixes groups")
        self.counts["calls"] += 1
        self.counts["calls with several items"] += len(items) > 1
        leader = next(run for run in runs if run.id == current_job().id)
        for run in runs:
            run.reply, run.misses = leader.reply, leader.misses
        if current_job().attempt <= self.throttled:
            for run in runs:
                self.promises.ended(run)
            raise Retry(0.5)
        with self.promises.in_slot(link, leader, current_job().queue):
            self.kernel.sleep(max(seconds for _, seconds, _ in items))
        self._crash_if_fatal(link, runs)
        failing = {number for number, _, fails in items if fails and current_job().attempt == 1}
        for run in runs:
            run.abandoned = link in self._stopped
            self.promises.ended(run)
        if any(number % 2 == 0 for number in failing):
            raise OSError("the call failed")
        for run, spec in zip(runs, specs, strict=True):
            run.returned = spec.number not in failing
        return [run.serial if run.returned else OSError() for run in runs]


def generated(scene: Callable[[World], None]) -> Callable[[World], None]:
    """Make a scene end with `World.recover`. Its few outcomes may be enough for a second request while one is pending."""

    def play(world: World) -> None:
        with patch("rota.worker.dispatch.fetcher._MIN_PIPELINED_BATCH", world.random.choice((1, 1, 2, 100))):
            scene(world)
            world.recover()

    return play


@generated
def rushes(world: World) -> None:
    """Send rushes of short jobs to idle workers. Some come just as the workers recheck the claims of a lost connection."""
    rng = world.random
    world.set_weather(Weather(rng.choice((0.002, 0.005))))
    links = [world.start_worker(concurrency=rng.choice((4, 8))) for _ in range(2)]
    for is_after_loss in (False, True, True):
        world.kernel.sleep(0.5)
        if is_after_loss:
            for link in links:
                link.disconnect(0)
            world.kernel.sleep(RECHECK - 0.07)
        world.produce(rng.choice((150, 300)), seconds=0.15, job_seconds=rng.choice((0.005, 0.02)))


@generated
def chaos(world: World) -> None:
    """Run a random workload under random faults."""
    rng = world.random

    def enqueue(jobs: int, gap: float = 0.0) -> None:
        for _ in range(jobs):
            seconds = rng.uniform(0, rng.choice((longest, longest, 0.002))) if rng.random() < 0.98 else 1.5 * LEASE
            world.enqueue(rng.choice(world.kinds), seconds=seconds, fails=rng.random() < 0.1)
            if gap:
                world.kernel.sleep(rng.uniform(0, gap))

    def start_worker() -> None:
        slots = rng.choice((1, 2, 4, 8))
        own = {queue: rng.randint(1, slots) for queue in world.queues[1:] if rng.random() < 0.7}
        link = world.start_worker(concurrency={None: slots, **own}, prefetch=rng.choice((None, None, None, 0, 3)))
        link.has_listen_url = rng.random() < 0.7  # only Postgres has one

    if "ranked" not in world.kinds and rng.random() < 0.4:  # a full queue is passed over, whatever its priorities
        world.queues += ["video", "pdf"]
    longest = rng.choice((0.002, 0.05, 0.5))
    world.set_weather(Weather(rng.choice((0.0005, 0.005)), *(rng.choice((0, 0.005, 0.03)) for _ in range(3))))
    enqueue(jobs=40 if "ranked" in world.kinds else rng.choice((5, 40)))
    for _ in range(rng.randint(2, 3)):
        start_worker()
    for _ in range(8):
        world.kernel.sleep(rng.uniform(0, rng.choice((0.1, 2.0))))
        if "ranked" not in world.kinds:  # a claim may pass a new job for up to a second
            enqueue(jobs=rng.choice((0, 3, 12)), gap=rng.choice((0, 0.005, 0.1)))
        world.kernel.sleep(rng.uniform(0, 0.05))
        link = rng.choice(list(world.workers))
        fault = rng.choice(("freeze", "freeze", "cut", "disconnect", "kill", "stop", "cancel"))
        world.promises.note(f"{fault} {link.process.name}")
        match fault:
            case "freeze":
                link.freeze(link.delay())
            case "cut":
                world.counts["outages"] += 1
                link.cut_until = world.kernel.now + link.delay()
            case "disconnect":
                link.disconnect(0)
            case "kill":
                world.kill(link)
                start_worker()
            case "stop":
                world.stop(link, rng.choice((0.0, 1.0)))
                start_worker()
            case _:
                ids = [id for id in world.promises.specs if not world.promises.row(id).state.final]
                for id in rng.sample(ids, min(3, len(ids))):
                    world.cancel(id)
