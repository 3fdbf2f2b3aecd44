"""Connections behind the transparent proxies that tracing libraries return."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import psycopg
import pytest
import wrapt

from rota import ConfigError, Rota
from support.stores import ready_database


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_a_wrapped_connection_joins_its_transaction(kind, request, tmp_path):
    with ready_database(kind, request, tmp_path) as url, Rota(url) as app:
        app.migrate()
        plain = sqlite3.connect(url.removeprefix("sqlite:///")) if kind == "sqlite" else psycopg.connect(url)
        with closing(wrapt.ObjectProxy(wrapt.ObjectProxy(plain))) as connection:
            app.named("lost").using(connection=connection).enqueue()
            connection.rollback()
            with app.within(connection):
                app.send("kept")
            assert not app.jobs()
            connection.commit()
            assert [job.task for job in app.jobs()] == ["kept"]
            with closing(connection.cursor()) as cursor, pytest.raises(ConfigError, match="not a supported connection"):
                app.within(wrapt.ObjectProxy(cursor))
