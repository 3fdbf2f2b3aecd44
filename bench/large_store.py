"""Fills an empty store with many finished and waiting jobs: `python -m bench.large_store URL [FINISHED [WAITING]]`.

One job of each kind goes through the store and is then copied in the database, which is much faster than running them all.
"""

from __future__ import annotations

import argparse
import sqlite3
import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass

import psycopg
import redis

from bench.filling import NUMBERS
from bench.stores import PostgresPlace, SqlitePlace, Tables
from rota.model import ClaimRequest, Completion, Failed, Failure, NewJob, State, Succeeded, Transition, WorkerRow
from rota.stores import Store, open_store

TASKS = (("shop.send_receipt", "mail"), ("shop.send_digest", "mail"), ("shop.charge", "payments"), ("shop.resize", "default"))
ERRORS = ("TimeoutError", "ConnectionError", "ValueError", "OSError")
FINISHED_SHARES = {State.SUCCEEDED: 0.97, State.FAILED: 0.025, State.CANCELLED: 0.005}
WAITING_SHARES = {State.QUEUED: 0.8, State.SCHEDULED: 0.2}
CONTEXT = '{"rota.metadata":{"customer":"large"}}'
HOUR = 3_600_000_000


@dataclass(frozen=True)
class Template:
    """A job to copy. Copy number `n` is `n * step` microseconds older."""

    id: str
    state: State
    copies: int
    created: int
    step: int


def fill(url: str, finished: int = 1_000_000, waiting: int = 100_000) -> None:
    """Add about this many jobs of four tasks, enqueued over the last 20 hours, in the default schema or prefix."""
    with closing(open_store(url)) as store:
        store.open()
        if store.counts():
            raise SystemExit(f"{store.url} already has jobs: pass an empty store")
        templates = _templates(store, finished, waiting)
    if url.startswith("sqlite:///"):
        with closing(sqlite3.connect(url.removeprefix("sqlite:///"), isolation_level=None)) as file:
            file.execute("pragma cache_size = -500000")
            _copy_rows(SqlitePlace(url, file), "sqlite", templates)
    elif url.startswith("postgres"):
        with psycopg.connect(url, autocommit=True) as connection:
            _copy_rows(PostgresPlace(url, connection), "postgres", templates)
            connection.execute("vacuum analyze")
    else:
        with redis.Redis.from_url(url.replace("valkey", "redis", 1) if url.startswith("valkey") else url) as client:
            _copy_keys(client, templates)


