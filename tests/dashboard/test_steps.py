"""The signal form, a job's warnings, and a retry from a step."""

from __future__ import annotations

import pytest

from dashboard.shop import client_of, elements, follow, post, text
from rota import Rota
from support.orders import Orders


@pytest.fixture
def orders(memory: Rota) -> Orders:
    return Orders(memory)


def test_a_signal_that_does_not_fit_is_refused_unless_forced(orders: Orders) -> None:
    job, client = orders.order.enqueue(), client_of(orders.app)
    orders.app.drain()
    assert 'Expects Approval as {"ok": bool, "note"?: str}' in text(client.get(f"/jobs/{job.id}"))
    form = {"id": job.id, "name": "approval", "value": '"<b>"'}
    refused = post(client, "/jobs/signal", form)
    assert (refused.status_code, job.steps()[-1].pending) == (400, True)
    assert "expected `object`, got `str`" in text(refused)
    assert {"value": '"<b>"', "force": "1"}.items() <= {
        each.get("name"): each.get("value") for _, each in elements(refused)
    }.items()
    assert "Sent the signal" in text(post(client, "/jobs/signal", form | {"force": "1"}))


def test_an_unknown_signal_is_sent_with_a_warning(orders: Orders) -> None:
    job, client = orders.order.enqueue(), client_of(orders.app)
    orders.app.drain()
    assert "Value as JSON" in text(follow(client, client.get(f"/jobs/{job.id}"), "Send a signal"))
    assert "did you mean 'approval'?" in text(post(client, "/jobs/signal", {"id": job.id, "name": "aproval"}))


def test_an_old_warning_is_shown_first_and_as_text(orders: Orders) -> None:
    job = orders.stray.enqueue("it skipped '<marquee>'")
    orders.app.drain()
    page = client_of(orders.app, "viewer").get(f"/jobs/{job.id}")
    assert "it skipped '<marquee>' How it ended It succeeded" in text(page)
    assert "marquee" not in {tag for tag, _ in elements(page)}
