"""The steps and jobs that a worker's threads write at the same time share one write, and each gets its own result."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import psycopg
import pytest
from msgspec.structs import replace

from rota._utils.own_threads import mark_own_thread
from rota.errors import StoreError, StoreUnavailable
from rota.model import Inserted, Link, State
from rota.model.workflows import Appended
from rota.stores.shared.headroom import using_headroom
from rota.stores.shared.write_groups import WriteGroups, _Group
from rota.testing.contract.helpers import everything, ids, join, new, running
from support.effects import conninfo_of
from support.patience import PATIENCE
from support.workers import eventually


@pytest.fixture(autouse=True)
def patient_members(monkeypatch):
    monkeypatch.setattr("rota.stores.shared.write_groups._MAX_WAIT", -1)


@contextmanager
def in_one_group(groups, function, calls):
    """Make the calls in Rota's own threads, behind a write that ends with the block. Yields their futures."""
    groups._patience = -1
    groups._writing = previous = _Group()
    pool = ThreadPoolExecutor(len(calls), initializer=mark_own_thread)
    try:
        futures = []
        for call in calls:
            futures.append(pool.submit(function, *call))
            eventually(lambda: groups._latest is not None and len(groups._latest.entries) == len(futures))
        yield futures
    finally:
        previous.unfinished.release()
        pool.shutdown(wait=False)


def in_own_thread(function, *args):
    pool = ThreadPoolExecutor(1, initializer=mark_own_thread)
    future = pool.submit(function, *args)
    pool.shutdown(wait=False)
    return future.result(PATIENCE)


@pytest.mark.all_stores(quick=True)
def test_each_step_of_a_group_is_checked_alone(store):
    worker = join(store)
    jobs = first, second, stale, diverged, repeated, changed = [running(store, worker) for _ in range(6)]
    for job in (second, repeated, changed):
        assert store.append_step(worker, job.id, job.claim, [], "a", "1") is Appended.SAVED
    text = '"é\\u0000\\"😀"\r \t'
    calls = [
        (worker, first.id, first.claim, [], "a", text),
        (worker, second.id, second.claim, [Link(second.id, "a", 0, outcome=State.SUCCEEDED)], "b", None),
        (worker, stale.id, stale.claim + 1, [], "a", "1"),
        (worker, diverged.id, diverged.claim, [Link(diverged.id, "lost", 0, outcome=State.SUCCEEDED)], "a", "1"),
        (worker, repeated.id, repeated.claim, [], "a", "1"),
        (worker, changed.id, changed.claim, [], "a", "2"),
    ]
    with in_one_group(store._step_groups, store.append_step, calls) as futures:
        group = store._step_groups._latest
    assert [each.result().name for each in futures] == ["SAVED", "SAVED", "LOST", "DIVERGED", "SAVED", "DIVERGED"]
    assert group.written == {first.id, second.id}
    stored = [[(link.name, link.result) for link in store.steps(job.id)] for job in jobs]
    assert stored == [[("a", text)], [("a", "1"), ("b", None)], [], [], [("a", "1")], [("a", "1")]]
    assert set(store.with_links([job.id for job in jobs])) == {first.id, second.id, repeated.id, changed.id}


@pytest.mark.all_stores(quick=True)
def test_a_locked_job_does_not_hold_up_its_group(store, store_url):
    if "row_locks" not in store.capabilities:
        pytest.skip("the store locks no single job")
    worker = join(store)
    locked, free = [running(store, worker) for _ in range(2)]
    calls = [(worker, job.id, job.claim, [], "a", "1") for job in (locked, free)]
    with psycopg.connect(conninfo_of(store_url)) as connection:
        connection.execute("select from rota_jobs where id = %s for update", [locked.id])
        with in_one_group(store._step_groups, store.append_step, calls) as futures:
            pass
        assert (futures[1].result(PATIENCE), futures[0].done()) == (Appended.SAVED, False)
    assert futures[0].result() is Appended.SAVED


