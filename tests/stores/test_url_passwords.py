"""No error shows a password, whatever the form of the URL. None of these tests connects to anything."""

from __future__ import annotations

import socket
import traceback

import pytest

from rota import Rota
from rota.errors import ConfigError, StoreUnavailable
from rota.stores import open_store

SECRET = "s3cret"


@pytest.mark.parametrize(
    "form",
    [
        "host=db dbname=shop password={}",
        "password={} host=::1",
        "Host=db;Username=me;Password={}",
        "Password={};Server=tcp:db,5432",
        "postgresql+psycopg password={} host=::1",
        "postgresql+pygresql://me:{}@db/shop",
        "jdbc:postgresql://db/shop?password={}",
        "mysql://me:{}@db/shop",
        "me:{}@db/shop",
        "{}@db:6379",
        "//me:{}@db/shop",
        "'postgresql://me:{}@db/shop",
        "DATABASE_URL=postgresql://me:{}@db/shop",
        "db:6379,password={}",
        "sqlite://:{}@/jobs.db",
        "sqlite:///jobs.db?password={}",
        "sqlite://[:{}@/jobs.db",
        "memory://me:{}@db",
        "postgresql://me:12/a?{}@db/shop",
        "postgresql://me:%zz{}@db/shop",
        "postgresql://me:%ff{}@db/shop",
        "postgresql://me:{}@[::1/shop",
        "postgresql://db/shop?Password={}",
        "postgresql://db/shop?pwd={}",
        "postgresql://db/shop?pass={}",
        "postgresql://db/shop?password:{}",
        "postgresql://db/shop?password=a&{}",
        "postgresql://db/shop?password=a&{}=b",
        "postgresql://db?password=a@{}",
        "postgresql://db:5432?password=a@{}",
        "postgresql://db/shop&password={}",
        "postgresql://db/shop;user=me;password={}",
        "postgresql://db/shop?sslmode=require?password={}",
        "postgresql://db/shop?pooler=true;password={}",
        "postgresql://host=db password={}",
        "redis://db,password={}",
        "redis://db/0?password={}",
        "redis://db/0&password={}",
        "redis://db?db=0;password={}",
        "redis://me:12?{}=a@db",
        "rediss://db?ssl_cert_reqs=none?password={}",
        "redis+sentinel://me:12/{}@db",
        "redis+sentinel://db/jobs?Sentinel_Password={}",
        "redis+sentinel://db/jobs?sentinel_password=a&{}",
        "unix:///run/redis.sock&password={}",
    ],
)
def test_a_malformed_url_is_refused_without_its_password(form: str) -> None:
    with pytest.raises(ConfigError) as refused:
        open_store(form.format(SECRET))
    assert SECRET not in "".join(traceback.format_exception(refused.value))


@pytest.mark.parametrize(
    "form", ["postgresql://127.0.0.1:{port}/{secret}@db/shop", "postgresql://me:a@127.0.0.1:{port}/{secret}@db"]
)
def test_a_database_name_that_may_be_a_part_of_a_password_is_not_shown(form: str) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        store = open_store(form.format(port=closed.getsockname()[1], secret=SECRET))
        with pytest.raises(StoreUnavailable, match="write @ as %40") as refused:
            store.open()
    assert SECRET not in store.url + "".join(traceback.format_exception(refused.value))


@pytest.mark.slow
def test_a_database_with_an_at_sign_in_its_name_opens(postgres_server) -> None:
    with postgres_server.connect() as admin:
        admin.execute('create database "a@b"')
        with Rota(postgres_server.url("a@b").replace("postgres@", "postgres:pw@")) as app:
            assert app.get(app.send("t").id).task == "t"
        admin.execute('drop database "a@b" with (force)')


def test_a_url_that_is_not_text_is_refused_without_its_password() -> None:
    with pytest.raises(ConfigError, match="url= is a bytes: pass a string") as refused:
        Rota(f"postgresql://me:{SECRET}@db/shop".encode())  # type: ignore[arg-type]
    assert SECRET not in str(refused.value)


@pytest.mark.parametrize("url", ["jobs.db", "/var/lib/shop/jobs.db", "sqlite://jobs.db"])
def test_text_that_cannot_hold_a_password_is_quoted(url: str) -> None:
    with pytest.raises(ConfigError) as refused:
        open_store(url)
    assert repr(url) in str(refused.value)


@pytest.mark.parametrize(
    "url", ["postgresql://db:5432/shop?user=me@example.org", "postgresql://me@db:5432/a@b", "postgresql://db:5432/a%40b"]
)
def test_an_at_sign_that_is_no_part_of_a_password_is_accepted(url: str) -> None:
    assert open_store(url).url == url
