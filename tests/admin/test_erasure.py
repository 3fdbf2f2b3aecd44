"""Erasing a customer: a dump of the store has only what the retention page lists, until that is removed too."""

from __future__ import annotations

import logging

import pytest

from rota import Limit, Rota, Transition, current_job
from rota.admin import where
from support.apps import Clock
from support.dumps import places_with

pytestmark = pytest.mark.all_stores


def customer_of(customer: str) -> str:
    return customer


def erase(app: Rota) -> None:
    app.change_all(Transition.DELETE, where(fair="acme"))


@pytest.mark.parametrize("batch_size", [2, 500])
@pytest.mark.parametrize("keep_parts", [0, "1d"])
def test_one_call_deletes_the_jobs_and_the_copies_of_their_results(
    app: Rota, store_url: str, monkeypatch: pytest.MonkeyPatch, batch_size: int, keep_parts: int | str
) -> None:
    monkeypatch.setattr("rota.admin.bulk.BATCH_SIZE", batch_size)
    monkeypatch.setattr("rota.admin.jobs.BATCH_SIZE", batch_size)

    @app.task(name="part", fair=customer_of, keep_result=True, keep_succeeded=keep_parts, retry=None)
    def part(customer: str, kind: str) -> str:
        if kind == "broken":
            raise ValueError(f"cannot read the file of {customer}")
        if kind == "pauses":
            app.pause("default")
        return f"summary for {customer}"

    @app.task(name="ingest", fair=customer_of, retry=None)
    def ingest(customer: str, kinds: list[str]) -> None:
        logging.getLogger("ingest").warning("importing for %s", customer)
        current_job().step("load", customer_of, customer)
        current_job().gather("parts", part, [(customer, kind) for kind in kinds])

    for customer in ("acme", "bakery"):
        ingest.enqueue(customer, ["good", "good"])
        ingest.enqueue(customer, ["good", "broken"])
    app.drain()
    ingest.enqueue("acme", ["good", "pauses", "waits"])
    app.drain()
    others = places_with(store_url, "summary for bakery")
    assert others
    erase(app)
    assert places_with(store_url, "acme") == set()
    assert places_with(store_url, "summary for bakery") == others


def test_a_result_stays_until_its_last_follower_is_deleted(app: Rota, store_url: str) -> None:
    summarize = app.task(name="summarize", fair=customer_of, keep_result=True)(customer_of)
    follower = app.named("report").using(after=[summarize.enqueue("acme")], queue="later").enqueue()
    app.drain(["default"])
    erase(app)
    assert places_with(store_url, "acme")
    follower.delete()
    assert places_with(store_url, "acme") == set()


def test_the_keys_of_limits_stay_for_an_hour(clocked: Rota, clock: Clock, store_url: str) -> None:
    limits = {"concurrency": Limit(1, key=customer_of), "rate": [Limit("1/s", key=customer_of), Limit("1/m", name="shared")]}
    call = clocked.task(name="call", fair=customer_of, **limits)(customer_of)
    call.enqueue_many([("acme",)] * 3)
    clocked.drain()
    clock.forward(60)
    clocked.drain()
    erase(clocked)
    clock.forward(60)
    clocked.drain()
    clocked.purge()
    assert places_with(store_url, "acme")
    clock.forward(3_601)
    clocked.purge()
    assert places_with(store_url, "acme") == set()


def test_an_override_and_a_lasting_key_stay_until_they_are_removed(clocked: Rota, clock: Clock, store_url: str) -> None:
    call = clocked.task(name="call", fair=customer_of, concurrency=Limit(1, name="cap", key=customer_of))(customer_of)
    call.using(key="welcome acme", key_until="forever").enqueue("acme")
    clocked.set_limit("cap", 5, key="acme")
    erase(clocked)
    clock.forward(365 * 86_400)
    clocked.purge()
    assert places_with(store_url, "welcome acme")
    clocked.release_key(call, "welcome acme")
    assert places_with(store_url, "acme")
    clocked.set_limit("cap", None, key="acme")
    clocked.drain()  # a change of an override makes the next claim recheck the key
    clocked.purge()
    assert places_with(store_url, "acme") == set()
