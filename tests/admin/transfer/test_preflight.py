"""An impossible move is refused before anything is written, with an error that names the remedy."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from rota import ConfigError, Rota, SchemaMismatch, StoreError
from rota._utils.ids import new_id
from rota.admin.transfer import look, move, reopen
from rota.model import WorkerRow
from support.newer_schema import END, migrated
from support.stores import ready_database
from support.transfers import ids, interrupted, opened, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def refused(source: str, target: str, words: str) -> str:
    """Return the error of a refused move. The source's lock must be unchanged, and a dry run must be refused too."""
    with opened(source) as store:
        before = store.transfer_lock()
    with pytest.raises((StoreError, ConfigError), match=words):
        look(source, target)
    with pytest.raises((StoreError, ConfigError), match=words) as raised:
        move(source, target)
    with opened(source) as store:
        assert store.transfer_lock() == before
    return str(raised.value)


def _join_worker(url: str) -> str:
    worker = WorkerRow(
        new_id(), "mailer", host="web-1", pid=4711, queues=None, tasks=[], concurrency=1, lease=60_000_000, version="1"
    )
    with opened(url) as store:
        store.join(worker)
    return worker.id


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_move_is_refused_while_workers_run_on_the_source(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    worker = _join_worker(source)
    message = refused(source, target, r"workers are running on .*: mailer \(process 4711 on web-1\)\. Stop them first")
    assert "until its lease expires, in " in message
    with opened(source) as store:
        store.leave(worker)
    assert move(source, target).differences == []


@pytest.mark.parametrize("urls", [("redis", "sqlite")], indirect=True, ids="-".join)
def test_a_move_is_refused_while_workers_run_on_the_target(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    _join_worker(target)
    assert "workers are running on" in refused(source, target, "mailer")


def test_a_target_that_has_jobs_is_refused(urls: tuple[str, str]) -> None:
    source, target = urls
    some(source)
    [own] = some(target, 1)
    refused(source, target, r"has jobs of its own \(1\): move to an empty store")
    assert ids(target) == [own]


@pytest.mark.parametrize("how", ["the same", "a relative path", "a symbolic link", "a hard link"])
def test_a_file_is_not_moved_to_itself(
    how: str, files: tuple[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = files
    some(source)
    monkeypatch.chdir(tmp_path)
    match how:
        case "the same":
            target = source
        case "a relative path":
            target = "sqlite:///old.db"
        case "a symbolic link":
            (tmp_path / "new.db").symlink_to("old.db")
        case "a hard link":
            (tmp_path / "new.db").hardlink_to("old.db")
    refused(source, target, "source and target are both")


def test_a_database_is_not_moved_to_itself_under_another_name(request: pytest.FixtureRequest, tmp_path: Path) -> None:
    with ready_database("postgres", request, tmp_path) as source:
        some(source)
        refused(source, source, "source and target are both")
        also = f"{source}{'&' if '?' in source else '?'}application_name=other"
        with pytest.raises((ConfigError, StoreError), match=r"the same store|source and target are both|has jobs of its own"):
            move(source, also)
        some(source, 1)


def test_an_empty_database_is_not_moved_to_itself_under_another_name(request: pytest.FixtureRequest, tmp_path: Path) -> None:
    with ready_database("postgres", request, tmp_path) as source:
        with opened(source):
            pass
        also = f"{source}{'&' if '?' in source else '?'}application_name=other"
        with pytest.raises(ConfigError, match="the same store"):
            move(source, also)
        some(source, 1)


def test_a_missing_source_is_refused_and_not_created(files: tuple[str, str], tmp_path: Path) -> None:
    with pytest.raises(StoreError, match="there is no Rota store at sqlite:///"):
        move(*files)
    assert list(tmp_path.iterdir()) == []


def test_memory_is_refused_as_source_and_target(files: tuple[str, str]) -> None:
    source, _ = files
    some(source)
    refused(source, "memory://", "is an in-memory store")
    with pytest.raises(ConfigError, match="is an in-memory store"):
        move("memory://", source)


@pytest.mark.parametrize("which", [0, 1])
def test_tables_of_a_newer_rota_are_refused(which: int, files: tuple[str, str]) -> None:
    some(files[0])
    migrated(files[which], END)
    with pytest.raises(SchemaMismatch, match="install a newer Rota"):
        move(*files)


def test_a_store_that_is_part_of_another_move_is_refused(files: tuple[str, str], tmp_path: Path) -> None:
    source, target = files
    third = f"sqlite:///{tmp_path / 'third.db'}"
    some(source)
    some(third)
    assert interrupted(source, target, after=1)
    refused(third, target, r"nothing else can be moved to .*new\.db: the jobs of .*old\.db are being moved into this store")
    refused(source, f"sqlite:///{tmp_path / 'fourth.db'}", r"being moved to .*new\.db .*abandon it with `rota move --from")
    refused(target, f"sqlite:///{tmp_path / 'fourth.db'}", "nothing can be moved from .* yet")
    refused(third, source, "nothing else can be moved to")
    assert move(source, target).differences == []
    refused(source, f"sqlite:///{tmp_path / 'fourth.db'}", r"were moved to .*new\.db")


@pytest.mark.parametrize("leaving", [True, False])
def test_a_role_that_does_not_own_the_tables_may_not_lock_them(
    leaving: bool, files: tuple[str, str], request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    with ready_database("postgres", request, tmp_path) as url, psycopg.connect(url, autocommit=True) as owner:
        if leaving:
            some(url)
        else:
            some(files[0])
            with opened(url):
                pass
        owner.execute("create role mover login")
        try:
            owner.execute("grant select, insert, update, delete on all tables in schema public to mover")
            owner.execute("grant usage on schema public to mover")
            theirs = url.replace("postgres@", "mover@")
            assert theirs != url
            with pytest.raises(StoreError, match=r"may not lock the tables .*run `rota move` as the user who owns them"):
                move(*((theirs, files[1]) if leaving else (files[0], theirs)))
            for each in (url, files[0]):
                assert len(some(each, 1)) == 1  # neither is locked
        finally:
            owner.execute("drop owned by mover cascade")
            owner.execute("drop role mover")


def test_damaged_text_is_reported_with_its_job_and_what_to_do(files: tuple[str, str]) -> None:
    source, target = files
    jobs = some(source)
    with closing(sqlite3.connect(source.removeprefix("sqlite:///"))) as there, there:
        there.execute("update rota_jobs set args = cast(x'ff' as text) where id = ?", [jobs[3]])
    with pytest.raises(StoreError, match=f"the job {jobs[3]} has corrupt text"):
        move(source, target)
    assert reopen(source).done is False
    with Rota(source) as app:
        app.delete(jobs[3])
    Path(target.removeprefix("sqlite:///")).unlink()
    assert move(source, target).total == 39
