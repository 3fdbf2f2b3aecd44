"""Posts to a key race the ends of its jobs. A fault shows in about one run of twenty."""

import pytest

from rota.model import Succeeded
from rota.stores.sql import envelopes as sql_envelopes
from rota.testing.contract import envelopes
from rota.testing.contract.helpers import NOW, claim, finish, join
from rota.testing.contract.messages import unread
from support.stores import only_full

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("store_url", ["postgres"], indirect=True)]


@pytest.mark.parametrize("run", [*range(20), *map(only_full, range(20, 200))])
def test_no_message_is_lost_or_overtaken(store, run):
    envelopes.Envelopes().test_senders_and_ending_jobs_lose_double_and_reorder_nothing(store)


def test_a_message_to_a_job_that_is_deleted_meanwhile_follows_its_unread_ones(store, monkeypatch):
    job, append = envelopes.started(store, worker := join(store)), sql_envelopes.append_steps
    envelopes.send(store, 2)

    def append_after_the_end(*args, **options):
        monkeypatch.undo()
        finish(store, worker, job, Succeeded(), keep=False)
        return append(*args, **options)

    monkeypatch.setattr(sql_envelopes, "append_steps", append_after_the_end)
    envelopes.send(store, 3)
    store.promote(100, NOW)
    [successor] = claim(store, worker)
    assert unread(store, successor.id) == ["2", "3"]
