"""A transfer from a Redis with deleted or evicted keys copies every remaining job."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from rota import Rota
from rota.admin.transfer import move, reopen
from support.redis_servers import RedisServer, serving
from support.stores import ready_url
from support.transfers import ids, opened, some

pytestmark = pytest.mark.slow

MANY = 2_100
"""Jobs that were deleted in a row: more than one look goes along."""


@pytest.fixture(scope="module")
def server() -> Iterator[RedisServer]:
    with serving() as server:
        yield server


@pytest.fixture
def damaged(server: RedisServer) -> Iterator[tuple[str, list[str]]]:
    """The URL of a store that lost its oldest jobs and one between others, and the ids of those that are there."""
    with server.client() as keys:
        keys.flushall()
        url = server.url()
        jobs = some(url, MANY + 10)
        gone = {*jobs[:MANY], jobs[-5]}
        for job in gone:
            keys.delete("{rota}:job:" + job.replace("-", ""))
        yield url, [job for job in jobs if job not in gone]


def test_deleted_jobs_do_not_hide_later_jobs_from_a_dump(damaged: tuple[str, list[str]]) -> None:
    source, there = damaged
    with opened(source) as store:
        first = store.dump(None, 4)
        rest = store.dump(first[-1].job.id, 1_000)
        assert [whole.job.id for whole in (*first, *rest)] == there
        assert store.dump(there[-1], 1_000) == []


@pytest.mark.parametrize("kind", ["redis", "sqlite"])
@pytest.mark.full(unless="sqlite")
def test_a_move_copies_the_remaining_jobs_and_reports_the_missing_ones(
    kind: str, damaged: tuple[str, list[str]], request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    source, there = damaged
    with ExitStack() as stack:
        for each in ("first", "second"):
            (tmp_path / each).mkdir()
        first, second = (stack.enter_context(ready_url(kind, request, tmp_path / each)) for each in ("first", "second"))
        moved = move(source, first)
        assert (moved.total, ids(first)) == (9, there)
        [difference] = moved.differences
        assert f"the source counts {MANY + 1} more: they were deleted there" in difference
        reopen(source)
        with Rota(source) as app:
            app.purge()
        moved = move(source, second)
        assert (moved.differences, ids(second)) == ([], there)
