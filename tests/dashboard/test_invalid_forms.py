"""A form with invalid input is shown again, with the cause and what was entered."""

from __future__ import annotations

import pytest
from werkzeug.test import Client, TestResponse

from dashboard.shop import SAME_ORIGIN, Shop, elements, listed, text
from rota.dashboard.states import size

pytestmark = pytest.mark.slow


def fields(response: TestResponse) -> dict[str, str]:
    inputs = [attributes for tag, attributes in elements(response) if tag == "input"]
    return {
        str(each["name"]): each.get("value") or ""
        for each in reversed(inputs)
        if "name" in each and (each["name"] != "q" or each.get("value"))
    }


def test_an_edit_can_be_corrected(shop: Shop, client: Client) -> None:
    job = shop.queued[0]
    form = fields(client.get(f"/jobs/change?action=edit&id={job.id}&from=job"))
    form |= {"new_queue": ' "<b>urgent ', "new_priority": "9999999999"}
    refused = client.post("/jobs/change", data=form, headers=SAME_ORIGIN)
    assert (refused.status_code, fields(refused)) == (400, form)
    assert "a priority must be a whole number between" in text(refused)
    client.post("/jobs/change", data=fields(refused) | {"new_priority": "+9"}, headers=SAME_ORIGIN)
    [row] = shop.app.store.get([job.id])
    assert (row.queue, row.priority) == ('"<b>urgent', 9)


def test_a_refused_bulk_edit_keeps_its_filters_and_the_time_of_its_count(client: Client) -> None:
    form = fields(client.get("/jobs/change?action=edit&scope=all&queue=mail")) | {"new_priority": "high"}
    refused = client.post("/jobs/change", data=form, headers=SAME_ORIGIN)
    assert (refused.status_code, fields(refused)) == (400, form)


def test_an_override_can_be_corrected(shop: Shop, client: Client) -> None:
    form = {"name": "exports", "size": "10 per minute", "seen": size(None, None)}
    refused = client.post("/limits/override", data=form, headers=SAME_ORIGIN)
    assert (refused.status_code, {name: fields(refused)[name] for name in form}) == (400, form)
    assert "concurrency limit" in text(refused)
    assert client.post("/limits/override", data=form | {"size": " 3"}, headers=SAME_ORIGIN).status_code == 303


def test_a_search_can_be_corrected(client: Client) -> None:
    search = {"q": "Ada", "error": "", "since": "2030-02-01T00:00", "until": "2030-01-01T00:00"}
    search |= {"failed_since": "2030-01-15T00:00", "failed_before": ""}
    refused = client.get("/jobs", query_string=search)
    assert (refused.status_code, fields(refused), listed(refused)) == (400, search, [])
    assert "ends before it begins" in text(refused)


def test_the_state_filter_is_case_insensitive(shop: Shop, client: Client) -> None:
    assert set(listed(client.get("/jobs?state=FAILED"))) == {job.id for job in shop.failed}
