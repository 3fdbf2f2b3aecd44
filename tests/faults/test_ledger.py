"""A ledger that is written in `@app.transaction` stays exact under kills, freezes, cancellations, timeouts and deploys.

`fault_ledger.py` has the tasks. A trap holds a job at one point of its transaction until the fault has struck.
"""

from __future__ import annotations

import json
import random
import signal
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from fleet import Fleet, Program, all_final, rescue, rows_of, wait_until_joined

from rota import Job, Rota
from rota.model import State
from support.effects import transaction
from support.stores import ready_database
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

TASKS = ("pay", "apay", "saga", "asaga", "batch", "abatch", "isolated")
STEPS = ("charge", "refund", "left", "right")
"""The steps that a saga saves. Its step `ship` always fails."""
WORKER = "worker --app fault_ledger:app --poll 0.2 --concurrency 16 --lease 2 --shutdown-timeout 0.1"
"""On a busy machine a live worker may lose this lease, which is only one more fault."""


class Bank:
    """Enqueues entries, causes faults, and audits the result.

    A transaction passes four points: `before` it opens, `written`, `recorded` (just before the commit) and `committed`.
    """

    def __init__(self, app: Rota, fleet: Fleet, data_url: str, seed: int = 0) -> None:
        self.app, self.fleet, self.data_url, self.random = app, fleet, data_url, random.Random(seed)
        self.traps = fleet.execution_log
        self.jobs: dict[str, Job[Any]] = {}
        """By entry."""
        self.stopped: set[str] = set()
        """The jobs that need not succeed, because they were cancelled or have a timeout."""
        self.workers: list[Program] = []
        self._numbers = count()
        self._tasks = {name: self._declare(name) for name in TASKS}
        self.traps.mkdir()
        (self.traps / "url").write_text(data_url)
        with transaction(data_url) as own:
            own.execute("create table entries (name text not null)")

    def _declare(self, name: str) -> Any:
        def items(entry: list[str]) -> None: ...  # items that are enqueued by name would run alone

        return self.app.batch(name=name, size=3, wait=0.1)(items) if "batch" in name else self.app.named(name)

    def enqueue(self, task: str, *, bad: bool = False, trap: str = "", until: str = "", **options: Any) -> list[str]:
        """Return the ids of the new jobs. A batch gets three items, of which one is bad."""
        endings = ["", "-bad", ""] if "batch" in task else ["-bad" * bad]
        entries = [f"{task}-{next(self._numbers)}{ending}" for ending in endings]
        if trap:
            step = f"+{self.random.choice(STEPS)}" * ("saga" in task)
            (self.traps / f"{entries[0]}{step}.{trap}").write_text(until)
        jobs = self._tasks[task].using(**{"max_attempts": 100} | options).enqueue_many([(entry,) for entry in entries])
        self.jobs.update(zip(entries, jobs, strict=True))
        return [job.id for job in jobs]

    def hire(self, number: int = 1) -> None:
        while len(self.workers) < number:
            self.workers.append(self.fleet.program("rota", *WORKER.split()))
            wait_until_joined(self.workers[-1:])

    def strike(self, fault: str, point: str, tasks: Sequence[str]) -> None:
        """Cause a fault while a job of each of these tasks is at this point."""
        self.hire()
        if fault == "timeout":  # a job that is too slow to reach its trap times out as well
            ids = [id for task in tasks for id in self.enqueue(task, trap=point, until="stop", timeout=0.5, max_attempts=2)]
            self.stopped.update(ids)
            eventually(lambda: all_final(self.app, ids))
        else:
            ids = [id for task in tasks for id in self.enqueue(task, trap=point, until="stop" * (fault == "cancel"))]
            eventually(lambda: len(list(self.traps.glob("*.caught"))) == len(tasks))
            pids = {int(trap.name.split(".")[1]) for trap in self.traps.glob("*.caught")}
            victims = [worker for worker in self.workers if worker.pid in pids]
            match fault:
                case "cancel":
                    self.cancel(ids)
                    eventually(lambda: all_final(self.app, ids))
                case "freeze":
                    self.freeze(victims, ids)
                case _:
                    self.end(victims, fault)
        self.release()
        self.hire()
        self.settle()

    def storm(self, fault: str, tasks: Sequence[str]) -> None:
        """Cause a fault and cancellations wherever two busy workers happen to be."""
        self.hire(2)
        ids = [self.enqueue(task, bad=self.random.random() < 0.3) for task in tasks]
        for task in self.random.sample(tasks, len(tasks) // 3):
            self.stopped.update(self.enqueue(task, timeout=self.random.uniform(0.01, 0.2), max_attempts=2))
        eventually(lambda: any(all_final(self.app, each) for each in ids))
        running = [row.id for row in rows_of(self.app, [id for each in ids for id in each]) if row.state is State.RUNNING]
        self.cancel(self.random.sample(running, len(running) // 3))
        victims = [self.random.choice(self.workers)]
        self.freeze(victims) if fault == "freeze" else self.end(victims, fault)
        self.settle()

    def cancel(self, ids: Sequence[str]) -> None:
        self.stopped.update(ids)
        for id in ids:
            self.app.get(id).cancel()

    def end(self, victims: Sequence[Program], fault: str) -> None:
        for worker in victims:
            worker.send({"kill": signal.SIGKILL, "deploy": signal.SIGTERM}[fault])
        for worker in victims:
            assert worker.wait() == (0 if fault == "deploy" else -signal.SIGKILL)
            self.workers.remove(worker)
        for worker in victims:
            rescue(self.app, worker)

    def freeze(self, victims: Sequence[Program], ids: Sequence[str] = ()) -> None:
        """Freeze workers until their leases have expired, and another worker has done these jobs."""
        store = self.app.store
        pids = [worker.pid for worker in victims]
        for worker in victims:
            self.fleet.freeze(worker)
        frozen = {row.id for row in store.workers() if row.pid in pids}
        self.hire(len(victims) + 1)
        eventually(lambda: all(row.lease_until < store.health().now for row in store.workers() if row.pid in pids))
        store.rescue(500)

        def is_settled(row: Any) -> bool:
            """A job stays with a worker that froze while it had the job locked."""
            return row.state.final or (row.state is State.RUNNING and row.worker in frozen)

        eventually(lambda: all(map(is_settled, rows_of(self.app, ids))))
        self.release()  # first, so that the old runs can reach their commits before the worker notices its loss
        for worker in victims:
            worker.send(signal.SIGCONT)

    def release(self) -> None:
        for trap in self.traps.glob("*.*"):
            trap.unlink(missing_ok=True)

    def settle(self) -> None:
        eventually(lambda: not any(number for state, number in self.app.stats().states.items() if not state.final))

    def audit(self) -> list[str]:
        """Stop the workers, so that no old run can still commit, and return the violations."""
        self.end(list(self.workers), "deploy")
        with transaction(self.data_url) as own:
            rows = Counter(name for (name,) in own.execute("select name from entries").fetchall())
        done = set()
        violations = []
        for entry, job in self.jobs.items():
            if job.refresh().status is State.SUCCEEDED:
                done.add(entry)
            done.update(f"{entry}+{step.name}" for step in job.steps() if step.kind == "step")
            if job.id not in self.stopped and job.status is not (State.FAILED if "bad" in entry else State.SUCCEEDED):
                violations.append(f"{entry} is {job.status}: {job.reason}")
        receipts = Counter[str]()
        for job in self._receipts():
            receipts[entry := json.loads(job.row.args)["entry"]] += 1
            if job.status is State.FAILED:
                violations.append(f"the receipt of {entry} has failed: {job.reason}")
        for entry in sorted({*done, *rows, *receipts}):
            is_done, written, sent = entry in done, rows[entry], receipts[entry]
            if entry.endswith(("bad", "ship")):
                holds = False
            elif self.data_url == self.fleet.url:
                holds = is_done and written == sent == 1
            else:
                holds = written >= sent >= is_done
            if not holds:
                violations.append(f"{entry} is {'' if is_done else 'not '}done, with {written} rows and {sent} receipts")
        return violations

    def _receipts(self) -> Iterator[Job[Any]]:
        before = None
        while page := self.app.jobs(task="receipt", limit=500, before=before):
            yield from page
            before = page[-1].id


@pytest.fixture
def databases(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[list[str]]:
    """The URL of the store and, if that is elsewhere, of the data."""
    with ExitStack() as stack:
        yield [stack.enter_context(ready_database(kind, request, tmp_path)) for kind in request.param.split("+")]


@pytest.fixture
def url(databases: list[str]) -> str:
    return databases[0]


@pytest.fixture
def bank(app: Rota, fleet: Fleet, databases: list[str]) -> Bank:
    return Bank(app, fleet, databases[-1])


IN_WORKER = TASKS[:-1]
"""For most faults, because each isolated process costs as much as a worker."""


@pytest.mark.parametrize("databases", ["postgres"], indirect=True)
def test_a_banks_transactions_commit_exactly_once_under_faults_on_postgres(bank: Bank) -> None:
    bank.strike("cancel", "written", IN_WORKER)
    bank.strike("timeout", "written", IN_WORKER)
    bank.strike("kill", "recorded", IN_WORKER)
    bank.strike("kill", "committed", TASKS)
    bank.strike("deploy", "written", IN_WORKER)
    bank.strike("freeze", "written", TASKS)
    bank.storm("kill", IN_WORKER)
    assert bank.audit() == []


@pytest.mark.parametrize("databases", ["sqlite"], indirect=True)
def test_a_banks_transactions_commit_exactly_once_under_faults_on_sqlite(bank: Bank) -> None:
    """Only one job can be inside its transaction, and no cancellation or rescue can be written meanwhile."""
    bank.strike("cancel", "before", IN_WORKER)
    bank.strike("cancel", "committed", ["asaga"])
    bank.strike("timeout", "before", IN_WORKER)
    bank.strike("timeout", "written", ["pay"])
    bank.strike("timeout", "written", ["apay"])
    bank.strike("kill", "recorded", ["batch"])
    bank.strike("kill", "committed", ["saga"])
    bank.strike("deploy", "written", ["apay"])
    bank.strike("freeze", "before", TASKS)
    bank.storm("kill", IN_WORKER)
    assert bank.audit() == []


@pytest.mark.parametrize("databases", ["redis+postgres"], indirect=True)
def test_with_a_separate_store_nothing_is_lost_and_no_receipt_lacks_its_entry(bank: Bank) -> None:
    bank.strike("cancel", "written", IN_WORKER)
    bank.strike("timeout", "written", IN_WORKER)
    bank.strike("kill", "recorded", IN_WORKER)
    bank.strike("kill", "committed", IN_WORKER)
    bank.strike("freeze", "written", IN_WORKER)
    bank.storm("deploy", IN_WORKER)
    assert bank.audit() == []
