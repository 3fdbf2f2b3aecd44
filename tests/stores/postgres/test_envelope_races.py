"""Posts to a key race the ends of its jobs. A fault shows in about one run of twenty."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from rota.model import Succeeded
from rota.stores.sql.messages import envelopes as sql_envelopes
from rota.testing.contract.helpers import NOW, claim, finish, join
from rota.testing.contract.messages import envelopes
from rota.testing.contract.messages.inbox import take, unread
from support.patience import PATIENCE
from support.stores import only_full

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("store_url", ["postgres"], indirect=True)]


@pytest.mark.parametrize("run", [*range(2), *map(only_full, range(2, 10))])
def test_no_message_is_lost_or_overtaken(store, run):
    envelopes.Envelopes().test_concurrent_senders_and_finishing_jobs_never_lose_repeat_or_reorder_a_message(store)


def test_a_message_to_a_job_that_is_deleted_meanwhile_follows_its_unread_ones(store, monkeypatch):
    job = envelopes.started(store, worker := join(store))
    append = sql_envelopes.append_queries
    envelopes.send(store, 2)

    def append_after_the_end(*args, **options):
        monkeypatch.undo()
        finish(store, worker, job, Succeeded(), keep=False)
        return append(*args, **options)

    monkeypatch.setattr(sql_envelopes, "append_queries", append_after_the_end)
    envelopes.send(store, 3)
    store.promote(100, NOW)
    [successor] = claim(store, worker)
    assert unread(store, successor.id) == ["2", "3"]


@pytest.mark.parametrize("keep", [True, False])
def test_a_message_that_is_committed_during_a_handover_moves_with_the_earlier_ones(store, monkeypatch, keep):
    job = envelopes.started(store, worker := join(store), 2, 3)
    append, settle = sql_envelopes.append_queries, sql_envelopes._settle
    has_holder, may_append = Event(), Event()

    def append_late(*args, **options):
        has_holder.set()
        assert may_append.wait(PATIENCE)
        return append(*args, **options)

    def settle_after_the_commit(*args, **options):
        may_append.set()
        sent.result(PATIENCE)
        return settle(*args, **options)

    monkeypatch.setattr(sql_envelopes, "append_queries", append_late)
    with ThreadPoolExecutor(1) as sender:
        sent = sender.submit(envelopes.send, store, 4)
        assert has_holder.wait(PATIENCE)
        finish(store, worker, job, Succeeded(), keep=keep)
        monkeypatch.setattr(sql_envelopes, "_settle", settle_after_the_commit)
        sql_envelopes.hand_over(store._database, NOW)
    [second] = claim(store, worker)
    assert take(store, worker, second, 1) == "2"
    move = sql_envelopes._move_queries

    def move_after_the_end(*args, **options):
        monkeypatch.undo()
        finish(store, worker, second, Succeeded(), keep=keep)
        return move(*args, **options)

    monkeypatch.setattr(sql_envelopes, "_move_queries", move_after_the_end)
    envelopes.send(store, 5)
    store.promote(100, NOW)
    [third] = claim(store, worker)
    assert unread(store, third.id) == ["3", "4", "5"]
    assert sql_envelopes._move_queries is move, "the second job did not end during a move"
