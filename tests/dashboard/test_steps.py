"""The signal form, a job's warnings, and a retry from a step."""

from __future__ import annotations

import pytest

from dashboard.shop import client_of, elements, follow, form_of, post, text
from rota import Rota
from support.imports import Imports
from support.orders import Orders


@pytest.fixture
def orders(memory: Rota) -> Orders:
    return Orders(memory)


def test_a_signal_that_does_not_fit_is_refused_unless_forced(orders: Orders) -> None:
    job = orders.order.enqueue()
    client = client_of(orders.app)
    orders.app.drain()
    assert 'Expects Approval as {"ok": bool, "note"?: str}' in text(client.get(f"/jobs/signal?id={job.id}&json=1"))
    form = {"id": job.id, "name": "approval", "value": '"<b>"'}
    refused = post(client, "/jobs/signal", form)
    assert (refused.status_code, job.steps()[-1].pending) == (400, True)
    assert "expected `object`, got `str`" in text(refused)
    assert form_of(refused)["value"] == '"<b>"'
    assert ("force", "1") in [(each.get("name"), each.get("value")) for _, each in elements(refused)]
    assert "Sent the signal" in text(post(client, "/jobs/signal", form | {"force": "1"}))


def test_an_unknown_signal_is_sent_with_a_warning(orders: Orders) -> None:
    job = orders.order.enqueue()
    client = client_of(orders.app)
    orders.app.drain()
    assert "Name: approval" in text(follow(client, client.get(f"/jobs/{job.id}"), "Send a signal"))
    assert "did you mean 'approval'?" in text(post(client, "/jobs/signal", {"id": job.id, "name": "aproval"}))


def test_an_old_warning_is_shown_first_and_as_text(orders: Orders) -> None:
    job = orders.stray.enqueue("it skipped '<marquee>'")
    orders.app.drain()
    page = client_of(orders.app, "viewer").get(f"/jobs/{job.id}")
    assert "it skipped '<marquee>' How it ended It succeeded" in text(page)
    assert "marquee" not in {tag for tag, _ in elements(page)}


def test_a_signal_is_kept_for_the_retry_of_a_cancelled_job(orders: Orders) -> None:
    job = orders.order.enqueue()
    client = client_of(orders.app)
    orders.app.drain()
    job.cancel()
    assert "Keep it for the job's retry" in text(client.get(f"/jobs/{job.id}"))
    form = {"id": job.id, "name": "approval", "value": '{"ok": true}', "keep": "1"}
    assert "Retry the job to deliver it" in text(post(client, "/jobs/signal", form))
    job.retry()
    orders.app.drain()
    assert job.result() is True


def test_a_stale_confirmation_retries_nothing(orders: Orders) -> None:
    job = orders.order.enqueue()
    client = client_of(orders.app)
    orders.app.drain()
    page = follow(client, client.get(f"/jobs/{job.id}"), "Retry from here")
    form = {each["name"]: each["value"] for _, each in elements(page) if each.get("type") == "hidden"}
    job.signal("approval", {"ok": True})
    orders.app.drain()
    page = post(client, "/jobs/from-step", form)
    assert (page.status_code, job.refresh().status) == (409, "succeeded")
    assert "approval The signal must be sent again <b>ship Runs again" in text(page)
    assert "has no saved step 'pack'" in text(post(client, "/jobs/from-step", form | {"step": "pack"}))


def test_edited_arguments_are_retried_from_a_step(orders: Orders) -> None:
    job = orders.failed()
    client = client_of(orders.app)
    assert "and all later steps again: charge labels approval <b>ship" in text(client.get(f"/jobs/arguments?id={job.id}"))
    form = {"id": job.id, "arg-address": "Oslo", "steps": "from", "from_step": "<b>ship"}
    post(client, "/jobs/arguments", form)
    orders.app.drain()
    assert orders.ran == ["ship"]


@pytest.mark.parametrize("path", ["from-step", "arguments"])
def test_a_retry_from_a_step_offers_to_keep_signals(orders: Orders, path: str) -> None:
    job = orders.failed()
    client = client_of(orders.app)
    page = client.get(f"/jobs/{path}?id={job.id}&step=labels")
    assert "keep the signals" in text(page).lower()
    form = {each["name"]: each["value"] for _, each in elements(page) if each.get("type") in ("hidden", "checkbox")}
    post(client, f"/jobs/{path}", form | {"steps": "from", "from_step": "labels"})
    orders.app.drain()
    assert orders.ran == ["label", "label", "ship"]


def test_a_viewer_gets_no_buttons(orders: Orders) -> None:
    job = orders.order.enqueue()
    viewer = client_of(orders.app, "viewer")
    orders.app.drain()
    page = text(viewer.get(f"/jobs/{job.id}"))
    assert ("Signal of type Approval" in page, "Retry from here" in page, "Send" in page) == (True, False, False)
    for path in ("from-step", "signal"):
        assert viewer.get(f"/jobs/{path}?id={job.id}&step=charge").status_code == 403


def test_the_page_of_a_job_that_raised_a_saved_error_offers_the_retry_from_that_step(memory: Rota) -> None:
    job = Imports(memory).failed()
    client = client_of(memory)
    confirmation = follow(client, client.get(f"/jobs/{job.id}"), "Retry from “embed”")
    assert "its 3 jobs again" in text(confirmation)
