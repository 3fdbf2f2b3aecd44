"""`enqueued` and the assertions find jobs by task, arguments and options."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import pytest

from rota import Rota
from rota.errors import ArgumentsError, ConfigError, NotSupported
from rota.testing import Clock, assert_enqueued, assert_not_enqueued, assert_nothing_enqueued, drain_through, enqueued
from rota.testing.assertions.matching import Target
from testing.conftest import Shop


@dataclass(eq=False)
class Item:
    sku: str
    number: int = 1


def test_a_job_is_found_by_its_arguments_however_they_were_given(shop_anywhere: Shop) -> None:
    job = shop_anywhere.send_receipt.enqueue(order_id=42)
    assert assert_enqueued(shop_anywhere.send_receipt, 42) == job
    assert assert_enqueued(shop_anywhere.send_receipt, 42, "en") == job
    assert assert_enqueued(shop_anywhere.send_receipt, lang="en", order_id=42) == job
    assert assert_enqueued(shop_anywhere.send_receipt) == job
    assert assert_enqueued(shop_anywhere.app.named("shop.send_receipt"), 42) == job
    assert_not_enqueued(shop_anywhere.send_receipt, 43)
    assert_not_enqueued(shop_anywhere.send_receipt, 42, "de")
    assert_not_enqueued(shop_anywhere.close_order)


def test_an_argument_that_is_left_out_is_not_compared(shop: Shop) -> None:
    task = shop.send_receipt
    named = shop.app.named("shop.send_receipt")
    job = task.enqueue(7, lang="de")
    for target, args, kwargs in [(task, (7,), {}), (task, (), {"order_id": 7}), (named, (7,), {})]:
        assert assert_enqueued(target, *args, **kwargs) == job
        with pytest.raises(AssertionError, match=re.escape("expected no such job: shop.send_receipt(order_id=7)")):
            assert_not_enqueued(target, *args, **kwargs)
    assert_not_enqueued(task, 7, "en")


def test_of_several_matches_the_one_with_the_defaults_is_returned(shop: Shop) -> None:
    job = shop.send_receipt.enqueue(7, "en")
    shop.send_receipt.enqueue(7, "de")
    assert assert_enqueued(shop.send_receipt, 7) == job


def test_variadic_arguments_that_are_left_out_are_not_compared(shop: Shop) -> None:
    @shop.app.task
    def tag(id: int, *labels: str, **extra: int) -> None: ...

    job = tag.enqueue(1, "a", size=2, rank=3)
    assert assert_enqueued(tag, 1) == assert_enqueued(tag, 1, rank=3) == job
    assert_not_enqueued(tag, 1, "b")
    assert_not_enqueued(tag, 1, rank=4)


def test_positional_and_keyword_arguments_of_an_undeclared_task_cannot_be_compared(shop: Shop) -> None:
    by_name, by_position = shop.app.named("by_name"), shop.app.named("by_position")
    by_name.enqueue(user=7)
    by_position.enqueue(7, lang="de")
    with pytest.raises(AssertionError, match="1 job may match"):
        assert_not_enqueued(by_name, 7)
    with pytest.raises(AssertionError, match="1 job may match"):
        assert_not_enqueued(by_position, user=7)
    with pytest.raises(NotSupported, match="cannot tell which is 'user'"):
        enqueued(shop.app, task=by_position, args={"user": 7})
    assert_enqueued(by_position, 7)
    assert_not_enqueued(by_position, 8)
    assert_not_enqueued(by_position, user=7, lang="en")


def test_the_delay_of_an_item_does_not_include_the_wait_of_its_batch(shop: Shop) -> None:
    @shop.app.batch(size=2, wait=10)
    def index(ids: list[int]) -> None: ...

    job = index.using(delay=60).enqueue(1)
    assert assert_enqueued(index.using(delay=60), 1) == job
    assert_not_enqueued(index.using(delay=70), 1)
    index.enqueue_many([(2,), (3,)])
    shop.app.drain()
    with pytest.raises(AssertionError, match="1 job may match"):
        assert_not_enqueued(index.using(delay=0), 2)


def test_a_job_that_has_run_was_enqueued(shop_anywhere: Shop) -> None:
    shop_anywhere.close_order.enqueue(7)
    shop_anywhere.app.drain()
    assert_enqueued(shop_anywhere.close_order, 7)
    assert_enqueued(shop_anywhere.send_receipt, 7)
    assert [job.task for job in enqueued(shop_anywhere.app, status="queued")] == []
    assert [job.task for job in enqueued(shop_anywhere.app)] == ["shop.close_order", "shop.send_receipt"]


def test_only_the_given_options_are_compared(shop: Shop) -> None:
    moment = datetime(2040, 1, 1, tzinfo=UTC)
    shop.send_receipt.using(queue="slow", priority=3, key="k", max_attempts=2, delay=60).enqueue(1)
    shop.send_receipt.using(run_at=moment).enqueue(2)
    assert_enqueued(shop.send_receipt, 1)
    assert_enqueued(shop.send_receipt.using(queue="slow", priority=3, key="k", max_attempts=2, delay=60), 1)
    assert_enqueued(shop.send_receipt.using(run_at=moment), 2)
    assert_enqueued(shop.app.named("shop.send_receipt").using(queue="slow"), 1)
    # A declared option is compared too if it is given explicitly.
    assert_not_enqueued(shop.send_receipt.using(queue="mail"), 1)
    assert_not_enqueued(shop.send_receipt.using(delay=61), 1)
    assert_not_enqueued(shop.send_receipt.using(delay=0), 1)
    assert_not_enqueued(shop.send_receipt.using(priority=0), 1)


def test_the_last_given_of_delay_and_run_at_is_compared(shop: Shop) -> None:
    moment = datetime(2040, 1, 1, tzinfo=UTC)
    named = shop.app.named("shop.send_receipt")
    job = shop.send_receipt.using(delay=60).using(run_at=moment).enqueue(1)
    for task in (shop.send_receipt, named):
        assert assert_enqueued(task.using(delay=60).using(run_at=moment), 1) == job
        assert_not_enqueued(task.using(run_at=moment).using(delay=60), 1)
    job = shop.send_receipt.using(run_at=moment).using(delay=60).enqueue(2)
    for task in (shop.send_receipt, named):
        assert assert_enqueued(task.using(run_at=moment).using(delay=60), 2) == job


def test_key_until_is_compared_like_other_options(shop_anywhere: Shop) -> None:
    task = shop_anywhere.send_receipt
    task.using(key="a", key_until="started").enqueue(1)
    task.using(key="b").enqueue(2)
    for _ in range(2):
        assert_enqueued(task.using(key_until="started"), 1)
        assert_not_enqueued(task.using(key_until="finished"), 1)
        assert_enqueued(task.using(key_until="finished", key="b"), 2)
        with pytest.raises(AssertionError, match="key_until: 'finished', expected 'started'"):
            assert_enqueued(task.using(key_until="started"), 2)
        shop_anywhere.app.drain()


@pytest.fixture
def clock(shop_anywhere: Shop) -> Clock:
    shop_anywhere.app.clock = Clock()
    return shop_anywhere.app.clock


def assert_option_unknown(task: Target, option: str) -> None:
    """No assertion about this option of the task's one job passes, and none has it differ."""
    for check in (assert_enqueued, assert_not_enqueued):
        with pytest.raises(AssertionError, match=f"{option}: no longer known"):
            check(task)


