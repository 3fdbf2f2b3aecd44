"""Servers whose user `shop` needs a password that a test can change."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from support.postgres_servers import PostgresServer
from support.redis_servers import serving

Rotate = Callable[[str], None]
"""Sets the password and closes the user's connections."""


@contextmanager
def guarded_postgres() -> Iterator[tuple[PostgresServer, Rotate]]:
    """Yield a server with the database `shop`. The user `shop` may create tables only as the role `owner` or in `jobs`."""
    server = PostgresServer()
    try:
        rules = server.data / "pg_hba.conf"
        rules.write_text("local all shop scram-sha-256\n" + rules.read_text())
        server.start()
        with server.connect() as admin:
            admin.execute("create role owner; create user shop noinherit in role owner")
            admin.execute("create database shop owner owner strategy file_copy")
        with server.connect("shop") as admin:
            admin.execute("create schema jobs authorization shop")

        def rotate(password: str) -> None:
            with server.connect() as admin:
                admin.execute(f"alter user shop password '{password}'")
                admin.execute("select pg_terminate_backend(pid, 10000) from pg_stat_activity where usename = 'shop'")

        yield server, rotate
    finally:
        server.close()


@contextmanager
def guarded_url(kind: str) -> Iterator[tuple[str, Rotate]]:
    """Yield the URL of a store, without its password."""
    if kind == "postgres":
        with guarded_postgres() as (server, rotate):
            yield server.url("shop", schema="jobs").replace("postgres@", "shop@"), rotate
        return
    with serving(users={"shop": "on ~* &* +@all"}) as redis, redis.client() as admin:

        def reset(password: str) -> None:
            admin.execute_command("ACL", "SETUSER", "shop", "resetpass", f">{password}")
            admin.execute_command("CLIENT", "KILL", "USER", "shop")

        yield redis.url(user="shop", password="outdated"), reset
