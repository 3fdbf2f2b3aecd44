"""The data that `rota top` shows, from a few queries whose cost does not depend on the number of finished jobs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import asdict, astuple

from rota._utils.clock import SECOND, Micros, monotonic
from rota.admin.batches import running_jobs
from rota.admin.counts import unfinished_by_queue
from rota.admin.limits import list_limits
from rota.admin.limits.shown import shown_limits
from rota.admin.queues import Queue, build_queues
from rota.admin.records import iso_timestamp, job_record, limit_record, queue_record, worker_record
from rota.admin.sequences import ordered_backlog
from rota.app import Rota
from rota.cli.loader.options import current_time
from rota.cli.output.secrets import redactor_of, shown_jobs
from rota.model import JobRow, State, Throughput, Unfinished, WorkerRow
from rota.rules.limits.status import LimitStatus
from rota.stores.partitions import holding_partitions
from rota.stores.previews import previews
from rota.stores.shared.resumes import resume_times

_FAILURES = 20
"""Number of recent failures shown."""


class Rates(Struct, frozen=True):
    """Jobs per second that are enqueued, succeed, fail and are cancelled."""

    enqueued: float = 0.0
    succeeded: float = 0.0
    failed: float = 0.0
    cancelled: float = 0.0

    @property
    def ended(self) -> float:
        return self.succeeded + self.failed + self.cancelled


class Snapshot(Struct, frozen=True):
    """The state of the queues, workers and limits at one time."""

    store: str
    now: Micros
    window: float
    """Seconds over which the rates are averaged."""
    took: float
    """Seconds that the queries took."""
    queues: list[Queue]
    rates: Mapping[str, Rates]
    """By queue."""
    workers: list[WorkerRow]
    worker_rates: Mapping[str, Rates]
    """By worker id."""
    in_flight: Mapping[str, int]
    """Jobs claimed by each worker, including prefetched ones."""
    load: Mapping[str, int]
    """The same, with each call of a batch as one job."""
    limits: list[LimitStatus]
    """Limit partitions that hold jobs, ordered by the number held, highest first. Their keys are redacted."""
    failures: list[JobRow]
    """The most recently failed jobs, redacted."""

    @property
    def total(self) -> Rates:
        rows = [astuple(each) for each in self.rates.values()]
        return Rates(*(round(sum(part), 3) for part in zip(*rows, strict=True)))


def take_snapshot(app: Rota, window: float) -> Snapshot:
    """Take a snapshot. Reads only unfinished jobs and jobs that were enqueued or finished within the window."""
    started = monotonic()
    store = app.store
    now = current_time(app)
    unfinished = unfinished_by_queue(store, now)
    workers = store.workers()
    pauses = store.pauses()
    throughput = store.flow(int(window * SECOND), app.now())
    known = app._core.declared_queues()
    in_flight = _in_flight(unfinished)
    limits = list_limits(app.store, app._core.limit_registry, app.now(), stored=holding_partitions(app.store))
    holding = sorted((limit for limit in limits if limit.held), key=lambda limit: (-limit.held, limit.name, limit.key))
    return Snapshot(
        store=store.url,
        now=now,
        window=window,
        queues=build_queues(
            unfinished, pauses, workers, known, now, resume_times(store, pauses, now), ordered_backlog(store, unfinished, now)
        ),
        rates={
            name: _rates([each for each in throughput if each.queue == name], window)
            for name in {each.queue for each in throughput}
        },
        workers=workers,
        worker_rates={row.id: _rates([each for each in throughput if each.worker == row.id], window) for row in workers},
        in_flight=in_flight,
        load=running_jobs(store).slots(in_flight) if in_flight else {},
        limits=shown_limits(store, app._core.limit_registry, redactor_of(app), holding),
        failures=shown_jobs(app, previews(store).latest(State.FAILED, _FAILURES)),
        took=monotonic() - started,
    )


def snapshot_record(snapshot: Snapshot) -> dict[str, Any]:
    """Return the record that `--json` prints. Rates are jobs per second over `window`."""
    return {
        "at": iso_timestamp(snapshot.now),
        "store": snapshot.store,
        "window": snapshot.window,
        "took": round(snapshot.took, 4),
        "rates": _rates_record(snapshot.total),
        "queues": [
            queue_record(each) | {"rates": _rates_record(snapshot.rates.get(each.name, Rates()))} for each in snapshot.queues
        ],
        "workers": [
            worker_record(each)
            | {"jobs": snapshot.in_flight.get(each.id, 0), "rates": _rates_record(snapshot.worker_rates.get(each.id, Rates()))}
            for each in snapshot.workers
        ],
        "limits": [limit_record(each) for each in snapshot.limits],
        "failures": [job_record(each) for each in snapshot.failures],
    }


def _rates_record(rates: Rates) -> dict[str, float]:
    return asdict(rates)


def _rates(throughput: Sequence[Throughput], window: float) -> Rates:
    def per_second(state: State | None) -> float:
        return round(sum(each.jobs for each in throughput if each.state is state) / window, 3)

    return Rates(per_second(None), per_second(State.SUCCEEDED), per_second(State.FAILED), per_second(State.CANCELLED))


def _in_flight(unfinished: Sequence[Unfinished]) -> dict[str, int]:
    found: dict[str, int] = {}
    for each in unfinished:
        if each.worker is not None:
            found[each.worker] = found.get(each.worker, 0) + each.jobs
    return found