def test_a_job_that_ran_once_still_reports_its_due_time(shop_anywhere: Shop, clock: Clock) -> None:
    task = shop_anywhere.send_receipt
    task.using(delay=60).enqueue(1)
    clock.move(minutes=2)
    shop_anywhere.app.drain()
    assert_enqueued(task.using(delay=60))
    assert_not_enqueued(task.using(delay=61))


@pytest.mark.parametrize("since", ["waits", "cancelled", "failed", "retried"])
def test_a_requeued_job_no_longer_shows_its_original_due_time(shop_anywhere: Shop, clock: Clock, since: str) -> None:
    app = shop_anywhere.app

    @app.task(name="flaky", max_attempts=1 if since == "retried" else 2)
    def flaky() -> None:
        raise ConnectionError

    job = flaky.using(delay=60).enqueue()
    clock.move(minutes=1)
    app.run_one()
    match since:
        case "cancelled":
            job.cancel()
        case "failed":
            drain_through(app, hours=1)
        case "retried":
            job.retry()
    assert_option_unknown(flaky.using(delay=60), "delay")
    assert_option_unknown(flaky.using(delay=61), "delay")
    assert_option_unknown(flaky.using(run_at=clock.now), "run_at")
    assert_not_enqueued(flaky.using(delay=60, queue="other"))  # which is known
    with pytest.raises(NotSupported, match="check before the job runs, or leave out delay"):
        enqueued(app, task=flaky.using(delay=60))
    assert enqueued(app, task=flaky.using(delay=60, queue="other")) == []


def test_a_key_that_was_held_until_the_start_is_unknown_after_the_run(shop_anywhere: Shop) -> None:
    task = shop_anywhere.send_receipt
    task.using(key="a", key_until="started").enqueue(1)
    assert_not_enqueued(task.using(key="b"))
    shop_anywhere.app.drain()
    assert_option_unknown(task.using(key="a"), "key")
    assert_option_unknown(task.using(key="b"), "key")
    task.enqueue(2)
    assert_not_enqueued(task.using(key="b"), 2)


def test_enqueued_filters_jobs_by_task_arguments_and_queue(shop: Shop) -> None:
    jobs = shop.send_receipt.enqueue_many([(1,), (2, "de"), (3, "de")])
    other = shop.close_order.enqueue(2)
    assert enqueued(shop.app, task=shop.send_receipt, args={"lang": "de"}) == jobs[1:]
    assert enqueued(shop.app, args={"order_id": 2}) == [jobs[1], other]
    assert enqueued(shop.app, queue="default") == [other]
    assert enqueued(shop.app, task="shop.close_order") == [other]


