"""A Django task's positional arguments keep their meaning when a deploy changes its parameters."""

from __future__ import annotations

from inspect import signature

import pytest

from rota.django.parameters import Parameters
from rota.errors import ArgumentsError
from rota.model import NewJob


def call_after_deploy(before, after, *args, edited=False):
    job = Parameters("refund", signature(before)).recorded(NewJob("id", "refund", "default", "{}"), args)
    positional, named = Parameters("refund", signature(after)).aligned("{ }" if edited else job.args, job.context, args, {})
    return after(*positional, **named)


@pytest.mark.parametrize(
    "after",
    [
        lambda cents, order: (order, cents),
        lambda order_id, cents: (order_id, cents),
        lambda order, reason="", cents=0: (order, cents),
        lambda *, cents, order: (order, cents),
        lambda *args: args,
    ],
    ids=["reordered", "renamed", "inserted", "keyword only", "variadic"],
)
def test_arguments_keep_their_meaning(after) -> None:
    assert call_after_deploy(lambda order, cents: None, after, 42, 1999) == (42, 1999)


def test_a_rename_together_with_a_reorder_is_refused() -> None:
    with pytest.raises(ArgumentsError, match=r"enqueued with \(order, cents\) and now takes \(cents, order_id\)"):
        call_after_deploy(lambda order, cents: None, lambda cents, order_id: None, 42, 1999)


def test_an_edited_payload_is_for_todays_parameters() -> None:
    assert call_after_deploy(lambda order, cents: None, lambda cents, order: (order, cents), 1999, 42, edited=True) == (
        42,
        1999,
    )
