"""A commit starts its jobs on a worker that was not idle when they were written, and so gets no notification."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from rota import Job, Rota, State, current_job
from rota._utils.clock import monotonic
from rota.worker.dispatch.poller import Poller
from stores.transactions.conftest import SCHEMA, Shop
from support.patience import PATIENCE
from support.workers import eventually, working

pytestmark = pytest.mark.slow


@contextmanager
def idle_worker(app: Rota) -> Iterator[None]:
    """Start a worker, and wait until it is idle and its next poll is an hour away."""
    settled = threading.Event()
    next_at = Poller.next_at

    def watched(poller: Poller) -> float:
        if poller.asleep and min(poller.promoter.due_at, *poller._poll_times[:1], float("inf")) > monotonic() + 1800:
            settled.set()
        return next_at(poller)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Poller, "next_at", watched)
        patch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())
        patch.setattr("rota.worker.dispatch.poller.REFRESH_INTERVAL", 0.05)
        patch.setattr("rota.worker.dispatch.promoter.REFRESH_INTERVAL", 0.05)
        with working(app, poll=3600):
            assert settled.wait(PATIENCE)
            yield


def succeeds(job: Job[Any]) -> bool:
    return eventually(lambda: job.refresh().row.state is State.SUCCEEDED)


@pytest.mark.parametrize("kind", ["plain", "delayed", "sequence", "after", "signal", "post", "post to a key", "rota_enqueue"])
def test_a_commit_wakes_a_worker_that_became_idle_after_the_write(postgres_shop: Shop, kind: str) -> None:
    app, send = postgres_shop.app, postgres_shop.send_receipt
    asks = app.task(name="asks")(lambda: current_job().receive("n")).enqueue()
    reader = app.task(name="reads")(lambda: current_job().receive_next("n")).using(key="ada")
    reads = reader.enqueue()
    app.drain()
    first = send.using(sequence="ada").enqueue(1)
    with psycopg.connect(postgres_shop.url) as connection:
        with app.within(connection):
            match kind:
                case "signal":
                    asks.signal("n")
                    job_id = asks.id
                case "post":
                    reads.post("n")
                    job_id = reads.id
                case "post to a key":
                    job_id = reader.post("n").id
                case "rota_enqueue":
                    query = SQL("select {}.rota_enqueue('send_receipt', '[2]')::text").format(Identifier(SCHEMA))
                    [[job_id]] = connection.execute(query)
                case _:
                    options = {"delayed": {"delay": 0.01}, "sequence": {"sequence": "ada"}, "after": {"after": first}}
                    job_id = send.using(**options.get(kind, {})).enqueue(2).id
        with idle_worker(app):
            assert succeeds(first)
            connection.commit()
            assert succeeds(app.get(job_id))
