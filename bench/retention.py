"""Whether retention keeps up: the size of a store under full load, over time.

    python -m bench.retention --store redis --seconds 600 --keep 30

One worker runs empty jobs as fast as it can while this process keeps a backlog queued. The exit status is 1 if the store grew.
"""

from __future__ import annotations

import argparse
import itertools
import multiprocessing
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from statistics import fmean

from bench.stores import Place, PostgresPlace, Stores
from bench.valkey import RedisPlace
from rota import Rota
from rota.model import State
from rota.worker import Worker

STORES = ("sqlite", "postgres", "redis")
BACKLOG, REFILL = 20_000, 5_000
TOLERANCE = 1.25
"""The most that a flat size may grow. It follows the throughput, which varies."""
OVERDUE = 1.5
"""The most finished jobs that may be stored, against those run within the retention. More mean that pruning falls behind."""
VACUUM_SECONDS = 120
"""How long a Postgres table may grow before autovacuum, which looks once a minute, has made its space reusable."""


@dataclass(frozen=True)
class Sample:
    seconds: float
    ran: int
    kept: int
    size: int
    """Bytes on the disk or, for Redis, in memory."""


def noop() -> None:
    pass


def make_app(url: str, keep: float) -> Rota:
    app = Rota(url, keep_succeeded=keep)
    app.task(name="noop")(noop)
    return app


def work(url: str, keep: float) -> None:
    Worker(make_app(url, keep)).run()


@contextmanager
def worker_process(url: str, keep: float) -> Iterator[multiprocessing.process.BaseProcess]:
    process = multiprocessing.get_context("spawn").Process(target=work, args=(url, keep))
    process.start()
    try:
        yield process
    finally:
        process.kill()
        process.join()


def size_of(place: Place) -> int:
    if isinstance(place, RedisPlace):
        return int(place.client.info("memory")["used_memory"])
    if isinstance(place, PostgresPlace):
        return int(place.ask("select pg_database_size(current_database())"))
    return int(place.ask("select page_count * page_size from pragma_page_count, pragma_page_size"))


def load(place: Place, seconds: float, keep: float) -> Iterator[Sample]:
    """Keep a worker busy for `seconds`, and yield about 60 samples."""
    with make_app(place.url, keep) as app:
        app.store.open()
        with worker_process(place.url, keep) as worker:
            began, enqueued, sample_at = time.monotonic(), 0, 0.0
            while (elapsed := time.monotonic() - began) < seconds:
                if not worker.is_alive():
                    raise SystemExit("the worker exited")
                counts = app.store.counts()
                kept = sum(count.jobs for count in counts if count.state is State.SUCCEEDED)
                unfinished = sum(count.jobs for count in counts) - kept
                if elapsed >= sample_at:
                    sample_at += seconds / 60
                    yield Sample(elapsed, enqueued - unfinished, kept, size_of(place))
                for _ in range((BACKLOG - unfinished) // REFILL):
                    app.named("noop").enqueue_many(itertools.repeat((), REFILL))
                    enqueued += REFILL
                time.sleep(0.1)


def report(store: str, samples: list[Sample], keep: float) -> bool:
    """Compare the peaks of the run's last and middle thirds, and return whether the store stayed flat."""
    end = samples[-1]
    middle = [sample for sample in samples if end.seconds / 3 <= sample.seconds < 2 * end.seconds / 3]
    last = [sample for sample in samples if sample.seconds >= 2 * end.seconds / 3]
    kept = max(sample.kept for sample in last) / max(1, *(sample.kept for sample in middle))
    size = max(sample.size for sample in last) / max(sample.size for sample in middle)
    settled = store != "postgres" or 2 * end.seconds / 3 > keep + VACUUM_SECONDS
    rate = (end.ran - last[0].ran) / (end.seconds - last[0].seconds)
    stored = fmean(sample.kept for sample in last) / max(1.0, rate * keep)
    flat = kept <= TOLERANCE and stored <= OVERDUE and (size <= TOLERANCE or not settled)
    print(
        f"{store}: {'flat' if flat else 'GROWING'} at {end.ran / end.seconds:,.0f} jobs/s. Last third against middle third: "
        f"finished jobs {kept:.2f}, bytes {size:.2f}{'' if settled else ' (not judged: too short for autovacuum)'}. "
        f"Stored against run within the retention: {stored:.2f}"
    )
    return flat


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.retention", description=__doc__.splitlines()[0])
    parser.add_argument("--store", choices=(*STORES, "all"), default="all")
    parser.add_argument("--seconds", type=float, default=600, help="how long each store is loaded (600)")
    parser.add_argument("--keep", type=float, default=30, help="keep_succeeded, in seconds (30)")
    options = parser.parse_args()
    if not 3 <= options.keep <= options.seconds / 4:
        parser.error("--keep must be at least 3 and at most a quarter of --seconds, so that the size can settle")
    flat = True
    with closing(Stores()) as stores:
        for store in STORES if options.store == "all" else (options.store,):
            samples = []
            with stores.fresh(store) as place:
                for sample in load(place, options.seconds, options.keep):
                    samples.append(sample)
                    line = f"{sample.seconds:5.0f} s {sample.ran:12,} ran {sample.kept:10,} kept {sample.size / 1e6:8,.0f} MB"
                    print(store, line, file=sys.stderr, flush=True)
            flat = report(store, samples, options.keep) and flat
    return 0 if flat else 1


if __name__ == "__main__":
    sys.exit(main())
