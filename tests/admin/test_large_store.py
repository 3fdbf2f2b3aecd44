"""Searches, failure groups and the health check return the same results however many other jobs a store has."""

import json
from string import ascii_lowercase

import pytest

from dashboard.shop import client_of, follow, listed, text
from rota import Rota
from rota._utils.ids import new_id
from rota.admin import Search, failure_groups, failures, search
from rota.admin.health import check
from rota.admin.health.problems import dependencies
from rota.model import NewJob
from rota.rules.search import parse_query
from rota.rules.search_filter import text_filter
from rota.testing import Clock


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock(), defaults={"max_attempts": 1}) as app:
        yield app


def failing(app, name, messages, **options):
    def fail(message: str) -> None:
        raise ConnectionError(message)

    task = app.tasks.get(name) or app.task(fail, name=name)
    jobs = task.using(**options).enqueue_many((each,) for each in messages)
    app.drain()
    app.clock.move(1)
    return jobs


ODD = ['İstanbul/Ω "ß"', "straße\\x", "K", "a*[b]?%_.^$(", "Москва 日本", "\u017f\t", 1e-05, 1.5e16, 4711, -0.25, True, None]


@pytest.mark.all_stores
def test_the_filter_of_the_store_drops_no_match(app, monkeypatch):
    for ascii_only in (False, True):
        app.store.insert([NewJob(new_id(), "t", "q", json.dumps({"v": each}, ensure_ascii=ascii_only)) for each in ODD])
    jobs = [app.send("t", v=each) for each in ODD] + failing(app, "sync", ["no/reply"], key="order:7")
    app.task(lambda city, /: None, name="by_position").enqueue("Bonn")
    terms = [json.dumps(each, ensure_ascii=False) for each in ODD]
    terms += [*(f"v={each}" for each in terms), *(each.swapcase() for each in terms), "v=True", "v=None", "istanbul", "k", "s"]
    terms += ["05", "e+16", "1.5e", "city", "city=Bonn", '"connectionerror: no/r"', "order:7", "status=failed", "task=sync"]
    terms += [jobs[0].id[-15:], f"[{jobs[0].id[-6:]}]"]
    assert text_filter(parse_query("05")) is None  # which an id could have by chance
    filtered = {term: app.jobs(search=term) for term in terms}
    monkeypatch.setattr(search, "text_filter", lambda *_: None)
    assert filtered == {term: app.jobs(search=term) for term in terms}
    assert sum(map(bool, filtered.values())) > 45


def test_python_gets_only_the_jobs_that_may_match(app, monkeypatch):
    wanted = app.named("t").using(metadata={"customer": "tiny"}).enqueue()
    app.named("t").using(metadata={"customer": "large"}).enqueue_many([()] * 30)
    monkeypatch.setattr(search, "MAX_LOADED", 2)
    for term in ("customer=tiny", "TINY"):
        page = search.search_jobs(app.store, Search(query=term))
        assert ([job.id for job in page.jobs], page.scanned, page.before) == ([wanted.id], 31, None)


@pytest.mark.parametrize("term", ["customer:acme", "customer=acme", "customer: acme"])
def test_an_exact_term_is_exact(memory, term):
    for name in ("acme", "acme-eu", "acmecorp", "acme eu", "acme:eu", "acme/eu", "Acme"):
        memory.named("t").using(sequence=term.replace("acme", name)).enqueue()
    for name in ("acme", "acme-eu", "acme:eu", "acme@eu"):
        memory.send("t", note=f"for {term.replace('acme', name)}.")
    assert [job.row.sequence or job.row.args for job in memory.jobs(search=term)] == [f'{{"note":"for {term}."}}', term]


