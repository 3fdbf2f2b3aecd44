"""Option values as people type them, and repeated options."""

from __future__ import annotations

from datetime import timedelta

import pytest

from cli.conftest import Call, Shop
from rota.cli.commands.worker import worker
from rota.cli.params import comma_separated, duration, memory_size

pytestmark = pytest.mark.parametrize("url", ["sqlite"], indirect=True)


def test_statuses_in_any_case_and_in_lists(shop: Shop, call: Call) -> None:
    listing = call("jobs", "--status", "FAILED, canceled", "--json")
    assert listing == call("jobs", "--status", "failed", "--status", "cancelled", "--json")
    assert (shop.cancelled.id in listing, shop.waiting.id in listing) == (True, False)


def test_an_empty_status_does_not_select_every_job(shop: Shop, call: Call) -> None:
    call("jobs", "--status", "", status=2)


def test_a_repeated_option_with_one_value_is_refused(shop: Shop, call: Call) -> None:
    result = call.result("jobs", "retry", "--queue", "mail", "--queue=bills", "--status", "failed", "--dry-run")
    assert (result.exit_code, "--queue takes one value but is repeated" in result.output) == (2, True)
    assert "both before and after" in call.result("jobs", "--queue", "mail", "retry", "--queue", "bills", "--yes").output
    call("jobs", "--status", "failed", "--status", "queued", "--json", "--json")


def test_defaults_from_settings_need_not_be_text(url: str) -> None:
    assert {duration(30), duration(timedelta(seconds=30)), duration("30 seconds")} == {30}
    assert memory_size(512_000_000) == memory_size("512 MB")


@pytest.mark.parametrize(
    ("args", "settings"),
    [
        (["--queues", "mail", "--queues", "reports, mail"], {}),
        ([], {"queues": "mail,reports"}),
        ([], {"queues": ["mail", "reports"]}),
    ],
)
def test_a_worker_gets_every_queue(url: str, args: list[str], settings: dict[str, object]) -> None:
    context = worker.make_context("worker", list(args), default_map=settings)
    assert comma_separated(context.params["queues"]) == ["mail", "reports"]
