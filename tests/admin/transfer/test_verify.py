"""A move ends by comparing both stores: any difference is reported and keeps both locked."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from rota import Rota
from rota.admin.transfer import Stage, TransferResult, move, reopen
from rota.testing.contract.schedules import DUE
from support.stores import ready_url
from support.transfers import contents, digest, fill, opened, shop, some


@pytest.mark.slow
@pytest.mark.full
def test_the_digest_is_unchanged_by_a_round_trip_through_all_stores(
    request: pytest.FixtureRequest, tmp_path: Path, files: tuple[str, str]
) -> None:
    source, last = files
    fill(source)
    with ready_url("postgres", request, tmp_path) as second, ready_url("redis", request, tmp_path) as third:
        moves = [move(source, second), move(second, third), move(third, last)]
    assert {moved.digest for moved in moves} == {digest(source), digest(last)}
    assert moves[0].states == moves[1].states == moves[2].states
    assert contents(source) == contents(last)


@pytest.mark.slow
def test_a_digest_reports_any_change(files: tuple[str, str]) -> None:
    source, _ = files
    some(source, 3)
    digests = {digest(source)}
    for statement in (
        "update rota_jobs set priority = 1 where rowid = 1",
        "update rota_jobs set priority = 0, args = '{}' where rowid = 1",
        "insert into rota_attempts select id, 1, 1, null, 1, 'again', 1, null, 'm', null, null from rota_jobs where rowid = 2",
        "update rota_attempts set error_trace = 't'",
        "update rota_jobs set looks = 1 where rowid = 3",
        "delete from rota_jobs where rowid = 3",
    ):
        with closing(sqlite3.connect(source.removeprefix("sqlite:///"))) as there, there:
            there.execute(statement)
        digests.add(digest(source))
    assert len(digests) == 7


def _tampering(target: str, *statements: str) -> Callable[[Stage], None]:
    """Return a progress callback that changes the locked target once all jobs are copied."""
    tampered: list[Stage] = []

    def tamper(stage: Stage) -> None:
        if stage.jobs == stage.total and not tampered:
            tampered.append(stage)
            with closing(sqlite3.connect(target.removeprefix("sqlite:///"))) as there, there:
                there.execute("update rota_seal set lifted = true")
                for statement in statements:
                    there.execute(statement)
                there.execute("update rota_seal set lifted = false")

    return tamper


TOO_MANY = """
insert into rota_jobs (id, task, queue, args, priority, due, state, max_attempts, created_at)
values ('ffffffff-0000-7000-8000-000000000000', 't', 'q', '{}', 0, 0, 'queued', 5, 0)
"""


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("delete from rota_jobs where rowid = 3", r"the target lacks the job \S+$"),
        ("update rota_jobs set priority = 7, due = 1 where rowid = 3", r"the job \S+ differs in priority, due$"),
        ("update rota_jobs set looks = 7 where rowid = 3", r"the job \S+ differs in unknown_releases$"),
        (
            "insert into rota_attempts select id, 9, 9, null, 1, 'lost', 1, '', '', '', null from rota_jobs where rowid = 3",
            r"the job \S+ differs in attempt 1$",
        ),
        (
            TOO_MANY,
            r"the target has an extra job ffffffff-\S+$",
        ),
        ("delete from rota_queues", "the target lacks the pause of slow"),
        ("update rota_schedules set next_at = 0", "the target lacks the schedule default of tests.task"),
        ("delete from rota_limits", "the target lacks the size of partners"),
        ("delete from rota_tasks", "the target lacks the task shop.call"),
    ],
)
@pytest.mark.slow
def test_a_difference_is_reported_and_both_stay_locked(statement: str, words: str, files: tuple[str, str]) -> None:
    source, target = files
    some(source)
    with shop(source) as app:
        app.declare()
        app.pause("slow")
        app.store.put_schedules([(None, DUE)])
        app.set_limit("partners", 3)
        app.set_limit("partners", 5, key="acme")
    moved: TransferResult = move(source, target, _tampering(target, statement))
    assert [each for each in moved.differences if re.search(words, each)], moved.differences
    for url in files:
        with opened(url) as store:
            assert store.transfer_lock() is not None
    assert reopen(source).done is False
    assert len(some(source, 1)) == 1


@pytest.mark.slow
def test_a_long_list_of_differences_is_truncated(files: tuple[str, str]) -> None:
    source, target = files
    some(source)
    moved = move(source, target, _tampering(target, "update rota_jobs set priority = 7"))
    assert len([each for each in moved.differences if "differs in priority" in each]) == 10
    assert moved.differences[10] == "and more"


def test_a_log_that_differs_in_the_last_job_is_reported(files: tuple[str, str]) -> None:
    source, target = files
    some(source, 3)
    with closing(sqlite3.connect(source.removeprefix("sqlite:///"))) as there, there:
        there.execute("insert into rota_logs select max(id), 1, 1, '[]' from rota_jobs")
    [difference] = move(source, target, _tampering(target, "delete from rota_logs")).differences
    assert difference.endswith("differs in logs")


@pytest.mark.slow
def test_a_lasting_key_that_differs_is_reported(files: tuple[str, str]) -> None:
    source, target = files
    with Rota(source) as app:
        for key in "ab":
            app.named("charge").using(key=key, key_until="forever").enqueue()

    def tamper(stage: Stage) -> None:
        if stage.checking:
            _tampering(target, "update rota_keys set expires_at = 1 where key = 'a'")(stage)

    assert move(source, target, tamper).differences == ["the target has 1 of the source's 2 lasting keys"]
