"""No call waits for ever for a paused Postgres."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from rota import Rota
from rota.errors import StoreUnavailable
from rota.model import State
from support.postgres_servers import PostgresServer

pytestmark = pytest.mark.slow

ENQUEUES: dict[str, Callable[[Rota], object]] = {
    "one": lambda app: app.tasks["note"].enqueue(""),
    "more than a socket holds": lambda app: app.tasks["note"].enqueue("x" * 12_000_000),
    "many": lambda app: app.tasks["note"].enqueue_many([("",)] * 500),
}


@pytest.mark.parametrize("way", ENQUEUES)
def test_an_enqueue_fails_with_a_clear_error_and_the_next_works_when_the_server_resumes(
    disposable_postgres: PostgresServer, way: str
) -> None:
    with Rota(disposable_postgres.url(connect_timeout="2"), reply_timeout=4) as app:

        @app.task(name="note")
        def note(text: str) -> None: ...

        ENQUEUES[way](app)
        with disposable_postgres.paused(), pytest.raises(StoreUnavailable, match="is not responding"):
            ENQUEUES[way](app)
        assert note.enqueue("").status is State.QUEUED
