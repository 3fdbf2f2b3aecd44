"""Nobody waits without end for a Postgres that is paused, and one that merely takes long is waited for."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.slow

ENQUEUES: dict[str, Callable[[Rota], object]] = {
    "one": lambda app: app.tasks["note"].enqueue(""),
    "more than a socket holds": lambda app: app.tasks["note"].enqueue("x" * 12_000_000),
    "many": lambda app: app.tasks["note"].enqueue_many([("",)] * 500),
}


@pytest.mark.parametrize("way", ENQUEUES)
def test_an_enqueue_fails_with_a_clear_error_and_the_next_works_when_the_server_goes_on(
    frail: PostgresServer, way: str
) -> None:
    with Rota(frail.url(connect_timeout="2"), reply_timeout=4) as app:

        @app.task(name="note")
        def note(text: str) -> None: ...

        ENQUEUES[way](app)
        with frail.paused(), pytest.raises(StoreUnavailable, match="is not responding"):
            ENQUEUES[way](app)
        assert note.enqueue("").status is State.QUEUED


def test_an_enqueue_that_waits_for_a_lock_is_not_given_up(frail: PostgresServer) -> None:
    with (
        Rota(frail.url(), reply_timeout=1) as app,
        frail.connect() as watcher,
        frail.connect() as other,
        ThreadPoolExecutor() as threads,
    ):
        app.migrate()
        long = "select 1 from pg_locks where not granted and waitstart < now() - interval '2.5 s'"
        with other.transaction():
            other.execute("lock table rota_jobs")
            enqueue = threads.submit(app.send, "note")
            eventually(lambda: watcher.execute(long).fetchall())
        assert enqueue.result().status is State.QUEUED
