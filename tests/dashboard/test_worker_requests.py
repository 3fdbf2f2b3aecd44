"""The buttons that quiet, resume and stop workers, and pause all queues."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from werkzeug.test import Client

from dashboard.shop import Shop, post, text
from rota.testing.contract.helpers import worker_row

pytestmark = pytest.mark.slow


def test_a_request_is_stored_shown_and_audited_and_an_older_worker_is_named(shop: Shop, client: Client) -> None:
    shop.app.store.join(new := replace(worker_row(), name="<new>", takes_requests=True))
    shop.app.store.join(replace(worker_row(), name="old"))
    page = text(post(client, "/workers/quiet", {"worker": new.id}))
    assert all(part in page for part in ("Asked worker <new> to be quiet.", "Quiet requested", "Takes no requests"))
    assert "cannot be asked to stop" in text(post(client, "/workers/stop", {"worker": "*"}))
    assert "No live worker has the name" in text(post(client, "/workers/resume", {"worker": "gone"}))
    assert [each.request for each in shop.app.workers() if each.id == new.id] == ["stop"]
    assert [(each.action, each.source) for each in shop.app.audit_log()[:2]] == [("stop", "dashboard"), ("quiet", "dashboard")]


def test_all_queues_are_paused_and_resumed(shop: Shop, client: Client) -> None:
    assert "Every queue was paused" in text(post(client, "/queues/pause", {"queue": "*"}))
    assert "Every queue was paused" in text(client.get("/"))
    assert all(each.paused for each in shop.app.queues())
    assert "Every queue was paused" not in text(post(client, "/queues/resume", {"queue": "*"}))