def _templates(store: Store, finished: int, waiting: int) -> list[Template]:
    now = time.time_ns() // 1000 - 1_000_000
    worker = WorkerRow(
        id="filler", name="filler", host="bench", pid=1, queues=None, tasks=[], concurrency=1, lease=HOUR, version="0"
    )
    store.join(worker)
    templates: list[Template] = []
    for shares, total, span in ((FINISHED_SHARES, finished, 20 * HOUR), (WAITING_SHARES, waiting, HOUR)):
        for state, share in shares.items():
            jobs = round(total * share / len(TASKS))
            for (task, queue), error in zip(TASKS, ERRORS, strict=True) if jobs else ():
                id = _id(now, len(templates), 0)
                args = '{"order":4711,"email":"customer@example.org","token":"not-to-be-shown"}'
                job = NewJob(id, task, queue, args, delay=2 * HOUR if state is State.SCHEDULED else 0, context=CONTEXT)
                store.insert([job], now)
                if state is State.CANCELLED:
                    store.change(Transition.CANCEL, [id], now)
                elif state.final:
                    [claimed] = store.claim(ClaimRequest(worker.id, (queue,), 1), now)
                    outcome = Succeeded() if state is State.SUCCEEDED else Failed(Failure(error, "no reply", "Traceback"))
                    store.finish(worker.id, [Completion(id, claimed.claim, outcome, took=12_000)], now=now)
                templates.append(Template(id, state, jobs - 1, now, span // jobs))
    store.leave(worker.id)
    return templates


def _id(at: int, template: int, copy: int) -> str:
    millis = f"{at // 1000:012x}"
    return f"{millis[:8]}-{millis[8:]}-7000-8{template:03x}-{copy:012x}"


def _copy_rows(place: Tables, kind: str, templates: Sequence[Template]) -> None:
    """Copy the rows in time order, as a store that grew would hold them."""
    place.run("create temporary table copies (template text, copy_id text, age bigint)", "begin")
    for template in templates:
        if template.copies:
            millis, middle = f"({template.created} - n * {template.step}) / 1000", template.id[13:24]
            if kind == "sqlite":
                id = f"printf('%08x-%04x{middle}%012x', ({millis}) / 65536, ({millis}) % 65536, n)"
            else:
                id = f"lpad(to_hex({millis}), 12, '0') || '{middle.replace('-', '')}' || lpad(to_hex(n), 12, '0')"
            numbers = f"select cast(n as bigint) as n from ({NUMBERS[kind].format(n=template.copies)}) as up"
            place.run(f"insert into copies select '{template.id}', {id}, n * {template.step} from ({numbers}) as many")
    id_type = "uuid" if kind == "postgres" else "text"
    for table, id_column in (("rota_history", "id"), ("rota_jobs", "id"), ("rota_attempts", "job")):
        columns = place.columns(table)
        changed = {name: f"{name} - age" for name in ("due", "created_at", "claimed_at", "finished_at", "ended_at")}
        changed[id_column] = f"cast(copy_id as {id_type})"
        place.run(
            f"create temporary table first_{table} as select cast({id_column} as text) as template, * from {table}",
            f"insert into {table} ({', '.join(columns)}) select {', '.join(changed.get(name, name) for name in columns)} "
            f"from first_{table} join copies using (template) order by age desc",
        )
    place.run("commit")


_COPY = """
local id, created, step, first, last = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5])
local job, attempt = redis.call('get', '{rota}:job:' .. id), redis.call('lindex', '{rota}:attempts:' .. id, 0)
local jobs, scores, members = {}, {}, {}
for at, key in ipairs(KEYS) do scores[at], members[at] = tonumber(redis.call('zscore', key, id)), {} end
for n = first, last do
    local millis, at = math.floor((created - n * step) / 1000), 2 * (n - first)
    local copy = string.format('%08x%04x%s%012x', math.floor(millis / 65536), millis % 65536, id:sub(13, 20), n)
    jobs[at + 1], jobs[at + 2] = '{rota}:job:' .. copy, job
    if attempt then redis.call('rpush', '{rota}:attempts:' .. copy, attempt) end
    for index, score in ipairs(scores) do
        members[index][at + 1], members[index][at + 2] = score == 0 and 0 or string.format('%.0f', score - n * step), copy
    end
end
redis.call('mset', unpack(jobs))
for at, key in ipairs(KEYS) do redis.call('zadd', key, unpack(members[at])) end
"""
_COPIES_PER_CALL = 2_000


def _copy_keys(client: redis.Redis, templates: Sequence[Template]) -> None:
    """Copy the jobs and their index entries. The copies' ids and scores go back in time; their stored times do not."""
    indexes = list(client.scan_iter(_type="zset"))
    for number, template in enumerate(templates):
        id = template.id.replace("-", "")
        keys = [key for key in indexes if client.zscore(key, id) is not None]
        for first in range(1, template.copies + 1, _COPIES_PER_CALL):
            last = min(template.copies, first + _COPIES_PER_CALL - 1)
            client.eval(_COPY, len(keys), *keys, id, template.created, template.step, first, last)
        task, queue = TASKS[number % len(TASKS)]
        client.hincrby("{rota}:counts", f"{queue}\0{task}\0{template.state}", template.copies)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Fill an empty store with finished and waiting jobs.")
    parser.add_argument("url")
    parser.add_argument("finished", type=int, nargs="?", default=1_000_000)
    parser.add_argument("waiting", type=int, nargs="?", default=100_000)
    fill(**vars(parser.parse_args()))
