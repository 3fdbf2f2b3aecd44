"""Tests of opening, closing, cloning and forking a store."""

from __future__ import annotations

import os
import warnings
from typing import get_args

import pytest

from rota._utils.clock import SECOND, machine_now
from rota.stores.base import Store
from rota.stores.base.capabilities import Capability
from rota.testing.contract.helpers import claim, join, queued, state


class Lifetime:
    def test_a_store_declares_known_capabilities(self, store: Store) -> None:
        assert Store in type(store).__mro__
        assert store.capabilities <= set(get_args(Capability))

    def test_opening_an_open_store_keeps_its_jobs(self, store: Store) -> None:
        store.open()
        id = queued(store)
        store.open()
        assert state(store, id) == "queued"

    def test_an_open_store_needs_no_migration(self, store: Store) -> None:
        assert store.pending() == []
        assert store.migrate() == []

    def test_an_open_store_exists(self, store: Store) -> None:
        assert store.exists()

    def test_a_closed_store_opens_again_when_it_is_used(self, store: Store) -> None:
        store.close()
        store.close()
        assert state(store, queued(store)) == "queued"

    def test_a_clone_sees_the_same_jobs(self, store: Store) -> None:
        clone = store.clone()
        try:
            id = queued(store)
            worker = join(clone)
            assert [claimed.id for claimed in claim(clone, worker)] == [id]
            assert state(store, id) == "running"
        finally:
            clone.close()

    def test_closing_a_clone_leaves_the_store_open(self, store: Store) -> None:
        id = queued(store)
        clone = store.clone()
        assert state(clone, id) == "queued"
        clone.close()
        assert state(store, id) == "queued"

    def test_a_store_and_its_clone_have_the_same_url(self, store: Store) -> None:
        assert "://" in store.url
        clone = store.clone()
        assert clone.url == store.url
        clone.close()

    def test_health_reports_the_clock_and_the_size(self, store: Store) -> None:
        health = store.health()
        assert abs(health.now - machine_now()) < 60 * SECOND
        assert health.facts["store"]
        assert all(isinstance(warning, str) and warning for warning in health.warnings)

    def test_an_insert_without_now_uses_the_stores_clock(self, store: Store) -> None:
        before = store.health().now
        id = queued(store, now=None)  # type: ignore[arg-type]
        (row,) = store.get([id])
        assert before <= row.created_at <= store.health().now
        assert before <= row.due <= store.health().now

    @pytest.mark.skipif(not hasattr(os, "fork"), reason="this system has no fork")
    def test_a_forked_child_opens_anew_and_leaves_its_parents_connections_alone(self, store: Store) -> None:
        id = queued(store)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # Python 3.12+ warns if the parent has threads
            child = os.fork()
        if child == 0:
            code = 1
            try:
                queued(store)
                store.close()
                code = 0
            finally:
                os._exit(code)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
        assert state(store, id) == "queued"
        assert state(store, queued(store)) == "queued"
