"""The names, labels and help texts of the metrics. Imports `prometheus_client`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import TypeVar

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric

from rota._utils.clock import SECOND
from rota._utils.version import __version__
from rota.admin import Activity, Histogram
from rota.admin.health.problems.kinds import NAMES, Severity, Subject, kinds_about
from rota.metrics.load import MAX_NAMES, Load, queue_loads, task_loads
from rota.metrics.snapshot import Snapshot
from rota.model import UNFINISHED, State
from rota.rules.history.rollup import OTHER
from rota.rules.queues.pauses import is_queue_paused
from rota.rules.sequences import lag_of

Labels = TypeVar("Labels", bound=tuple[str, ...])

BUCKETS = (0.01, 0.05, 0.25, 1, 2.5, 10, 30, 60, 300, 900, 3600, 21600)
"""The histograms' upper bounds in seconds. Each is an edge of the stored histograms, so its count is exact."""
_TASK_LABELS = ("queue", "task")
_NEED_THRESHOLDS = kinds_about(Subject.THRESHOLD)
"""The health check reports these only beyond a threshold, which belongs in an alert rule."""


def families(snapshot: Snapshot | None) -> Iterator[Metric]:
    """Yield every metric. Without a snapshot there are no values to report, and zeros would scale workers down."""
    yield GaugeMetricFamily("rota_up", "Whether the store could be read.", float(snapshot is not None))
    yield _gauge("rota_build_info", "The version of Rota that exports these metrics.", ["version"], {(__version__,): 1})
    if snapshot is not None:
        tasks = task_loads(snapshot)
        yield from _queues(snapshot)
        yield from _tasks(tasks)
        yield from _signals(snapshot)
        yield from _deployment(snapshot)
        if snapshot.totals is not None:
            # Known series start at zero: rate() misses the first increase of a series that starts above it.
            idle = dict.fromkeys(tasks, Activity.merge(()))
            yield from _attempts(idle | {(total.queue, total.task): total.activity for total in snapshot.totals})


def families_by_store(snapshots: Mapping[str, Snapshot | None]) -> list[Metric]:
    """Return every metric once, with the samples of all stores under a `store` label."""
    merged: dict[str, Metric] = {}
    for store, snapshot in snapshots.items():
        for family in families(snapshot):
            samples = [sample._replace(labels={"store": store, **sample.labels}) for sample in family.samples]
            family.samples = []
            merged.setdefault(family.name, family).samples += samples
    return list(merged.values())


def _queues(snapshot: Snapshot) -> Iterator[Metric]:
    loads = queue_loads(snapshot)
    by_state = {(queue, state.value): load.states[state] for queue, load in loads.items() for state in sorted(UNFINISHED)}
    yield _gauge("rota_jobs", "Unfinished jobs.", ["queue", "state"], by_state)
    claiming = [worker for worker in snapshot.workers if not worker.quiet]
    serving_all = sum(worker.queues is None for worker in claiming)
    serving = Counter(queue for worker in claiming for queue in set(worker.queues or ()))
    serving.subtract(queue for worker in claiming if worker.queues is None for queue in worker.excluded)
    yield _gauge(
        "rota_queue_wait_seconds",
        "How long the oldest due job has waited; 0 while the queue is paused.",
        ["queue"],
        {(queue,): load.wait / SECOND for queue, load in loads.items()},
    )
    yield _gauge(
        "rota_queue_demand",
        "Jobs and scheduled runs that need a worker now, running jobs included; 0 while the queue is paused.",
        ["queue"],
        {(queue,): load.demand for queue, load in loads.items()},
    )
    paused = {(queue,): int(is_queue_paused(queue, snapshot.paused)) for queue in loads}
    yield _gauge("rota_queue_paused", "Whether the queue is paused.", ["queue"], paused)
    workers = {(queue,): serving_all + serving[queue] for queue in loads}
    yield _gauge("rota_queue_workers", "Live workers that serve the queue.", ["queue"], workers)
    yield from _sequences(snapshot, loads)


def _sequences(snapshot: Snapshot, loads: Mapping[str, Load]) -> Iterator[Metric]:
    jobs, waits, lags = {}, {}, {}
    for queue, load in loads.items():
        jobs[queue,] = sum(each.jobs for each in load.ordered)
        waits[queue,] = max((each.wait for each in load.ordered), default=0) / SECOND
        own_lags = (lag_of(each.wait, each.jobs, snapshot.mean_runs.get(each.task)) for each in load.ordered)
        lags[queue,] = max(own_lags, default=0) / SECOND
    yield _gauge("rota_queue_ordered_jobs", "Jobs that wait behind the first job of their sequence.", ["queue"], jobs)
    yield _gauge("rota_queue_ordered_wait_seconds", "The longest wait in a moving sequence.", ["queue"], waits)
    meaning = "The longest wait in a moving sequence, with each wait capped at the time to run that sequence's backlog."
    yield _gauge("rota_queue_ordered_lag_seconds", meaning, ["queue"], lags)
    meaning = "Whether more sequences may have a backlog than one scrape reads."
    yield GaugeMetricFamily("rota_ordered_jobs_incomplete", meaning, float(snapshot.ordered.is_partial))


