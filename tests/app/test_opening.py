"""Opening a store: an invalid URL raises a clear error, and an unreachable store fails quickly."""

from __future__ import annotations

import socket
import subprocess
import sys
import time
from contextlib import closing
from importlib import metadata
from pathlib import Path

import pytest

from rota import ConfigError, Rota, StoreUnavailable
from rota.stores import open_store
from rota.stores.postgres import open_postgres
from rota.stores.redis.store import open_redis
from rota.stores.shared.option_names import STORE_OPTIONS
from rota.stores.sqlite import open_sqlite


def refused(url: object, **options: object) -> str:
    with pytest.raises(ConfigError) as raised, Rota(url, **options) as app:  # type: ignore[arg-type]
        app.send("t")
    return str(raised.value)


def test_nothing_is_opened_before_the_first_use(tmp_path: Path) -> None:
    path = tmp_path / "jobs.db"
    with Rota(f"sqlite:///{path}") as app:
        app.task(name="t")(print)
        app.named("t").using(delay=5)
        assert not path.exists()
        app.send("u")
        assert path.exists()


@pytest.mark.parametrize("url", ["jobs.db", "", "postgress://localhost/jobs"])
def test_the_error_for_an_unknown_scheme_lists_the_known_schemes(url: str) -> None:
    message = refused(url)
    assert message.startswith("no store is known for ")
    assert "memory://, postgresql://, redis://, sqlite://" in message


@pytest.mark.parametrize("url", ["mysql://localhost/jobs", "mysql+pymysql://ada:secret@localhost/jobs"])
def test_a_database_without_a_store_gets_advice(url: str) -> None:
    assert refused(url).startswith("Rota has no store for MySQL. Your own data can stay there: keep the jobs in sqlite:")


def test_a_url_must_be_a_string(tmp_path: Path) -> None:
    assert refused(tmp_path).endswith("pass a string, for example 'sqlite:///jobs.db'")


def test_the_url_comes_from_the_environment_where_none_is_given(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("ROTA_URL", f"sqlite:///{tmp_path}/other.db")
    assert Rota().url.endswith("/other.db")
    assert Rota("memory://").url == "memory://"
    monkeypatch.setenv("ROTA_URL", "")
    assert Rota().url == "sqlite:///rota.db"


@pytest.mark.parametrize("url", ["sqlite://", "sqlite:///", "sqlite://jobs.db", "sqlite:///jobs.db?mode=ro", "memory://jobs"])
def test_a_url_without_a_location_shows_an_example(url: str) -> None:
    assert "write " in refused(url)


def test_an_option_that_the_store_does_not_take_is_named() -> None:
    assert refused("memory://", schema="jobs").startswith("the store memory:// does not take these options (schema)")


@pytest.mark.parametrize(("typo", "meant"), [("keep_suceeded", "keep_succeeded"), ("shema", "schema")])
def test_a_misspelled_option_fails_before_the_store_is_used(typo: str, meant: str) -> None:
    with pytest.raises(ConfigError, match=f"no option '{typo}': did you mean '{meant}'"):
        Rota("postgresql://production/shop", **{typo: "7d"})


def open_acme(url: str, *, timeout: float) -> object:
    return open_store("memory://")


def test_only_a_third_party_store_may_take_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    plugin = metadata.EntryPoint("acme", f"{__name__}:open_acme", "rota.stores")
    monkeypatch.setattr(metadata, "entry_points", lambda group: metadata.EntryPoints([plugin]))
    for create in (Rota, open_store):
        with pytest.raises(ConfigError, match=r"no option 'timeout'.*defaults=.*reply_timeout"):
            create("memory://", timeout=5)
    Rota("acme://", timeout=5)
    with closing(open_store("acme://", timeout=5)) as store:
        assert store.url == "memory://"


def test_every_option_of_a_built_in_store_is_known() -> None:
    assert {name for opener in (open_postgres, open_redis, open_sqlite) for name in opener.__kwdefaults__} == STORE_OPTIONS


def test_a_missing_directory_is_named(tmp_path: Path) -> None:
    assert f"there is no directory {tmp_path}/no" in refused(f"sqlite:///{tmp_path}/no/jobs.db")


def test_a_directory_at_the_files_path_is_named(tmp_path: Path) -> None:
    assert refused(f"sqlite:///{tmp_path}").startswith(f"{tmp_path} is a directory: name a file in it")


def test_a_path_that_cannot_be_written_is_named() -> None:
    # Even root may make no file in /proc.
    with (
        Rota("sqlite:////proc/self/jobs.db") as app,
        pytest.raises((ConfigError, StoreUnavailable), match=r"the SQLite file /proc/self/jobs\.db cannot be"),
    ):
        app.send("t")


def test_an_app_that_could_not_open_tries_again_at_the_next_use(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/later/jobs.db") as app:
        with pytest.raises(ConfigError):
            app.send("t")
        (tmp_path / "later").mkdir()
        assert app.send("t").status == "queued"


@pytest.mark.parametrize("address", ["127.0.0.1:{port}", "no-such-host.invalid"])
def test_an_unreachable_postgres_is_reported_fast_and_clearly(address: str) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))  # bound and not listening, so no other process can accept connections there
        url = f"postgresql://ada:s3cret@{address.format(port=closed.getsockname()[1])}/jobs"
        begun = time.monotonic()
        with Rota(url) as app, pytest.raises(StoreUnavailable) as raised:
            app.send("t")
        assert time.monotonic() - begun < 30
    assert "s3cret" not in str(raised.value)
    assert str(raised.value)


def test_connecting_to_an_unresponsive_postgres_times_out() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        begun = time.monotonic()
        with (
            Rota(f"postgresql://127.0.0.1:{silent.getsockname()[1]}/jobs", connect_timeout=2) as app,
            pytest.raises(StoreUnavailable),
        ):
            app.send("t")
        assert time.monotonic() - begun < 30


WITHOUT_DRIVER = """
import sys

class Blocker:
    def find_spec(self, name, path=None, target=None):
        if name.split(".")[0] in ("psycopg", "psycopg_pool"):
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)

sys.meta_path.insert(0, Blocker())
from rota import DriverMissing, Rota
app = Rota("postgresql://localhost/jobs")
try:
    app.send("t")
except DriverMissing as error:
    print(error)
"""


@pytest.mark.slow
def test_a_missing_driver_names_what_to_install() -> None:
    done = subprocess.run([sys.executable, "-c", WITHOUT_DRIVER], capture_output=True, text=True, check=True)
    assert "pip install 'rota[postgres]'" in done.stdout
