"""Store URLs as people and other libraries write them."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from rota import ConfigError, Rota
from rota.stores import open_store


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))


@pytest.mark.parametrize(
    "url",
    [
        "sqlite:///jobs.db ",
        '"sqlite:///jobs.db"',
        "\ufeff'sqlite:///jobs.db'\r\n",
        "sqlite:///jobs.db\u200b",
        "SQLite:/// jobs.db",
        "sqlite+aiosqlite:///jobs.db",
        "db+sqlite:///jobs.db",
        "sqlite:///~/jobs.db",
        "sqlite:///jobs.db?timeout=20&check_same_thread=False",
        "sqlite:///jobs.db?timeout=99999999999999999999",
    ],
)
def test_every_spelling_opens_the_same_sqlite_file(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROTA_URL", url)
    with Rota() as typed, Rota("sqlite:///jobs.db") as clean:
        job = typed.send("greet")
        assert [each.id for each in clean.jobs()] == [job.id]


def test_an_existing_file_with_a_stray_space_keeps_its_jobs(caplog: pytest.LogCaptureFixture) -> None:
    with Rota("sqlite:///jobs.db%20") as before:
        job = before.send("greet")
    with Rota("sqlite:///jobs.db ") as app:
        assert [each.id for each in app.jobs()] == [job.id]
    assert caplog.text.count("'jobs.db ' has stray white space") == 1


def test_options_in_a_sqlite_url_take_effect() -> None:
    with Rota("sqlite:///jobs.db?journal=DELETE") as app:
        app.send("greet")
    with closing(sqlite3.connect("jobs.db")) as connection:
        assert connection.execute("pragma journal_mode").fetchone() == ("delete",)


@pytest.mark.parametrize(
    ("typed", "clean"),
    [
        ("postgresql+psycopg://ada@db/shop", "postgresql://ada@db/shop"),
        ("'postgres+psycopg2://db/shop?pooler=True'", "postgresql://db/shop?pooler=True"),
        ("postgresql+asyncpg://db/shop?ssl=require", "postgresql://db/shop?sslmode=require"),
        ("postgis://db/shop", "postgresql://db/shop"),
        (' "redis://cache:6379/1" ', "redis://cache:6379/1"),
        ("rediss://cache/1/?ssl_cert_reqs=CERT_REQUIRED", "rediss://cache/1/?ssl_cert_reqs=CERT_REQUIRED"),
        ("Memory:// ", "memory://"),
    ],
)
def test_urls_in_the_style_of_other_libraries_are_normalized(typed: str, clean: str) -> None:
    with closing(open_store(typed)) as store:  # does not connect
        assert store.url == clean


@pytest.mark.parametrize(
    ("url", "cause"),
    [
        ("sqlite:///jobs.db?mode=ro", "the option 'mode'"),
        ("sqlite:///jobs.db # local", "has a #"),
        ('sqlite:///jobs.db"', "quote"),
        ('"sqlite:///jobs.db', "quote"),
        ("sqlite+pysqlcipher:///jobs.db", "names a driver"),
        ("${DATABASE_URL}", "not expanded"),
        (" ", "empty URL"),
    ],
)
def test_an_ambiguous_url_is_refused_with_the_cause(url: str, cause: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=cause):
        open_store(url)
    assert not list(tmp_path.iterdir())
