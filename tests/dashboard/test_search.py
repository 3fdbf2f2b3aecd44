"""What a search that finds nothing proposes, and the search in several stores."""

from __future__ import annotations

import json
from collections.abc import Iterator
from urllib.parse import urljoin

import pytest

from dashboard.shop import client_of, elements, follow, listed, text
from rota import Rota
from rota.admin import search
from rota.model import NewJob

CELERY_ID = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
JOB_ID = "01900000-0000-7000-8000-000000abc123"


@pytest.fixture
def apps(memory: Rota) -> Iterator[dict[str, Rota]]:
    with Rota("memory://") as events:
        yield {"orders": memory, "events": events}


@pytest.mark.parametrize(
    ("query", "unmatched", "offer"),
    [
        ("#48214", "#48214", "48214"),
        ("48214.", "48214.", "48214"),
        ("Order #48214", "#48214", "Order 48214"),
        ("Invoice #48214", "Invoice or #48214", "48214"),
        ("order=48214.", "order=48214.", "order=48214"),
        ("urgent 48214", "urgent", "48214"),
    ],
)
def test_an_unmatched_term_is_named_and_a_looser_search_finds_the_job(
    memory: Rota, query: str, unmatched: str, offer: str
) -> None:
    client = client_of(memory)
    job = memory.send("ship", order=48214)
    response = client.get("/jobs", query_string={"q": query})
    assert f"No job matches {unmatched}." in text(response)
    assert listed(follow(client, response, offer)) == [job.id]


def test_terms_that_match_different_jobs_are_not_called_unmatched(memory: Rota) -> None:
    client = client_of(memory)
    jobs = [memory.send("greet", name) for name in ("Ada", "Grace")]
    response = client.get("/jobs?q=Ada+Grace")
    assert "no job matches all of them" in text(response)
    assert listed(follow(client, response, "Ada")) == [jobs[0].id]


def test_the_advice_is_the_same_for_a_right_and_a_wrong_secret(apps: dict[str, Rota]) -> None:
    apps["events"].task(name="login")(lambda password: None)
    apps["events"].send("login", "abcdef12")  # only the task's parameters show that this is a secret
    client = client_of(apps)
    for path in ("/stores/events/jobs?q={}+nobody", "/stores/events/jobs?q=%23{}", "/stores/orders/jobs?q={}", "/jobs?q={}"):
        right, wrong = (client.get(path.format(guess)) for guess in ("abcdef12", "abcdef13"))
        assert (right.status_code, text(right).replace("abcdef12", "abcdef13")) == (wrong.status_code, text(wrong)), path


def test_the_top_box_has_no_filters_and_the_list_has_its_own(memory: Rota) -> None:
    client = client_of(memory)
    job = memory.send("ship", order=48214)
    response = client.get("/jobs?state=failed&q=48214")
    boxes = [each for _, each in elements(response) if each.get("name") == "q"]
    assert [(each["value"], each.get("form")) for each in boxes] == [("48214", None)] * 2
    assert listed(follow(client, response, "Search all jobs")) == [job.id]


@pytest.mark.parametrize("query", ["abc123", "ship [abc123]", CELERY_ID])
def test_a_short_id_or_a_celery_id_opens_its_job_from_any_store(apps: dict[str, Rota], query: str) -> None:
    apps["events"].store.insert([NewJob(JOB_ID, "ship", "default", f'{{"id":"{CELERY_ID}"}}')])
    client = client_of(apps)
    for path in ("/jobs", "/stores/orders/jobs"):
        assert urljoin(path, client.get(path, query_string={"q": query}).location) == f"/stores/events/jobs/{JOB_ID}"
    assert listed(client.get("/stores/events/jobs", query_string={"q": query})) == [JOB_ID]
    assert "No jobs match" in text(client.get("/stores/orders/jobs", query_string={"q": query, "stay": 1}))


def test_a_search_in_all_stores_lists_the_matches_of_each(apps: dict[str, Rota], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_LOADED", 1)  # so that a search takes several steps
    for app in apps.values():
        app.named("ship").enqueue_many([(48214,), (148214,), (148214,)])
    client = client_of(apps)
    response = follow(client, client.get("/jobs?q=%2348214"), "48214")
    assert (len(listed(response)), text(response).count("1 job.")) == (2, 2)


def test_a_search_in_all_stores_shows_arguments_and_errors_without_secrets(apps: dict[str, Rota]) -> None:
    @apps["events"].task(name="login", retry=False)
    def login(user: str, pin: str) -> None:
        raise ValueError(f"{pin} is wrong")

    login.enqueue("ada", "hunter2-hunter2")
    apps["events"].drain()
    response = client_of(apps, redact=["pin"]).get("/jobs?q=ada")
    assert 'user="ada", pin="[redacted]" [redacted] is wrong' in text(response)
    assert "hunter2" not in response.text


@pytest.mark.all_stores
def test_a_failed_celery_chain_is_found_by_the_id_of_its_result(app: Rota) -> None:
    @app.task(name="divide", retry=False)
    def divide(id: str, args: list[int], secret_envelope: str) -> float:
        return 1 / args[0]

    embed = {"chain": [{"task": "save", "kwargs": {"token": "hunter2"}, "options": {"task_id": CELERY_ID}}], "chord": None}
    envelope = json.dumps({"embed": json.dumps(embed)})
    _, failed = (app.send("divide", id=f"step-{by}", args=[by], secret_envelope=envelope) for by in (1, 0))
    app.drain()
    assert [listed(client_of(app).get(f"/jobs?q={query}")) for query in (CELERY_ID, "hunter2")] == [[failed.id], []]


@pytest.mark.all_stores
def test_a_celery_job_is_found_by_a_uuid_or_a_decimal(app: Rota) -> None:
    order = "3f2b8c1e-7a4d-4e9b-9c55-0d1e2f3a4b5c"
    uuid = {"__type__": "uuid", "__value__": {"hex": order.replace("-", "")}}
    kwargs = {"order": uuid, "amount": {"__type__": "decimal", "__value__": "19.90"}}
    job = app.send("pay", id="one", args=[], kwargs=kwargs, secret_envelope="{}")
    app.send("pay", id="other", args=[], kwargs={"token": uuid}, secret_envelope="{}")
    for query in (order, order.upper(), order[:13], order.replace("-", ""), f"order={order}", "amount=19.90"):
        assert listed(client_of(app).get(f"/jobs?q={query}")) == [job.id], query
