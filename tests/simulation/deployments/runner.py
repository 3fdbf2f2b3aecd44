"""Runs a deployment's jobs on real workers and a real SQLite store, on virtual time."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from rota import Limit, Rota
from rota.worker import Worker
from simulation.deployments.distance import distant_admission
from simulation.deployments.drawing import Deployment, Job, LimitedTask, Start
from simulation.kernel import Kernel
from simulation.network import Link, Weather
from simulation.world import RemoteApp

LEASE = 60


@dataclass
class Observations:
    """What the workers did. Times are in seconds from their start."""

    starts: list[Start] = field(default_factory=list)
    """In order of time."""
    waits: dict[Job, float] = field(default_factory=dict)
    """For each job that started, the seconds since it was enqueued."""
    errors: list[str] = field(default_factory=list)
    """The errors that the workers logged."""


def run_workers(deployment: Deployment, jobs: Sequence[Job]) -> Observations:
    """Run the deployment until its end. Raises any error that ends a worker's thread."""
    kernel = Kernel(deployment.seed)
    observations = Observations()
    with (
        Rota("memory://", history=False) as producer,
        kernel.installed(),
        distant_admission(kernel, deployment),
        _collect_errors(observations.errors),
    ):
        kernel.run(_Scenario(deployment, jobs, kernel, producer, observations).run)
    return observations


class _Scenario:
    """Enqueues the jobs and starts the workers. A job's argument `number` is its position in `jobs`."""

    def __init__(
        self, deployment: Deployment, jobs: Sequence[Job], kernel: Kernel, producer: Rota, observations: Observations
    ) -> None:
        self._deployment = deployment
        self._jobs = jobs
        self._kernel = kernel
        self._producer = producer
        self._observations = observations
        self._enqueued_at: dict[int, float] = {}
        self._workers_started_at = 0.0

    def run(self) -> None:
        self._declare_tasks(self._producer)
        backlog = sum(job.arrives_at < 0 for job in self._jobs)
        for number in range(backlog):
            self._enqueue(number)
            self._kernel.sleep(0)  # gives the next job a later due time

        self._workers_started_at = self._kernel.now
        for number in range(self._deployment.workers):
            self._start_worker(f"w{number}")

        for number in range(backlog, len(self._jobs)):
            self._sleep_until(self._jobs[number].arrives_at)
            self._enqueue(number)
        self._sleep_until(self._deployment.end)

    def _declare_tasks(self, app: Rota) -> None:
        app.task(self._run_job, name="limited", **_task_options(self._deployment.limited))
        app.task(self._run_job, name="plain")
        if self._deployment.has_urgent_jobs:
            app.task(self._run_job, name="urgent", priority=10)

    def _start_worker(self, name: str) -> None:
        link = Link(self._kernel, name, self._producer.store, LEASE, lambda _link, _name, call, args: call(*args), Counter())
        link.weather = Weather(latency=self._deployment.round_trip / 2)
        link.ahead = 2
        app = RemoteApp("memory://", history=False)
        app.link = link
        self._declare_tasks(app)
        deployment = self._deployment
        worker = Worker(app, name=name, concurrency=deployment.slots_per_worker, prefetch=deployment.prefetch, lease=LEASE)
        self._kernel.spawn(link.process, worker.start)

    def _enqueue(self, number: int) -> None:
        job = self._jobs[number]
        self._enqueued_at[number] = self._kernel.now
        self._producer.tasks[job.task].using(fair=job.tenant).enqueue(number, job.key)

    def _run_job(self, number: int, key: int) -> None:
        job, now = self._jobs[number], self._kernel.now
        self._observations.starts.append(Start(job, now - self._workers_started_at))
        self._observations.waits[job] = now - self._enqueued_at[number]
        self._kernel.sleep(job.seconds)

    def _sleep_until(self, at: float) -> None:
        self._kernel.sleep(max(0, self._workers_started_at + at - self._kernel.now))


def _task_options(task: LimitedTask) -> dict[str, Any]:
    limits = task.limits
    key_function = (lambda key: key) if limits.keys > 1 else None
    options: dict[str, Any] = {"priority": task.priority, "expires": task.expires}
    if limits.rate:
        options["rate"] = Limit(f"{limits.rate}/s", key=key_function, burst=limits.burst)
    if limits.concurrency:
        options["concurrency"] = Limit(limits.concurrency, key=key_function)
    return options


class _ErrorHandler(logging.Handler):
    def __init__(self, errors: list[str]) -> None:
        super().__init__(logging.ERROR)
        self._errors = errors

    def emit(self, record: logging.LogRecord) -> None:
        self._errors.append(self.format(record))


@contextmanager
def _collect_errors(errors: list[str]) -> Iterator[None]:
    """Append the errors that Rota logs. A worker survives most of them, so its deployment would only look slow."""
    log = logging.getLogger("rota")
    handler = _ErrorHandler(errors)
    log.addHandler(handler)
    try:
        yield
    finally:
        log.removeHandler(handler)
