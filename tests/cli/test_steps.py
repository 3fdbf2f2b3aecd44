"""The commands that check a signal, show a job's warnings and retry a job from a step."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from cli.conftest import Call
from rota import Rota
from rota.codec.signal_types import describe_type
from support.orders import Orders

APPROVAL = 'Approval as {"ok": bool, "note"?: str}'


@pytest.fixture
def url(tmp_path: Path) -> str:
    return f"sqlite:///{tmp_path}/jobs.db"


@pytest.fixture
def orders(url: str) -> Iterator[Orders]:
    with Rota(url) as app:
        yield Orders(app)


def test_a_signal_that_does_not_fit_is_refused_unless_forced(orders: Orders, call: Call) -> None:
    job = orders.order.enqueue()
    orders.app.drain()
    assert f"approval: signal awaited, expects {APPROVAL}" in call("jobs", "show", job.id)
    explained = call.json("jobs", "explain", job.id)
    assert (explained["expects"], APPROVAL in explained["sentences"][0]) == ({"approval": APPROVAL}, True)
    refused = call.result("jobs", "signal", job.id, "approval", '{"ok": "yes"}')
    assert refused.exit_code == 1
    assert f"value.ok: expected `bool`, got `str`. The job expects {APPROVAL}" in refused.stderr
    assert job.steps()[-1].pending
    forced = call.json("jobs", "signal", job.id, "approval", "1", "--force")
    assert (forced["sent"], forced["mismatch"], job.steps()[-1].value) == (True, "value: expected `object`, got `int`", 1)


@pytest.mark.parametrize("last", [describe_type(str), "null"])
def test_the_last_type_of_a_signal_counts(orders: Orders, call: Call, last: str) -> None:
    job = orders.redeployed.enqueue(last)
    orders.app.drain()
    assert call.json("jobs", "signal", job.id, "reply", '"yes"')["sent"]


def test_an_unknown_signal_is_sent_with_a_warning(orders: Orders, call: Call) -> None:
    job = orders.order.enqueue()
    orders.app.drain()
    sent = call.result("jobs", "signal", job.id, "Aproval")
    assert (sent.exit_code, "did you mean 'approval'?" in sent.stderr) == (0, True)
    assert call.json("jobs", "signal", job.id, "other")["warning"].endswith("it waits for 'approval'")
    assert call.json("jobs", "signal", job.id, "approval", '{"ok": true}')["warning"] is None


def test_an_old_warning_is_shown_first(orders: Orders, call: Call) -> None:
    job = orders.stray.enqueue("it skipped 'reserve'")
    orders.app.drain()
    assert call("jobs", "show", job.id).splitlines()[1].split(maxsplit=1) == ["warning", "it skipped 'reserve'"]
    assert call.json("jobs", "show", job.id)["warnings"] == ["it skipped 'reserve'"]
