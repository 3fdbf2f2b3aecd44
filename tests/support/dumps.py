"""Reads everything that a store holds, without Rota's code."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from urllib.parse import parse_qsl, urlsplit

import psycopg
import redis
from psycopg.sql import SQL, Identifier


def places_with(url: str, text: str) -> set[str]:
    """Return the tables, or the Redis keys without their prefix, in which `text` occurs."""
    dump = {"sqlite": _sqlite, "postgresql": _postgres, "redis": _redis, "unix": _redis}[urlsplit(url).scheme](url)
    return {place for place, content in dump.items() if text in repr((place, content))}


def _sqlite(url: str) -> dict[str, object]:
    with closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as connection:
        tables = connection.execute("select name from sqlite_master where type = 'table'").fetchall()
        return {table: connection.execute(f"select * from {table}").fetchall() for (table,) in tables}


def _postgres(url: str) -> dict[str, object]:
    server, schema = _split(url, "schema")
    with psycopg.connect(server) as connection:
        tables = connection.execute("select tablename from pg_tables where schemaname = %s", [schema]).fetchall()
        read = SQL("select * from {}")
        return {table: connection.execute(read.format(Identifier(schema, table))).fetchall() for (table,) in tables}


def _redis(url: str) -> dict[str, object]:
    server, prefix = _split(url, "prefix")
    with redis.Redis.from_url(server) as client:
        readers = {
            b"string": client.get,
            b"hash": client.hgetall,
            b"set": client.smembers,
            b"zset": lambda key: client.zrange(key, 0, -1),
            b"list": lambda key: client.lrange(key, 0, -1),
        }
        keys = client.keys(f"{{{prefix}}}:*")
        return {key.decode().partition(":")[2]: readers[client.type(key)](key) for key in keys}


def _split(url: str, option: str) -> tuple[str, str]:
    """Return the URL without one of Rota's options, and that option's value."""
    base, _, query = url.partition("?")
    options = dict(parse_qsl(query))
    value = options.pop(option)
    return f"{base}?{'&'.join(map('='.join, options.items()))}".rstrip("?"), value
