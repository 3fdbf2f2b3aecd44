"""Signals in Chromium: a wrong value is corrected, and a forgotten approval is found within two clicks of the overview."""

from __future__ import annotations

import os
from pathlib import Path

import pydantic
import pytest
from playwright.sync_api import expect

from dashboard.test_browser import click, reports, served, usable
from rota import Rota, current_job
from support.app_helpers import states

pytestmark = pytest.mark.slow


class Review(pydantic.BaseModel):
    stars: int = pydantic.Field(le=5)
    reviewer: str = pydantic.Field(alias="by")
    report: Path

    @pydantic.field_validator("reviewer")
    @classmethod
    def is_known(cls, name: str) -> str:
        if name != "Ada":
            raise ValueError("no such reviewer")
        return name


def test_a_signal_that_breaks_the_rules_of_its_model_is_refused_and_corrected(page, memory):
    job = memory.task(name="ask", keep_result=True)(
        lambda: current_job().receive("review", Review).model_dump(mode="json")
    ).enqueue()
    memory.drain()
    with served(memory, refresh=3_600) as url:
        page.goto(f"{url}/jobs/{job.id}")
        click(page, "Send the signal review")
        page.get_by_label("stars int").fill("9")
        page.get_by_label("report str").fill("7")
        click(page, "Send signal")
        problem = page.locator("form").get_by_role("alert")
        expect(problem).to_contain_text("the required field reviewer is empty")
        reviewer = page.get_by_role("textbox", name="reviewer str", exact=True)
        reviewer.fill("Eda")
        click(page, "Send signal")
        expect(problem).to_contain_text("value.stars: Input should be less than or equal to 5")
        usable(page)
        page.get_by_label("stars int").fill("5")
        click(page, "Send signal")
        expect(problem).to_contain_text("no such reviewer")
        reviewer.fill("Ada")
        click(page, "Send signal")
        reports(page, "Sent the signal 'review'.")
    memory.drain()
    assert job.result() == {"stars": 5, "reviewer": "Ada", "report": "7"}


def test_a_forgotten_approval_is_found_and_sent(page, clock):
    with Rota("memory://", clock=clock) as app, served(app, refresh=3_600) as url:
        publish = app.task(name="blog.publish")(lambda post_id: current_job().receive("approval", bool))
        refund = app.task(name="shop.refund")(lambda order_id: current_job().receive("webhook", bool, timeout="2d"))
        forgotten = publish.enqueue(7)
        app.drain()
        clock.forward(9 * 86_400)
        publish.enqueue_many([(8,), (9,)])
        refund.enqueue_many([(order,) for order in range(4)])
        refund.using(delay="1d").enqueue_many([(order,) for order in range(500)])
        app.drain()
        clock.forward(600)
        page.goto(url)
        click(page, "Jobs", "link")
        click(page, "Awaiting signal 7", "link")
        longest = page.locator("#signals tbody tr").first
        expect(longest.get_by_role("cell")).to_contain_text(["approval", "3", "9 d", forgotten.id[-8:], "never"])
        usable(page)
        if folder := os.environ.get("SHOTS"):
            page.screenshot(path=f"{folder}/signals.png")
        longest.get_by_role("link", name="Signal the oldest").click()
        usable(page)
        click(page, "Yes")
        reports(page, "Sent the signal 'approval'.")
        app.drain()
        assert states(forgotten) == ["succeeded"]