def _tasks(loads: Mapping[tuple[str, str], Load]) -> Iterator[Metric]:
    waiting = {pair: load.waiting for pair, load in loads.items()}
    yield _gauge("rota_task_waiting_jobs", "Due jobs that have not started, held jobs included.", _TASK_LABELS, waiting)
    running = {pair: load.states[State.RUNNING] for pair, load in loads.items()}
    yield _gauge("rota_task_running_jobs", "Running jobs.", _TASK_LABELS, running)
    waits = {pair: load.wait / SECOND for pair, load in loads.items()}
    yield _gauge("rota_task_wait_seconds", "How long the oldest due job has waited; 0 while paused.", _TASK_LABELS, waits)


def _signals(snapshot: Snapshot) -> Iterator[Metric]:
    groups = {(group.task, group.signal or OTHER): group for group in snapshot.signals.groups}
    labels = ("task", "signal")
    jobs = {pair: group.jobs for pair, group in groups.items()}
    yield _gauge("rota_signal_waiting_jobs", "Jobs that wait for a signal.", labels, jobs)
    waits = {pair: max(0, snapshot.now - group.oldest.since) / SECOND for pair, group in groups.items()}
    yield _gauge("rota_signal_wait_seconds", "The longest wait for a signal.", labels, waits)
    meaning = "Whether more jobs may wait for signals than one scrape reads."
    yield GaugeMetricFamily("rota_signal_waits_incomplete", meaning, float(snapshot.signals.cut_off))


def _deployment(snapshot: Snapshot) -> Iterator[Metric]:
    yield GaugeMetricFamily("rota_workers", "Live workers.", len(snapshot.workers))
    slots = sum(worker.concurrency for worker in snapshot.workers if not worker.quiet)
    yield GaugeMetricFamily("rota_worker_slots", "The total concurrency of the live workers that are not quiet.", slots)
    if snapshot.held_by_limit is not None:
        held = {(name,): jobs for name, jobs in sorted(snapshot.held_by_limit.items())}
        yield _gauge("rota_limit_held_jobs", "Jobs that a limit holds, across its partitions.", ["limit"], held)
    next_runs = {(row.task, row.name): row.next_at / SECOND for row in snapshot.schedules}
    yield _gauge("rota_schedule_next_timestamp_seconds", "When the next run is due.", ["task", "schedule"], next_runs)
    found = Counter(problem.name for problem in snapshot.problems)
    problems = {(name,): found[name] for name in NAMES if name not in kinds_about(Subject.THRESHOLD, Subject.JOBS)}
    yield _gauge("rota_problems", "Problems that the health check reports.", ["trouble"], problems)
    critical = Counter(
        (problem.name, problem.queue or "", problem.task or "")
        for problem in snapshot.problems
        if problem.severity is Severity.CRITICAL
    )
    outages = {(name, "", ""): 0 for name in NAMES if name not in _NEED_THRESHOLDS} | dict(sorted(critical.items())[:MAX_NAMES])
    yield _gauge("rota_critical_problems", "Critical problems of the health check.", ["trouble", *_TASK_LABELS], outages)


def _attempts(totals: Mapping[tuple[str, str], Activity]) -> Iterator[Metric]:
    attempts = CounterMetricFamily("rota_attempts", "Attempts that have ended.", labels=[*_TASK_LABELS, "outcome"])
    runs = HistogramMetricFamily("rota_attempt_duration_seconds", "How long attempts ran.", labels=_TASK_LABELS)
    waits = HistogramMetricFamily("rota_attempt_wait_seconds", "How long due jobs waited to start.", labels=_TASK_LABELS)
    expired = CounterMetricFamily("rota_jobs_expired", "Jobs that expired before they started.", labels=_TASK_LABELS)
    for pair, activity in sorted(totals.items()):
        expired.add_metric(pair, activity.expired)
        for outcome, number in activity.outcomes.items():
            attempts.add_metric([*pair, outcome], number)
        runs.add_metric(pair, _buckets(activity.run), activity.run.sum / SECOND)
        waits.add_metric(pair, _buckets(activity.wait), activity.wait.sum / SECOND)
    yield from (attempts, expired, runs, waits)


def _buckets(histogram: Histogram) -> list[tuple[str, float]]:
    return [*((str(float(edge)), histogram.at_most(round(edge * SECOND))) for edge in BUCKETS), ("+Inf", histogram.count)]


def _gauge(name: str, help: str, labels: Sequence[str], values: Mapping[Labels, float]) -> Metric:
    family = GaugeMetricFamily(name, help, labels=labels)
    for label_values, value in values.items():
        family.add_metric(label_values, value)
    return family