@pytest.mark.all_stores
def test_newer_failures_hide_no_task_and_a_capped_count_is_marked(app, monkeypatch):
    monkeypatch.setattr(failures, "MAX_FAILURES", 10)
    monkeypatch.setattr(failures, "_MIN_PER_TASK", 3)
    failing(app, "payroll", ["refused"] * 5)
    failing(app, "mail", ["full"] * 2, max_attempts=2)
    failing(app, "sync", ["down"] * 12), failing(app, "sync", ["down"] * 12, max_attempts=2)
    found = failure_groups(app.store, retrying=True)
    assert [(each.task, each.jobs, each.at_least) for each in found.groups] == [
        ("sync", 20, True),
        ("payroll", 5, False),
        ("mail", 2, False),
    ]
    client = client_of(app)
    assert ("at least 10" in text(client.get("/failures")), "10+" in text(client.get("/jobs"))) == (True, True)
    assert "refused" in text(client.get("/failures?task=payroll"))


def test_rare_messages_are_folded_into_a_row_that_reaches_only_them(app):
    failing(app, "sync", ["card declined"])
    failing(app, "sync", [f"HTTP 503 for shop {name}" for name in ascii_lowercase * 2])
    rest, *others = failure_groups(app.store).groups
    assert (rest.jobs, rest.messages, len(others), others[-1].message) == (46, 23, 4, "card declined")
    client = client_of(app)
    opened = follow(client, client.get("/failures"), rest.message)
    assert (text(opened).count("HTTP 503 for shop"), "card declined" in text(opened)) == (23, False)
    assert text(client.get("/failures?task=sync&error_type=ConnectionError")).count("HTTP 503 for shop") == 26
    for job in search.search_jobs(app.store, rest.search).jobs:
        app.get(job.id).delete()
    assert failure_groups(app.store).groups == others


def test_every_failing_task_is_listed(memory, monkeypatch):
    monkeypatch.setattr(failures, "MAX_GROUPS", 2)
    for name, messages in (("payroll", "a"), ("mail", "a"), ("sync", "aabbcc")):
        memory.task(lambda text: {}[text], name=name, max_attempts=1).enqueue_many((each,) for each in messages)
    memory.drain()
    assert sorted(each.task for each in failure_groups(memory.store).groups) == ["mail", "payroll", "sync"]


@pytest.mark.all_stores
def test_later_jobs_hide_no_halted_sequence_and_no_stranded_follower(app, monkeypatch):
    for module in (check, dependencies):
        monkeypatch.setattr(module, "MAX_EXAMINED", 2)
    monkeypatch.setattr(failures, "MAX_FAILURES", 2)
    head, _ = failing(app, "payroll", ["refused"] * 2, sequence="ada", halt=True)
    failing(app, "payroll", ["alone"], sequence="bo", halt=True)
    [parent] = failing(app, "sync", ["down"])
    app.named("follows").using(after=parent).enqueue()
    app.drain()
    parent.retry(), parent.edit(delay="1d"), app.clock.move(1)
    failing(app, "mail", ["full"] * 3)
    for job in app.named("other").enqueue_many([()] * 3):
        job.cancel()
    problems = app.check(jobs=True)
    assert [each.job for each in problems if each.name == "sequence"] == [head.id]
    assert [each.task for each in problems if each.name == "stranded"] == ["follows"]
    assert "no longer kept" not in " ".join(each.text for each in problems)


def test_a_search_shows_its_counts_by_state_and_rows_show_their_tags(app):
    tags = {"customer": "Ada <b>", "api_key": "hidden"}
    [failed] = failing(app, "sync", ["down"], metadata=tags)
    app.named("sync").using(metadata=tags).enqueue_many([("later",)] * 2), app.named("sync").enqueue("other")
    client = client_of(app)
    page = follow(client, client.get("/jobs?state=failed"), "customer=Ada &lt;b&gt;")
    assert (len(listed(page)), "hidden" in text(page)) == (3, False)
    for shown in (page, tab := client.get("/jobs", query_string={"q": 'customer="Ada <b>"', "state": "failed"})):
        assert all(count in text(shown) for count in ("All 3", "Queued 2", "Failed 1"))
    assert listed(tab) == [failed.id]