def test_jobs_are_listed_by_the_options_of_the_task(shop: Shop) -> None:
    jobs = [shop.send_receipt.enqueue(1), shop.send_receipt.using(queue="slow", delay=60).enqueue(1)]
    assert enqueued(shop.app, task=shop.send_receipt) == jobs
    assert enqueued(shop.app, task=shop.send_receipt.using(queue="slow")) == jobs[1:]
    assert enqueued(shop.app, task=shop.app.named("shop.send_receipt").using(delay=60), args={"order_id": 1}) == jobs[1:]
    assert enqueued(shop.app, task=shop.send_receipt.using(queue="slow", delay=0)) == []


@pytest.mark.parametrize(
    ("named", "args", "message"),
    [
        (
            "shop.send_receipt",
            {"oder_id": 1},
            "has no parameter 'oder_id': its parameters are order_id, lang",
        ),
        (
            "shop.send_receipt",
            {"order_id": "one"},
            "shop.send_receipt does not accept order_id='one': Expected `int`, got `str`",
        ),
        (None, {"oder_id": 1}, "no task of this app has a parameter 'oder_id'"),
        (None, [1], "args=[1]: pass arguments by name"),
    ],
)
def test_arguments_that_no_job_can_have_are_refused(shop: Shop, named: str | None, args: Any, message: str) -> None:
    shop.send_receipt.enqueue(1)
    with pytest.raises(ArgumentsError, match=re.escape(message)):
        enqueued(shop.app, task=named, args=args)


def test_undeclared_keyword_arguments_are_matched(shop: Shop) -> None:
    @shop.app.task(name="tagged")
    def tagged(number: int, **tags: str) -> None: ...

    job = tagged.enqueue(1, colour="red")
    sent = shop.app.send("elsewhere", size=2)
    assert enqueued(shop.app, task=tagged, args={"colour": "red"}) == [job]
    assert enqueued(shop.app, task=tagged, args={"colour": "blue"}) == []
    assert enqueued(shop.app, args={"size": 2}) == [sent]


def test_a_task_of_another_app_is_refused_rather_than_never_found(shop: Shop) -> None:
    other = Rota("memory://")
    with pytest.raises(ConfigError, match=r"shop\.send_receipt is a task of another app"):
        enqueued(other, task=shop.send_receipt)
    for check in (enqueued, assert_nothing_enqueued):
        with pytest.raises(ConfigError, match=r"<Task shop\.send_receipt> is not an app: pass the Rota"):
            check(shop.send_receipt)


def test_arguments_whose_classes_know_no_equality_are_compared_by_what_is_stored(shop: Shop) -> None:
    @shop.app.task(name="pack")
    def pack(items: list[Item], first: Item = Item("box")) -> None: ...  # noqa: B008

    job = pack.enqueue([Item("a")])
    assert assert_enqueued(pack, [Item("a")]) == job
    assert enqueued(shop.app, task=pack, args={"items": [Item("a")]}) == [job]
    assert_not_enqueued(pack, [Item("a", 2)])
    assert_not_enqueued(pack, [Item("a")], Item("bag"))


def test_a_task_without_its_code_is_matched_by_position(shop: Shop) -> None:
    job = shop.app.send("elsewhere.count", 1, 2, by="day")
    assert assert_enqueued(shop.app.named("elsewhere.count"), 1, 2, by="day") == job
    with pytest.raises(AssertionError) as error:
        assert_enqueued(shop.app.named("elsewhere.count"), 1, 3, by="day")
    assert "argument 2: 2, expected 3" in str(error.value)


def test_a_filter_that_no_job_could_match_is_refused(shop: Shop) -> None:
    with pytest.raises(ArgumentsError, match="order_id"):
        assert_not_enqueued(shop.send_receipt, "forty-two")
    with pytest.raises(ConfigError, match="is not a task"):
        assert_enqueued(print)  # type: ignore[arg-type]


def test_an_eager_app_reports_that_it_keeps_no_jobs() -> None:
    app = Rota(eager=True)
    with pytest.raises(NotSupported, match=r"eager mode has no store.*fresh_store\(app\)"):
        assert_nothing_enqueued(app)


def test_a_required_argument_that_is_left_out_may_have_any_value(shop: Shop) -> None:
    @shop.app.task(keep_result=True)
    def ship(order: int, size: tuple[int, int], weight: int, **labels: str) -> int:
        return 1

    first = ship.enqueue(1, (2, 3), 4, to="Ada")
    second = ship.enqueue(2, (5, 6), first.output)
    assert assert_enqueued(ship, 1) == assert_enqueued(ship, size=(2, 3)) == assert_enqueued(ship, to="Ada") == first
    assert assert_enqueued(ship, weight=first.output) == second
    assert_not_enqueued(ship, 2, weight=4)
    with pytest.raises(AssertionError, match=r"ship\(order=3\)"):
        assert_enqueued(ship, 3)
    with pytest.raises(ArgumentsError, match="language"):
        assert_not_enqueued(shop.send_receipt, language="de")
