"""Redis changes a schedule by compare-and-swap, where the SQL stores lock it."""

import pytest
from msgspec.structs import replace

from rota.testing.contract.schedules import _save, _stored


@pytest.mark.parametrize("store_url", ["redis"], indirect=True)
def test_a_change_is_applied_again_to_a_schedule_that_changed_meanwhile(store):
    [saved] = _save(store, _stored())

    def increment(records, now):
        if records.stored == saved:
            _save(store, replace(saved, catch_up=5))
        return replace(records, stored=replace(records.stored, catch_up=(records.stored.catch_up or 0) + 1))

    assert store.change_schedule(saved.key, increment)
    assert [each.catch_up for each in store.stored_schedules([saved.key])] == [6]
