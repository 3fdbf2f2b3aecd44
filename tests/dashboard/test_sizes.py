"""What the pages show when data exceeds their limits: the most important rows, and a count of the others or a link to them."""

from __future__ import annotations

import html
import re
from types import SimpleNamespace
from typing import Any

import pytest
from werkzeug.test import TestResponse

from admin.health.test_job_problems import sample
from dashboard.shop import client_of, follow, listed, text
from rota import Abandon, Every, Limit, Rota, current_job
from rota._utils.clock import SECOND
from rota.admin.dependencies.followers import cancelled_followers
from rota.admin.dependencies.graph import Member, Node
from rota.dashboard.forecasts import Forecaster
from rota.dashboard.graph import _box
from rota.model import State, Waiting
from rota.rules.limits.partitions import Partition
from rota.testing.contract.limits.helpers import start_cooldown
from support.app_helpers import admitted
from support.apps import Clock


def section(page: TestResponse, id: str) -> str:
    return page.text.partition(f'id="{id}"')[2].partition("</section>")[0]


def row_names(table: str) -> list[str]:
    return re.findall(r'<th scope="row"[^>]*>\s*<(?:a|span)[^>]*>([^<]*)<', table)


def fail_in_ways(app: Rota, counts: dict[str, int]) -> None:
    """Fail so many jobs with an error of each of these classes."""

    @app.task(name="charge", max_attempts=1)
    def charge(kind: str) -> None:
        raise type(kind, (Exception,), {})

    charge.enqueue_many([(kind,) for kind, count in counts.items() for _ in range(count)])
    app.drain()


def test_the_overview_lists_the_eight_longest_queues_and_links_to_all(memory: Rota) -> None:
    for number in range(1, 10):
        memory.named("greet").using(queue=f"q{number}").enqueue_many([()] * number)
    page = client_of(memory).get("/")
    assert row_names(section(page, "queues")) == [f"q{number}" for number in range(9, 1, -1)]
    assert "View all 9<" in section(page, "queues")
    assert "9 queues" in text(page)
    assert "Waiting 45" in text(page)


