"""A crash of the server leaves no gap in a stream that its readers do not notice."""

from __future__ import annotations

import pytest

from rota import ResultError, Rota, current_job
from support.postgres_servers import PostgresServer
from support.redis_servers import serving
from support.workers import eventually


def emit_and_wait(app: Rota, word: str) -> None:
    job = current_job()
    job.emit("words", word)
    eventually(lambda: word in [item.value for item in app.get(job.id).stream("words", follow=False)])


@pytest.mark.slow
def test_a_crash_of_postgres_loses_no_item(frail: PostgresServer) -> None:
    frail.set("wal_writer_delay", "10s")
    with Rota(frail.url()) as app:

        @app.task
        def talk() -> None:
            current_job().step("begin", lambda: None)  # makes the claim durable
            emit_and_wait(app, "a")
            frail.restart("immediate")
            emit_and_wait(app, "b")

        job = talk.enqueue()
        app.drain()
        assert list(job.stream("words")) == [(1, "a"), (2, "b")]


@pytest.mark.slow
def test_a_reader_reports_the_items_that_redis_has_lost() -> None:
    with serving(appendonly="no") as server, Rota(server.url()) as app:

        @app.task
        def talk() -> None:
            emit_and_wait(app, "a")
            with server.client() as client:
                client.save()
            emit_and_wait(app, "b")
            server.kill()
            server.start()
            current_job().emit("words", "c")

        job = talk.enqueue()
        app.drain()
        items = job.stream("words")
        assert next(items) == (1, "a")
        with pytest.raises(ResultError, match=r"lost items 2 to 2 of the stream 'words'.*after=2"):
            next(items)
        assert list(job.stream("words", after=2)) == [(3, "c")]
