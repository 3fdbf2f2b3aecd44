"""A writer keeps the fields that a later release has added to a record."""

import json
import sqlite3
from contextlib import closing
from typing import get_args, get_type_hints

import psycopg
import pytest
from msgspec import msgpack
from msgspec.structs import replace

from rota.model import (
    Again,
    Failed,
    NewJob,
    Released,
    ScheduledRun,
    Snoozed,
    State,
    StoredSchedule,
    Succeeded,
    TaskRow,
    Transition,
)
from rota.model.jobs import ScheduleRow
from rota.model.workflows import Dependency
from rota.stores.redis.records import Fields, compact_id
from rota.testing.contract.helpers import BROKEN, MINUTE, NOW, change, claim, finish, join, new, put, queued, row, state
from rota.testing.contract.schedules import ADVANCED, DUE
from support.effects import conninfo_of
from support.newer_schema import migrated

pytestmark = pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)

CARRIED = {
    "sqlite": """
create trigger rota_jobs_colour after delete on rota_jobs when old.colour is not null
begin
    update rota_history set colour = old.colour where id = old.id and colour is null;
end;

create trigger rota_history_colour after delete on rota_history when old.colour is not null
begin
    update rota_jobs set colour = old.colour where id = old.id and colour is null;
end;
""",
    "postgres": """
create function rota_carry_colour() returns trigger language plpgsql as $body$
    begin
        execute format('update %I.%I set colour = $1 where id = $2 and colour is null', tg_table_schema, 'rota_' || tg_argv[0])
        using old.colour, old.id;
        return null;
    end
    $body$;

create trigger rota_jobs_colour after delete on rota_jobs
for each row when (old.colour is not null) execute function rota_carry_colour('history');

create trigger rota_history_colour after delete on rota_history
for each row when (old.colour is not null) execute function rota_carry_colour('jobs');
""",
}
"""The triggers that take a new column along when a job finishes or is retried. They do not fire for a job without a value."""


FIRST_VALUE = b"local job = redis.call('GET', KEYS[1]); return job:sub(1, (cmsgpack.unpack_one(job)) % (#job + 1))"
"""Reads a job in Redis without the values that a claim appends."""


class Tables:
    """Writes and reads a colour as a later release would, in a store with one record of each kind."""

    def __init__(self, url):
        self.url, self.kind = url, "sqlite" if url.startswith("sqlite") else "postgres"

    def add(self, kind, id=None):
        tables = ("jobs", "history") if kind == "jobs" else (kind,)
        columns = "".join(f"alter table rota_{table} add column colour text;\n" for table in tables)
        migrated(self.url, f"-- Older processes go on.\n{columns}{CARRIED[self.kind] if kind == 'jobs' else ''}")
        self._run(f"update rota_{kind} set colour = 'red' returning 1")

    def has(self, kind, id=None):
        finished = " union all select colour from rota_history" if kind == "jobs" else ""
        return self._run(f"select colour from rota_{kind}{finished}") == [("red",)]

    def stored(self):
        return json.loads(self._run("select data from rota_stored_schedules")[0][0])

    def store(self, record):
        self._run(f"update rota_stored_schedules set data = '{json.dumps(record)}' returning 1")

    def _run(self, statement):
        sqlite = self.kind == "sqlite"
        connection = sqlite3.connect(self.url.removeprefix("sqlite:///")) if sqlite else psycopg.connect(conninfo_of(self.url))
        with closing(connection), connection:
            return connection.execute(statement).fetchall()


class Keys:
    """The same on Redis."""

    def __init__(self, store):
        self.send, self.key = store._client.send, store._client.key

    def add(self, kind, id=None):
        key, field, record = self._read(kind, id)
        if kind == "jobs":
            record += [None] * (len(Fields.__struct_fields__) - len(record))
            self.send(b"SET", key, msgpack.encode([*record, "red"]))
        else:
            longer = record | {"colour": "red"} if isinstance(record, dict) else [*record, "red"]
            self.send(b"HSET", key, field, msgpack.encode(longer))

    def has(self, kind, id=None):
        record = self._read(kind, id)[2]
        return "red" in (record.values() if isinstance(record, dict) else record)

    def stored(self):
        return json.loads(self.send(b"HVALS", self.key("stored_schedules"))[0][16:])

    def store(self, record):
        [field] = self.send(b"HKEYS", key := self.key("stored_schedules"))
        self.send(b"HSET", key, field, (record["revision"] + json.dumps(record)).encode())

    def _read(self, kind, id):
        if kind == "jobs":
            key = self.key(f"job:{compact_id(id)}")
            return key, None, msgpack.decode(self.send(b"EVAL", FIRST_VALUE, b"1", key))
        key = self.key({"queues": "pauses", "links": f"links:{compact_id(id or '')}"}.get(kind, kind))
        [field] = self.send(b"HKEYS", key)
        return key, field, msgpack.decode(self.send(b"HGET", key, field))


