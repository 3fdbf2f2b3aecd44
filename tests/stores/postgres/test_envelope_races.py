"""Posts to a key race the ends of its jobs. A fault shows in about one run of twenty."""

import pytest

from rota.testing.contract import envelopes
from support.stores import only_full

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("store_url", ["postgres"], indirect=True)]


@pytest.mark.parametrize("run", [*range(20), *map(only_full, range(20, 200))])
def test_no_message_is_lost_or_overtaken(store, run):
    envelopes.Envelopes().test_senders_and_ending_jobs_lose_double_and_reorder_nothing(store)