@pytest.mark.all_stores(quick=True)
def test_a_step_is_saved_alone_if_the_write_of_its_group_hangs(store, monkeypatch):
    worker = join(store)
    jobs = leader, member = [running(store, worker) for _ in range(2)]
    save_steps, is_late = store._save_steps, threading.Event()
    monkeypatch.setattr(store, "_save_steps", lambda steps: is_late.wait(PATIENCE) and save_steps(steps))
    with in_one_group(store._step_groups, store.append_step, [(worker, leader.id, leader.claim, [], "a", "1")]) as [first]:
        group = store._step_groups._latest
        wait = group.wait
        monkeypatch.setattr("rota.stores.shared.write_groups._MAX_WAIT", 0)
        monkeypatch.setattr(group, "wait", lambda timeout: (eventually(lambda: group.is_closed), wait(timeout)))
        pool = ThreadPoolExecutor(1, initializer=mark_own_thread)
        second = pool.submit(store.append_step, worker, member.id, member.claim, [], "a", "1")
        pool.shutdown(wait=False)
        eventually(lambda: len(group.entries) == 2)
    assert (second.result(PATIENCE), first.done()) == (Appended.SAVED, False)
    is_late.set()
    assert first.result(PATIENCE) is Appended.SAVED
    assert [len(store.steps(job.id)) for job in jobs] == [1, 1]


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("options", [{}, {"fair": "a", "expires": 10**9}], ids=["plain", "options"])
def test_the_jobs_of_a_group_keep_their_own_fields(store, options):
    jobs = [new(), new(task="other", queue="mail", priority=3, **options), new(delay=10**9, context='{"a":1}')]
    with in_one_group(store._insert_groups, store.insert, [([job],) for job in jobs]) as futures:
        group = store._insert_groups._latest
    assert [each.result() for each in futures] == [[Inserted(job.id)] for job in jobs]
    assert len(group.written) == 3
    stored = {row.id: (row.task, row.queue, row.priority, row.context, row.fair) for row in everything(store)}
    assert stored == {job.id: (job.task, job.queue, job.priority, job.context, job.fair) for job in jobs}


@pytest.mark.all_stores(quick=True)
def test_a_refused_job_fails_no_other_of_its_group(store):
    store.insert([stored := new()])
    jobs = [new(), replace(stored, args='{"other":1}'), new()]
    with in_one_group(store._insert_groups, store.insert, [([job],) for job in jobs]) as futures:
        pass
    assert [isinstance(each.exception(), StoreError) for each in futures] == [False, True, False]
    assert sorted(ids(everything(store))) == sorted(job.id for job in jobs)


@pytest.mark.all_stores(quick=True)
def test_a_job_with_a_key_a_sequence_or_headroom_joins_no_group(store):
    with in_one_group(store._insert_groups, store.insert, [([new()],)]) as [waiting]:
        in_own_thread(store.insert, [new(key="k")])
        in_own_thread(store.insert, [new(sequence="s")])
        if store.url.startswith("redis"):
            in_own_thread(using_headroom()(store.insert), [new()])
    assert waiting.result()


def test_a_step_inside_a_sqlite_write_joins_no_group(store):
    if not store.url.startswith("sqlite"):
        pytest.skip("only SQLite has one write lock")
    worker = join(store)
    waiting, nested = [(worker, job.id, job.claim, [], "a", "1") for job in (running(store, worker), running(store, worker))]
    with in_one_group(store._step_groups, store.append_step, [waiting]), pytest.raises(StoreError, match="already writing"):
        in_own_thread(store._database.transaction, lambda _: store.append_step(*nested))


@pytest.mark.parametrize(
    ("error", "ends"),
    [
        (StoreError(), [False, False]),
        (StoreUnavailable(), [StoreUnavailable, StoreUnavailable]),
        (SystemExit(), [SystemExit, StoreUnavailable]),
    ],
    ids=["refused", "unavailable", "interrupted"],
)
def test_entries_are_written_alone_only_if_their_group_was_certainly_refused(error, ends):
    groups, tries = WriteGroups(0), []

    def write(entries):
        tries.append(list(entries))
        raise error

    with in_one_group(groups, groups.write, [(job, None, 0, write) for job in "ab"]) as futures:
        pass
    assert [type(each.exception()) if each.exception() else each.result() for each in futures] == ends
    assert tries == [["a", "b"]]


def test_an_entry_that_must_not_be_written_twice_waits_however_long_its_group_takes(monkeypatch):
    monkeypatch.setattr("rota.stores.shared.write_groups._MAX_WAIT", 0)
    groups = WriteGroups(0)
    with in_one_group(groups, groups.write, [(job, None, 0, set) for job in "ab"]) as futures:
        pass
    assert [each.result(PATIENCE) for each in futures] == [True, True]


def test_an_entry_whose_call_has_raised_is_not_written(monkeypatch):
    groups, written = WriteGroups(0), []
    with in_one_group(groups, groups.write, [("a", None, 0, lambda entries: written.extend(entries) or entries)]) as [first]:
        monkeypatch.setattr(groups._latest, "wait", sys.exit)
        with pytest.raises(SystemExit):
            in_own_thread(groups.write, "b", None, 0, set)
    assert (first.result(), written) == (True, ["a"])


def test_other_threads_large_entries_and_gevent_join_no_group(monkeypatch):
    groups = WriteGroups(0)
    with in_one_group(groups, groups.write, [("a", None, 0, set)]), ThreadPoolExecutor(1) as pool:
        assert pool.submit(groups.write, "other", None, 0, set).result(PATIENCE)
        assert in_own_thread(groups.write, "large", None, 10**6, set)
        monkeypatch.setitem(sys.modules, "gevent.monkey", SimpleNamespace(is_anything_patched=lambda: True))
        assert in_own_thread(groups.write, "gevent", None, 0, set)