@pytest.fixture
def later(store, store_url):
    store.open()
    return Tables(store_url) if store_url.startswith(("sqlite", "postgres")) else Keys(store)


@pytest.mark.parametrize("options", [{}, {"key": "k"}], ids=["plain", "keyed"])
@pytest.mark.slow(unless="sqlite|redis")
def test_a_job_keeps_unknown_fields_through_every_outcome_and_a_retry(store, later, options):
    worker = join(store)
    id = queued(store, max_attempts=9, **options)
    later.add("jobs", id)
    for outcome in (Again(BROKEN, 0), Snoozed(0), Released("stopped"), Failed(BROKEN), Succeeded("1")):
        [claimed] = claim(store, worker)
        finish(store, worker, claimed, outcome)
        assert later.has("jobs", id), outcome
        if row(store, id).state.final:
            change(store, Transition.RETRY, id)
    change(store, Transition.CANCEL, id)
    assert (state(store, id), later.has("jobs", id)) == (State.CANCELLED, True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_job_keeps_unknown_fields_through_a_debounce(store, later):
    debounced = {"key": "k", "key_waiting": True, "replace": True}
    later.add("jobs", id := queued(store, **debounced))
    put(store, new(priority=3, **debounced))
    assert (row(store, id).priority, later.has("jobs", id)) == (3, True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_link_keeps_unknown_fields(store, later):
    worker = join(store)
    parent = queued(store)
    child = queued(store, after=(Dependency(parent),))
    later.add("links", child)
    finish(store, worker, claim(store, worker)[0], Succeeded())
    store.promote(10, NOW)
    assert ([link.outcome for link in store.links(child, 9)], later.has("links", child)) == ([State.SUCCEEDED], True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_task_keeps_unknown_fields(store, later):
    store.declare([task := TaskRow("t", queue="q", priority=0, max_attempts=5)])
    later.add("tasks")
    store.declare([task := replace(task, priority=3)])
    assert (store.declared("t"), later.has("tasks")) == (task, True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_worker_keeps_unknown_fields(store, later):
    worker = join(store)
    later.add("workers")
    store.retire(worker)
    assert ([each.queues for each in store.workers()], later.has("workers")) == ([[]], True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_pause_keeps_unknown_fields(store, later):
    store.pause("q")
    later.add("queues")
    store.pause("q", span=MINUTE)
    assert ([each.until is not None for each in store.pauses()], later.has("queues")) == ([True], True)


@pytest.mark.slow(unless="sqlite|redis")
def test_a_declared_schedule_keeps_unknown_fields(store, later):
    store.put_schedules([(None, DUE)])
    later.add("schedules")
    assert store.enqueue_periodic(DUE, ADVANCED, new(), NOW)
    assert store.put_schedules([(ADVANCED, emptied := replace(ADVANCED, **dict.fromkeys(NULLABLE)))]) == [True]
    assert (store.schedules()[1], later.has("schedules")) == ([emptied], True)


NULLABLE = [name for name, hint in get_type_hints(ScheduleRow).items() if type(None) in get_args(hint)]


@pytest.mark.slow(unless="sqlite|redis")
def test_a_stored_schedule_keeps_unknown_fields(store, later):
    schedule = StoredSchedule(DUE, NewJob("", task=DUE.task, queue="q", args="{}"), MINUTE)
    store.change_schedule(schedule.key, lambda found, _: replace(found, stored=schedule))
    record = later.stored()
    record["colour"], record["state"]["colour"], record["job"]["colour"] = "red", "green", {"blue": None}
    later.store(record)
    assert store.enqueue_runs([ScheduledRun(*store.stored_schedules([schedule.key]), ADVANCED, new())], NOW)
    store.change_schedule(schedule.key, lambda found, _: replace(found, stored=replace(found.stored, catch_up=1)))
    record = later.stored()
    assert (record["state"]["next_at"], record["catch_up"]) == (ADVANCED.next_at, 1)
    assert (record["colour"], record["state"]["colour"], record["job"]["colour"]) == ("red", "green", {"blue": None})
