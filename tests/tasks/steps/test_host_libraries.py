"""Frozen clocks, and registered types whose encoding differs each time."""

from __future__ import annotations

import os
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta

import freezegun
import pytest
import time_machine

from rota import ArgumentsError, WaitTimeout, current_job, register_type
from rota.codec import registry
from rota.testing import assert_enqueued
from support.workers import working


@dataclass
class Invoice:
    day: date
    paid_at: datetime | None


@pytest.fixture(params=["freezegun", "time-machine"])
def freeze(request):
    """A function that freezes the clock, and returns one that moves it."""
    when = datetime(2020, 1, 1, tzinfo=UTC)
    frozen = freezegun.freeze_time(when, ignore=["_pytest"])  # or pytest would report fifty years for the test
    freezer = frozen if request.param == "freezegun" else time_machine.travel(when, tick=False)

    def start():
        clock = freezer.start()
        request.addfinalizer(freezer.stop)
        return clock.tick if request.param == "freezegun" else clock.shift

    return start


@pytest.mark.parametrize("used_before", [False, True])
@pytest.mark.slow(unless="machine-False")
def test_dates_are_stored_while_the_clock_is_frozen(memory, freeze, used_before):
    @memory.task(keep_result=True)
    def bill(invoice: Invoice, days: dict[date, int], either: date | datetime | int, at: datetime) -> Invoice:
        assert isinstance(either, datetime)
        assert current_job().step("now", lambda: datetime.now(UTC)).year == 2020
        return invoice

    if used_before:
        bill.signature.check()
    freeze()
    now = datetime.now(UTC)
    arguments = (Invoice(now.date(), now), {now.date(): 1}, now, now)
    job = bill.enqueue(*arguments)
    assert_enqueued(bill, *arguments)
    memory.drain()
    assert job.result() == arguments[0]


def test_a_frozen_clock_moves_due_times_but_not_timeouts(memory, freeze):
    move = freeze()
    job = memory.task(lambda: None, name="later").using(delay=60).enqueue()
    with pytest.raises(WaitTimeout):
        job.wait(0.05)
    move(timedelta(seconds=60))
    with working(memory):
        assert job.wait(30).status == "succeeded"


class Secret:
    def __init__(self, text):
        self.text = text


class Comparable(Secret):
    def __eq__(self, other):
        return self.text == other.text

    __hash__ = None


@pytest.fixture
def salted():
    for cls in (Secret, Comparable):
        register_type(cls, encode=lambda secret: [os.urandom(8).hex(), secret.text], decode=lambda both, c=cls: c(both[1]))
    yield
    del registry.REGISTERED[Secret], registry.REGISTERED[Comparable]


def test_a_type_whose_encoding_differs_each_time_can_be_an_argument(memory, salted):
    @memory.task(keep_result=True)
    def reveal(one: Secret, other: Comparable) -> str:
        return one.text + other.text

    job = reveal.enqueue(Secret("a"), Comparable("b"))
    memory.drain()
    assert job.result() == "ab"
    with pytest.raises(ArgumentsError, match="must restore an equal value"):
        reveal.enqueue(Secret("a"), Comparable(("a", "tuple")))


@pytest.mark.parametrize("reordered", [False, True])
def test_a_gather_compares_decoded_values_if_their_encoding_differs_each_time(memory, salted, reordered):
    texts = ["a", "b"]

    @memory.task(keep_result=True)
    def reveal(secret: Comparable) -> str:
        return secret.text

    @memory.task(keep_result=True)
    def reveal_all() -> list[str]:
        calls = [(Comparable(text),) for text in texts]
        if reordered:
            texts.reverse()
        return current_job().gather("all", reveal, calls)

    job = reveal_all.enqueue()
    memory.drain()
    assert job.result() == (["b", "a"] if reordered else ["a", "b"])
