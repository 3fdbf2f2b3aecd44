"""Whatever a move reads in pages is copied and verified beyond the first page."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from shutil import copyfile

import pytest

from rota import Every, Limit, Rota
from rota.admin.transfer import Stage, move
from support.transfers import opened

KEYS = list("abcde")


@pytest.fixture(autouse=True)
def pages_of_two(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("transfer.endpoints.PAGE_SIZE", "limits.key_sizes._PAGE", "keys._PAGE", "schedules._PAGE"):
        monkeypatch.setattr(f"rota.admin.{name}", 2)


@pytest.fixture
def files(files: tuple[str, str], sqlite_tables: Path) -> tuple[str, str]:
    for url in files:
        copyfile(sqlite_tables, url.removeprefix("sqlite:///"))
    return files


def fill(url: str) -> None:
    """Store for each key a job, a lasting key, a schedule, and the size, the state and the pause of a rate limit."""
    with Rota(url) as app:
        call = app.task(name="call", rate=Limit("1/h", key=lambda key: key, name="calls"))(lambda key: None)
        for key in KEYS:
            call.using(key=key, key_until="forever").enqueue(key)
        assert len(app.drain()) == len(KEYS)
        app.set_limit("calls", "3/h", burst=4)
        for key in KEYS:
            app.set_limit("calls", "2/h", key=key, burst=3)
            app.pause_limit("calls", key=key, by="Ada")
            call.save_schedule(Every("30d", name=key), key)


def paged(url: str) -> list[list[object]]:
    """Return what `fill` has stored, each kind from a single read."""
    with opened(url) as store:
        return [
            [each.job.id for each in store.dump(None, 100)],
            store.list_keys(100, ("", "")),
            store.schedule_keys(100, ("", "")),
            store.list_key_sizes(100, ("", "")),
            sorted(store.dump_partitions(None, 100), key=lambda each: each.key),
        ]


def move_and_compare(source: str, target: str) -> None:
    fill(source)
    before = paged(source)
    assert [len(kind) for kind in before] == [len(KEYS)] * len(before)
    assert move(source, target).differences == []
    assert paged(target) == before
    with Rota(target) as app:
        assert {each.set_burst for each in app.limits()} == {4}


def test_every_page_is_copied(files: tuple[str, str]) -> None:
    move_and_compare(*files)


@pytest.mark.all_stores
@pytest.mark.slow
def test_every_page_is_copied_to_another_kind_of_store(urls: tuple[str, str]) -> None:
    move_and_compare(*urls)


@pytest.mark.parametrize(
    ("table", "column", "words"),
    [
        ("rota_keys", "key", "has 4 of the source's 5 lasting keys"),
        ("rota_stored_schedules", "name", "lacks the schedule e of call"),
        ("rota_key_sizes", "key", "lacks the size of a key of calls"),
        ("rota_rooms", "key", "1 limit partitions had different timestamps"),
    ],
)
def test_a_loss_on_the_last_page_is_reported(files: tuple[str, str], table: str, column: str, words: str) -> None:
    source, target = files
    fill(source)

    def lose(stage: Stage) -> None:
        if stage.checking and stage.jobs == stage.total:
            with closing(sqlite3.connect(target.removeprefix("sqlite:///"))) as there, there:
                there.execute("update rota_seal set lifted = true")
                there.execute(f"delete from {table} where {column} = (select max({column}) from {table})")
                there.execute("update rota_seal set lifted = false")

    [difference] = move(source, target, lose).differences
    assert words in difference
