"""How a failed assertion describes the jobs that were enqueued."""

from __future__ import annotations

import pytest

from rota.testing import assert_enqueued, assert_not_enqueued, assert_nothing_enqueued
from testing.conftest import Shop


def message_lines(error: pytest.ExceptionInfo[AssertionError]) -> list[str]:
    return str(error.value).splitlines()


def test_a_failure_shows_how_the_jobs_differ(shop: Shop) -> None:
    shop.send_receipt.enqueue(41)
    shop.send_receipt.using(queue="slow").enqueue(42, "de")
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.send_receipt.using(queue="mail"), 42, "en")
    assert message_lines(error) == [
        "no such job was enqueued: shop.send_receipt(order_id=42, lang='en') with queue='mail'",
        "this task has 2 jobs:",
        "  shop.send_receipt(order_id=41, lang='en') on queue 'mail', queued",
        "      order_id: 41, expected 42",
        "  shop.send_receipt(order_id=42, lang='de') on queue 'slow', queued",
        "      lang: 'de', expected 'en'",
        "      queue: 'slow', expected 'mail'",
    ]


def test_a_failure_shows_the_lines_of_long_arguments_that_differ(shop: Shop) -> None:
    shop.index.enqueue({"words": list(range(40)), "pages": [1]})
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.index, {"words": list(range(40)), "pages": [2]})
    lines = message_lines(error)
    assert "      document, expected (-) and actual (+):" in lines
    assert "        - {'pages': [2]," in lines
    assert "        + {'pages': [1]," in lines


def test_a_failure_shows_where_long_texts_differ(shop: Shop) -> None:
    @shop.app.task(name="write")
    def write(text: str, note: str = "") -> None: ...

    write.enqueue(f"{'x' * 500}y{'z' * 500}", "n" * 500)
    with pytest.raises(AssertionError) as error:
        assert_enqueued(write, f"{'x' * 500}w{'z' * 500}", "")
    [expected] = [line for line in message_lines(error) if line.startswith("        - ")]
    [found] = [line for line in message_lines(error) if line.startswith("        + ")]
    assert ("w" in expected, found) == (True, expected.replace("-", "+").replace("w", "y"))
    assert f"      note: '{'n' * 58}…, expected ''" in message_lines(error)


def test_only_the_closest_of_many_jobs_show_a_diff_of_long_arguments(shop: Shop) -> None:
    words = list(range(400))
    shop.index.enqueue_many([({"words": words, "year": [number]},) for number in range(1_000)])
    nearest = shop.index.using(queue="default").enqueue({"words": words, "year": [1_000]})
    nearest.edit(queue="other")
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.index.using(queue="other"), {"words": words, "year": [-1]})
    lines = message_lines(error)
    assert lines[1] == "this task has 1001 jobs:"
    assert lines[2].endswith("on queue 'other', queued")
    assert [line for line in lines if "'year'" in line] == [
        line for page in (1_000, 0, 1) for line in ("        -  'year': [-1]}", f"        +  'year': [{page}]}}")
    ]
    assert sum("document: differs from {" in line for line in lines) == 7


def test_a_failure_lists_other_tasks_jobs_if_the_task_has_none(shop: Shop) -> None:
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.send_receipt, 42)
    assert message_lines(error)[1:] == ["nothing was enqueued at all"]
    shop.close_order.enqueue(42)
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.send_receipt)
    assert message_lines(error) == [
        "no such job was enqueued: shop.send_receipt(…)",
        "this task has no jobs, but other tasks do:",
        "  shop.close_order(order_id=42) on queue 'default', queued",
    ]


def test_a_negative_assertion_lists_the_unexpected_jobs(shop: Shop) -> None:
    shop.send_receipt.enqueue_many([(number,) for number in range(12)])
    with pytest.raises(AssertionError) as error:
        assert_not_enqueued(shop.send_receipt, 3)
    assert message_lines(error)[1:] == ["found 1 job:", "  shop.send_receipt(order_id=3, lang='en') on queue 'mail', queued"]
    with pytest.raises(AssertionError) as error:
        assert_nothing_enqueued(shop.app)
    lines = message_lines(error)
    assert (lines[0], len(lines), lines[-1]) == ("expected no jobs, found 12 jobs:", 12, "  … and 2 more")


def test_one_unexpected_job_is_reported_in_the_singular(shop: Shop) -> None:
    shop.send_receipt.enqueue(1)
    with pytest.raises(AssertionError) as error:
        assert_nothing_enqueued(shop.app)
    assert message_lines(error)[0] == "expected no jobs, found 1 job:"
