"""Fixtures: SQL stores whose tables exist, for tests that also connect to the database themselves."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from shutil import copyfile

import pytest

from support.effects import prepare, transaction
from support.stores import kinds, ready_url


@pytest.fixture
def jobs_db(sqlite_tables: Path, tmp_path: Path) -> Path:
    return copyfile(sqlite_tables, tmp_path / "jobs.db")


@pytest.fixture
def shop_db(sqlite_tables: Path, tmp_path: Path) -> Path:
    return copyfile(sqlite_tables, tmp_path / "shop.db")


@pytest.fixture(params=kinds("sqlite", "postgres"))
def effects_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The URL of a store with the table of `support.effects` beside it."""
    yield from _with_effects(request.param, request, tmp_path)


@pytest.fixture
def postgres_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The same, only on Postgres."""
    yield from _with_effects("postgres", request, tmp_path)


def _with_effects(kind: str, request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    failures = request.session.testsfailed
    with ready_url(kind, request, folder) as url:
        prepare(url)
        yield url
        if kind == "postgres" and request.session.testsfailed == failures:  # a failed test may still hold a lock
            with transaction(url) as own:
                own.execute("drop table effects")  # so that the schema can be reused