def test_a_queue_lists_its_largest_backlogs(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.overview._MAX_TASKS", 2)
    for number in (1, 2, 3):
        memory.named(f"t{number}").enqueue_many([()] * number)
    backlog = section(client_of(memory).get("/?queue=default"), "backlog")
    assert (row_names(backlog), "The largest 2 of 3" in backlog) == (["t3", "t2"], True)


def test_a_task_lists_its_most_frequent_errors(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.overview._MAX_GROUPS", 2)
    fail_in_ways(memory, {"Common": 3, "Usual": 2, "Rare": 1})
    failures = section(client_of(memory).get("/?task=charge"), "failures")
    assert list(dict.fromkeys(re.findall("Common|Usual|Rare", failures))) == ["Common", "Usual"]


def test_many_problems_of_one_kind_are_counted(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.overview._MAX_ALIKE", 2)

    def refuse() -> None:
        raise ValueError

    for number in range(3):
        memory.task(name=f"t{number}", max_attempts=1)(refuse).enqueue_many([()] * 5)
    memory.drain()
    page = client_of(memory).get("/")
    assert page.text.count("<code>failing</code>") == 2
    assert "And 1 more of these kinds." in text(page)


def test_a_confirmation_sums_the_jobs_of_the_errors_beyond_ten(memory: Rota) -> None:
    fail_in_ways(memory, {f"Error{letter}": 1 for letter in "ABCDEFGHIJKL"})
    page = client_of(memory).get("/jobs/change?action=retry&scope=all&state=failed")
    assert "2 other errors 2" in text(page)


def test_undeclared_tasks_are_listed_only_if_they_are_among_the_busiest(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.page._MAX_STRAY_TASKS", 2)
    memory.task(name="declared")(lambda: None)
    for number in (1, 2, 3):
        memory.named(f"t{number}").enqueue_many([()] * number)
    assert sorted(row_names(client_of(memory).get("/tasks").text)) == ["declared", "t2", "t3"]


def test_paging_lists_each_schedule_once(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.schedules._PAGE_SIZE", 2)
    poll = memory.task(name="poll")(lambda: None)
    for number in range(4):
        poll.save_schedule(Every("1h", name=f"feed{number}"))
    client = client_of(memory)
    second = follow(client, first := client.get("/schedules"), "Next page")
    assert [re.findall(r"feed\d", text(page)) for page in (first, second)] == [["feed0", "feed1"], ["feed2", "feed3"]]
    assert "Next page" not in text(second)


def test_paging_lists_each_workflow_once(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.workflows.PAGE_SIZE", 2)
    ask = memory.task(name="ask")(lambda: current_job().receive("approval"))
    ids = [ask.enqueue().id for _ in range(3)]
    memory.drain()
    client = client_of(memory)
    second = follow(client, first := client.get("/workflows"), "Older")
    assert (listed(first), listed(second)) == ([ids[2], ids[1]], [ids[0]])


def test_a_job_shows_its_last_attempts_and_counts_the_earlier_ones(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.job._MAX_ATTEMPTS", 2)
    job = memory.task(name="broken", max_attempts=5, retry=0, job_logs="off")(lambda: 1 / 0).enqueue()
    memory.drain()
    shown = text(client_of(memory).get(f"/jobs/{job.id}"))
    assert "3 earlier attempts not shown" in shown
    assert re.findall(r"Attempt (\d) ", shown) == ["4", "5"]


def test_an_item_of_a_large_call_lists_the_first_items_and_itself(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.job._MAX_ITEMS", 2)

    @memory.batch(name="index", size=5, wait=0)
    def index(numbers: list[int]) -> None:
        raise Abandon("no")

    ids = [index.enqueue(number).id for number in range(5)]
    memory.drain()
    page = client_of(memory).get(f"/jobs/{ids[4]}")
    assert [f'/jobs/{id}">{id[-8:]}' in page.text for id in ids] == [True, True, False, False, True]
    assert "2 more items" in text(page)


def test_a_wait_for_many_names_counts_those_beyond_twenty(memory: Rota) -> None:
    names = [f"n{number:02}" for number in range(22)]
    job = memory.task(name="ask")(lambda: current_job().wait_any(*names)).enqueue()
    memory.drain()
    page = client_of(memory).get(f"/jobs/{job.id}")
    assert re.findall(r'awaited"><span class="mono wrap">(\w+)', page.text) == names[:20]
    assert "and 2 more" in text(page)


def test_a_limit_lists_its_cooling_paused_and_fullest_keys(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.limits._MAX_PARTITIONS", 2)
    sync = memory.task(name="sync", concurrency=Limit(1, key=lambda shop: shop, name="shops"))(lambda shop: None)
    sync.enqueue_many([(shop,) for shop in "abbccc"])
    admitted(memory, slots=6)
    page = client_of(memory).get("/limits")
    assert (row_names(html.unescape(page.text)), "2 of 3 keys" in text(page)) == (['"c"', '"b"'], True)
    start_cooldown(memory.store, [Partition("shops", '"cooling"')], 3_600 * SECOND, memory.store.health().now)
    memory.pause_limit("shops", key="a")
    assert row_names(html.unescape(client_of(memory).get("/limits").text)) == ['"cooling"', '"a"', '"c"', '"b"']


def test_the_page_of_limits_lists_a_bounded_number_of_idle_keys(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.views.limits.MAX_SAMPLED", 2)
    memory.task(name="sync", concurrency=Limit(1, key=lambda shop: shop, name="shops"))(lambda shop: None)
    for shop in "abc":
        memory.set_limit("shops", 2, key=shop)
    assert row_names(html.unescape(client_of(memory).get("/limits").text)) == ['"a"', '"b"']


@pytest.mark.parametrize(("view", "path"), [("arguments", "arguments?"), ("from_step", "from-step?step=a&")])
def test_a_retry_offers_the_followers_without_reading_them_all(
    memory: Rota, monkeypatch: pytest.MonkeyPatch, view: str, path: str
) -> None:
    monkeypatch.setattr(f"rota.dashboard.views.{view}._MAX_FOLLOWERS", 1)
    read: list[int] = []

    def counted(*args: Any) -> Any:
        cascade = cancelled_followers(*args)
        read.append(len(cascade.causes))
        return cascade

    monkeypatch.setattr(f"rota.dashboard.views.{view}.cancelled_followers", counted)
    job = memory.task(name="order", max_attempts=1)(lambda count: count / current_job().step("a", int)).enqueue(1)
    memory.named("mail").using(after=memory.named("ship").using(after=job).enqueue()).enqueue()
    memory.drain()
    page = client_of(memory).get(f"/jobs/{path}id={job.id}")
    assert ("Also retry its cancelled followers" in page.text, read) == (True, [1])


def test_the_box_of_a_large_group_drops_a_word_and_keeps_its_numbers() -> None:
    nodes = [
        Node([Member("id", State.FAILED, None)], Waiting(total=total, succeeded=total - 1, failed=1, open=0))
        for total in (10, 10_000)
    ]
    assert [_box(node, 0, 0).detail for node in nodes] == ["9 of 10 succeeded, 1 not", "9,999 of 10,000, 1 not"]


def test_only_the_first_forecasts_of_a_page_account_for_arrivals(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.dashboard.forecasts._MAX_TRENDS", 1)
    with Rota("memory://", clock=(clock := Clock())) as app:
        sample(app, 500)
        clock.forward(120)
        forecaster = Forecaster(SimpleNamespace(app=app, store=app.store, now=app.now()))
        first, second = (forecaster.forecast("default", waiting=600, per_minute=100, counts=[]) for _ in range(2))
    assert (first.is_growing, second.is_growing, second.empty_in) == (True, False, 360 * SECOND)
