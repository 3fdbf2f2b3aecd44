"""The pages and forms of schedules."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest

from dashboard.shop import client_of, elements, form_of, post, text
from rota import Cron, Every, Rota
from rota.dashboard import Access
from rota.testing import Clock, drain_through

pytestmark = pytest.mark.slow

NAME = "<img src=x onerror=alert(1)> & 7"
NEW = {"new": "1", "task": "digest", "name": NAME, "when": "0 8 * * *", "zone": "Asia/Tokyo", "args": '{"user": 7}'}
KEY = {"task": "digest", "name": NAME}


@pytest.fixture
def app():
    with Rota("memory://", clock=Clock(datetime(2030, 1, 1, tzinfo=UTC))) as app:

        @app.task(name="digest", max_attempts=1)
        def digest(user: int, token: str = "") -> None:
            assert user > 0

        yield app


def test_a_schedule_is_previewed_added_paused_resumed_and_deleted(app, caplog):
    caplog.set_level(logging.INFO, "rota.dashboard")
    client = client_of(app)
    pages = [post(client, "/schedules/edit", NEW | {"preview": "1"})]
    assert ("Wed 2030-01-02 08:00:00+09:00" in text(pages[0]), app.schedules()) == (True, [])
    pages += [post(client, "/schedules/edit", NEW), post(client, "/schedules/pause", KEY), client.get("/schedules")]
    assert [(each.name, each.zone, each.status) for each in app.schedules()] == [(NAME, "Asia/Tokyo", "paused")]
    pages += [post(client, "/schedules/resume", KEY), post(client, "/schedules/delete", KEY)]
    assert (app.schedules(), client.get("/schedules/show", query_string=KEY).status_code) == ([], 404)
    assert [each.dashboard_action for each in caplog.records] == ["add", "pause", "resume", "delete"]
    assert not [each for page in pages for _, each in elements(page) if "onerror" in each]


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"when": "often"}, "cron expression"),
        ({"when": "@every 1h"}, "no time zone"),
        ({"zone": "Nowhere"}, "time zone"),
        ({"args": "{user"}, "arguments are invalid"),
        ({"args": '{"user": "x"}'}, "expected `int`"),
        ({"task": "digets"}, "did you mean digest"),
        ({"priority": "high"}, "whole number"),
        ({"until": "2029-12-31"}, "2029-12-31 23:59:59 Asia/Tokyo is in the past"),
        ({"name": ""}, "1 to 200"),
    ],
)
def test_invalid_input_keeps_the_form_and_stores_nothing(app, wrong, message):
    page = post(client_of(app), "/schedules/edit", NEW | wrong)
    assert (page.status_code, message in text(page), app.schedules()) == (400, True, [])
    assert form_of(page).items() >= (NEW | wrong).items()


def test_a_step_that_exceeds_its_field_gets_a_warning(app):
    client = client_of(app)
    form = NEW | {"when": "*/90 * * * *"}
    for fields in (form | {"preview": "1"}, form):
        assert "use an interval" in text(post(client, "/schedules/edit", fields))
    assert "use an interval" not in text(post(client, "/schedules/edit", KEY | {"when": "@every 90min"}))


def test_removing_the_key_removes_the_options_that_need_it(app):
    app.tasks["digest"].using(key="k", replace=True, max_delay=5).save_schedule(Every("1h", name=NAME), 7)
    post(client_of(app), "/schedules/edit", KEY | {"when": "@every 1h", "key": ""})
    job = app.schedules()[0].job
    assert (job.key, job.replace, job.max_delay) == (None, False, None)


def test_an_edit_neither_shows_nor_overwrites_a_secret(app):
    app.tasks["digest"].using(expires=60).save_schedule(Every("1h", name=NAME), 7, "hunter2")
    client = client_of(app)
    [before] = app.schedules()
    form = client.get("/schedules/edit", query_string=KEY)
    shown = post(client, "/schedules/edit", form_of(form) | {"priority": "3"})
    [after] = app.schedules()
    assert "hunter2" not in form.text + shown.text
    assert (after.job.args, after.job.expires, after.job.priority) == (before.job.args, before.job.expires, 3)
    assert (after.upcoming, after.catch_up) == (before.upcoming, before.catch_up)


def test_the_last_runs_show_how_they_ended_and_link_to_their_jobs(app):
    app.tasks["digest"].schedule(Cron("@hourly", name=NAME), 0)
    drain_through(app, hours=7)
    client = client_of(app)
    page = client.get("/schedules/show", query_string=KEY)
    links = [each["href"].rpartition("/")[2] for tag, each in elements(page) if tag == "a" and "jobs/" in each["href"]]
    assert (links, text(page).count("Failed")) == ([job.id for job in app.jobs(limit=5)], 5)
    assert "schedules/show?task=digest" in client.get(f"/jobs/{links[0]}").text
    assert links[0] in client.get("/schedules").text
    assert client.get("/schedules/edit", query_string=KEY).status_code == 404


def test_the_list_has_a_search_and_pages(app):
    for user in range(60):
        app.tasks["digest"].save_schedule(Every("1h", name=f"user-{user:02}"), user)
    client = client_of(app)
    first = client.get("/schedules?q=USER")
    [following] = [each["href"] for _, each in elements(first) if "after_name" in each.get("href", "")]
    assert [text(page).count("user-") for page in (first, client.get(f"/{following.lstrip('./')}"))] == [50, 10]
    assert text(client.get("/schedules?q=er-5")).count("user-") == 10


def test_a_viewer_changes_nothing(app):
    app.tasks["digest"].save_schedule(Every("1h", name=NAME), 7)
    client = client_of(app, Access("viewer"))
    before = app.schedules()
    responses = [post(client, f"/schedules/{action}", KEY | {"when": "@daily"}) for action in ("edit", "pause", "delete")]
    assert {each.status_code for each in (*responses, client.get("/schedules/edit"))} == {403}
    assert app.schedules() == before


def test_an_empty_field_follows_the_task_and_an_edit_keeps_that(app):
    client = client_of(app)
    post(client, "/schedules/edit", NEW | {"queue": "", "priority": "0"})
    form = form_of(client.get("/schedules/edit", query_string=KEY))
    post(client, "/schedules/edit", form)
    assert app.schedules()[0].inherited == ("queue", "max_attempts", "expires", "fair", "key", "key_until", "replace")
    post(client, "/schedules/edit", form | {"queue": "default", "priority": ""})
    assert app.schedules()[0].inherited == ("priority", "max_attempts", "expires", "fair", "key", "key_until", "replace")


def test_a_form_is_stale_after_an_edit_but_not_after_a_run(app: Rota) -> None:
    client = client_of(app)
    post(client, "/schedules/edit", NEW)
    form = form_of(client.get("/schedules/edit", query_string=KEY))
    drain_through(app, days=2)
    assert "Edited schedule" in text(post(client, "/schedules/edit", form | {"queue": "slow"}))
    refused = post(client, "/schedules/edit", form | {"priority": "5"})
    assert (refused.status_code, "in queue 'slow' with priority 0" in text(refused)) == (409, True)
    assert [(each.job.queue, each.job.priority) for each in app.schedules()] == [("slow", 0)]
    post(client, "/schedules/edit", form_of(refused))
    assert [(each.job.queue, each.job.priority) for each in app.schedules()] == [("slow", 5)]


def test_a_computed_key_follows_the_edited_arguments(app: Rota) -> None:
    app.task(name="poll", key=lambda feed: f"feed:{feed}")(lambda feed: None).save_schedule("@daily", 7)
    post(client_of(app), "/schedules/edit", {"task": "poll", "name": "default", "when": "@daily", "args": "[8]"})
    assert app.schedules()[0].job.key == "feed:8"


def test_arguments_whose_key_cannot_be_computed_are_refused(app: Rota) -> None:
    app.task(name="poll", key=lambda feed: f"feed:{feed['id']}")(lambda feed: None).save_schedule("@daily", {"id": 7})
    refused = post(client_of(app), "/schedules/edit", {"task": "poll", "name": "default", "when": "@daily", "args": "[{}]"})
    assert (refused.status_code, app.schedules()[0].job.args) == (400, '{"feed":{"id":7}}')


@dataclass
class Address:
    floor: int = 0


def test_an_unknown_field_is_refused_only_in_a_typed_argument(app: Rota) -> None:
    @app.task(name="ship")
    def ship(to: Address, copies: int = 1) -> None: ...

    app.named("ship").save_schedule("@daily", to={"gone": 1})
    client = client_of(app)
    form = {"task": "ship", "name": "default", "when": "@daily", "args": '{"to": {"flor": 3}}'}
    assert "has no field 'flor'" in text(post(client, "/schedules/edit", form | {"new": "1", "name": "other"}))
    assert "has no field 'flor'" in text(post(client, "/schedules/edit", form))
    assert "Edited schedule" in text(post(client, "/schedules/edit", form | {"args": '{"to": {"gone": 1}, "copies": 2}'}))


@pytest.mark.parametrize(
    ("when", "shown"),
    [("0 9 * * *", "09:00:00"), ("@every 1d", "09:00:00"), ("@every 90min", "00:00:00")],
)
def test_a_start_and_an_end_are_in_the_zone_of_the_form(app: Rota, when: str, shown: str) -> None:
    client = client_of(app)
    post(client, "/schedules/edit", NEW | {"when": when, "start": "2030-01-31 09:00", "until": "2030-03-01 09:00"})
    form = form_of(client.get("/schedules/edit", query_string=KEY))
    assert (form["start"], form["until"]) == (f"2030-01-31 {shown}", f"2030-03-01 {shown}")
    assert "already had these values" in text(post(client, "/schedules/edit", form))
    assert app.schedules()[0].cron.endswith("from 2030-01-31T00:00:00+00:00 until 2030-03-01T00:00:00+00:00")


def edited(app: Rota, **fields: str) -> str:
    client = client_of(app)
    return text(post(client, "/schedules/edit", form_of(client.get("/schedules/edit", query_string=KEY)) | fields))


def test_another_zone_moves_the_start_and_the_end(app: Rota) -> None:
    post(client_of(app), "/schedules/edit", NEW | {"start": "2030-01-31 09:00", "until": "2030-03-01 09:00"})
    edited(app, zone="Europe/Berlin")
    assert app.schedules()[0].cron.endswith("from 2030-01-31T08:00:00+00:00 until 2030-03-01T08:00:00+00:00")


@pytest.mark.parametrize(
    ("until", "end"),
    [
        ("2030-01-01", "2030-01-01T14:59:59"),
        ("2030-04-06 America/Santiago", "2030-04-07T03:59:59"),  # the last hour of this day is repeated
        ("2030-01-31T00", "2030-01-30T15:00:00"),
    ],
)
def test_an_end_that_is_a_date_includes_that_day(app: Rota, until: str, end: str) -> None:
    post(client_of(app), "/schedules/edit", NEW | {"until": until})
    assert app.schedules()[0].cron.endswith(f"until {end}+00:00")


def test_an_ended_schedule_can_be_edited_but_gets_no_other_past_end(app: Rota) -> None:
    app.tasks["digest"].save_schedule(Cron("@daily", name=NAME, until="2029-06-01T00:00Z"), 7)
    assert "Edited schedule" in edited(app, queue="slow")
    assert "Edited schedule" in edited(app, zone="Asia/Tokyo")
    assert "is in the past" in edited(app, until="2029-07-01")


def test_a_paused_schedule_is_previewed_and_stays_paused(app: Rota) -> None:
    post(client_of(app), "/schedules/edit", NEW)
    app.pause_schedule("digest", NAME)
    assert "if it is resumed now Wed 2030-01-02 07:00:00+09:00" in edited(app, when="0 7 * * *", preview="1")
    assert app.schedules()[0].status == "paused"


def test_a_start_in_a_repeated_hour_needs_and_keeps_its_offset(app: Rota) -> None:
    client = client_of(app)
    form = NEW | {"zone": "Europe/Berlin"}
    assert "skipped or repeated" in text(post(client, "/schedules/edit", form | {"start": "2030-10-27 02:30"}))
    post(client, "/schedules/edit", form | {"start": "2030-10-27 02:30+01:00"})
    assert form_of(client.get("/schedules/edit", query_string=KEY))["start"] == "2030-10-27 02:30:00+01:00"
