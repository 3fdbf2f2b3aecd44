"""A Django task's positional arguments keep their meaning when a deploy changes its parameters."""

from __future__ import annotations

from inspect import signature

import pytest

from rota.django.parameters import Parameters
from rota.errors import ArgumentsError
from rota.model import NewJob


def call_after_deploy(before, after, *args):
    job = Parameters("refund", signature(before)).recorded(NewJob("id", "refund", "default", "{}"), args)
    call = Parameters("refund", signature(after)).aligned(job.context, args, {})
    return after(*call.args, **call.kwargs), call.warning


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
    assert call_after_deploy(lambda order, cents: None, after, 42, 1999)[0] == (42, 1999)


def test_a_rename_together_with_a_reorder_is_refused() -> None:
    with pytest.raises(ArgumentsError, match=r"enqueued with \(order, cents\) and now takes \(cents, order_id\)"):
        call_after_deploy(lambda order, cents: None, lambda cents, order_id: None, 42, 1999)


def test_only_an_argument_whose_name_is_gone_gets_a_warning() -> None:
    assert call_after_deploy(lambda order, cents: None, lambda cents, order: None, 42, 1999)[1] is None
    assert "refund gets the argument for coupon" in call_after_deploy(lambda coupon: None, lambda refund: None, "SUMMER")[1]


def test_variadic_arguments_pass_a_new_default() -> None:
    after = call_after_deploy(lambda order, *items: None, lambda order, shop="main", *items: (shop, items), 42, "a", "b")
    assert after == (("main", ("a", "b")), None)
