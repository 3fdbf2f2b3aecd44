"""Each search filter selects the same jobs in Python, on the command line, in the dashboard and over HTTP."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

import click
import pytest
from click.testing import CliRunner
from starlette.testclient import TestClient

from dashboard.shop import client_of, listed
from rota import Abandon, Rota, current_job
from rota._utils.clock import to_timestamp
from rota.admin import Search, search_jobs
from rota.cli.commands.jobs.filters import filter_options
from rota.cli.group import rota
from rota.dashboard.forms import FILTERS as DASHBOARD_FILTERS
from rota.http import Api, Grant
from rota.http.manage import ListQuery
from rota.testing import Clock
from support.app_helpers import claimed

NOON = datetime(2020, 1, 1, 12, tzinfo=UTC)


class Names(NamedTuple):
    """A filter's name in each interface, or `None` if the interface does not list jobs by it."""

    python: str | None = None
    cli: str | None = None
    dashboard: str | None = None
    http: str | None = None


FILTERS = {
    "states": Names(python="status", cli="--status", dashboard="state", http="status"),
    "queue": Names(python="queue", cli="--queue", dashboard="queue", http="queue"),
    "task": Names(python="task", cli="--task", dashboard="task", http="task"),
    "key": Names(python="key", cli="--key", dashboard="key", http="key"),
    "query": Names(python="search", cli="--search", dashboard="q"),
    "failing": Names(python="failing", cli="--failing", dashboard="state"),
    "failed_since": Names(python="failed_since", cli="--failed-since", dashboard="failed_since"),
    "failed_before": Names(python="failed_before", cli="--failed-before", dashboard="failed_before"),
    "awaiting_signal": Names(cli="--awaiting-signal", dashboard="state"),
    "signal": Names(cli="--signal", dashboard="signal"),
    "fair": Names(python="fair", cli="--fair", dashboard="fair"),
    "sequence": Names(python="sequence", cli="--sequence", dashboard="sequence"),
    "error_group": Names(cli="--error-group", dashboard="error_group"),
    "worker": Names(dashboard="worker"),
    "since": Names(dashboard="since"),
    "until": Names(dashboard="until"),
    "error": Names(dashboard="error"),
    "error_type": Names(dashboard="error_type"),
    "stranded": Names(dashboard="state"),
    "text": Names(),
    "due": Names(dashboard="state"),
    "workflow": Names(),
    "owner": Names(),
}
"""The fields of `Search`."""


class Shop:
    """Jobs from before and after noon. `examples` has a value for each filter, with the jobs that it selects."""

    def __init__(self, app: Rota, clock: Clock) -> None:
        self.app = app

        @app.task(name="charge")
        def charge() -> None:
            raise Abandon("card declined")

        @app.task(name="ship", retry="1d")
        def ship() -> None:
            raise TimeoutError("no carrier")

        @app.task(name="ask")
        def ask(signal: str) -> None:
            current_job().receive(signal)

        failed = charge.enqueue()
        parent = ship.using(queue="parcels").enqueue()
        stranded = ship.using(after=parent).enqueue()
        parent.cancel()
        approval = ask.enqueue("approval")
        payment = ask.enqueue("payment")
        app.drain()
        [group] = run(app, "jobs", "failures")["failures"]

        clock.move(hours=2)
        retrying = ship.enqueue()
        app.drain()
        parent.retry()
        worker, _ = claimed(app, queue="parcels")
        cancelled = app.named("greet").using(sequence='to "Zoë": 71').enqueue("Bob")
        cancelled.cancel()
        mail = app.named("greet").using(queue="mail", key="welcome", fair="acme", sequence='to "Zoë": 7').enqueue("Grace")
        with http_client(app, own=True) as client:
            response = client.post("/v1/tasks/charge/jobs", json={})
            assert response.is_success, response.text
        owned = app.get(response.json()["id"])

        self.examples = {
            "states": ("cancelled", [stranded, cancelled]),
            "queue": ("mail", [mail]),
            "task": ("ask", [approval, payment]),
            "key": ("welcome", [mail]),
            "query": ("Grace", [mail]),
            "failing": (True, [failed, retrying]),
            "failed_since": (NOON, [retrying]),
            "failed_before": (NOON, [failed]),
            "awaiting_signal": (True, [approval, payment]),
            "signal": ("payment", [payment]),
            "fair": ("acme", [mail]),
            "sequence": ('to "Zoë": 7', [mail]),
            "error_group": (group["id"], [failed]),
            "worker": (worker, [parent]),
            "since": (NOON, [retrying, cancelled, mail, owned]),
            "until": (NOON, [failed, parent, stranded, approval, payment]),
            "error": ("declined", [failed]),
            "error_type": ("TimeoutError", [retrying]),
            "stranded": (True, [stranded]),
            "due": (True, [mail, owned]),
            "text": ("Bob", [cancelled]),
            "workflow": (True, [stranded, approval, payment]),
            "owner": ("ada", [owned]),
        }
        self.dashboard = client_of(app)

    def example(self, field: str) -> tuple[Any, set[str]]:
        value, jobs = self.examples[field]
        return value, {job.id for job in jobs}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    clock = Clock(NOON - timedelta(hours=1))
    with Rota(f"sqlite:///{tmp_path_factory.mktemp('filters') / 'jobs.db'}", clock=clock) as app:
        yield Shop(app, clock)


def run(app: Rota, *args: str) -> Any:
    result = CliRunner().invoke(rota, [*args, "--json"], env={"ROTA_URL": app.url, "ROTA_APP": None})
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout)


def http_client(app: Rota, *, own: bool) -> TestClient:
    return TestClient(Api(app, authorize=lambda _: Grant("ada", own=own)))


def fields_of(interface: str) -> list[str]:
    return [field for field, names in FILTERS.items() if getattr(names, interface)]


def names_of(interface: str) -> set[str]:
    return {getattr(FILTERS[field], interface) for field in fields_of(interface)}


def test_the_table_has_every_filter_of_every_interface() -> None:
    paging = {"limit", "before", "oldest_first"}
    command = filter_options(click.Command("jobs"))
    assert set(FILTERS) == set(Search.__struct_fields__)
    assert names_of("python") == set(inspect.signature(Rota.jobs).parameters) - paging - {"self"}
    assert names_of("cli") == {option.opts[0] for option in command.params}
    assert names_of("dashboard") == set(DASHBOARD_FILTERS)
    assert names_of("http") == set(ListQuery.__struct_fields__) - paging


@pytest.mark.parametrize("field", FILTERS)
def test_a_search_applies_the_filter(shop: Shop, field: str) -> None:
    value, expected = shop.example(field)
    if isinstance(value, datetime):
        value = to_timestamp(value, field)
    elif field == "states":
        value = [value]
    page = search_jobs(shop.app.store, Search(**{field: value}), now=shop.app.now())
    assert {job.id for job in page.jobs} == expected


@pytest.mark.parametrize("oldest_first", [False, True])  # with it, every filter goes through a search
@pytest.mark.parametrize("field", fields_of("python"))
def test_the_app_applies_the_filter(shop: Shop, field: str, oldest_first: bool) -> None:
    value, expected = shop.example(field)
    jobs = shop.app.jobs(**{FILTERS[field].python: value}, oldest_first=oldest_first)
    assert {job.id for job in jobs} == expected


@pytest.mark.parametrize("field", fields_of("cli"))
def test_the_command_line_applies_the_filter(shop: Shop, field: str) -> None:
    value, expected = shop.example(field)
    option = FILTERS[field].cli
    page = run(shop.app, "jobs", option if value is True else f"{option}={value}")
    assert {job["id"] for job in page["jobs"]} == expected


@pytest.mark.parametrize("field", fields_of("dashboard"))
def test_the_dashboard_applies_the_filter(shop: Shop, field: str) -> None:
    value, expected = shop.example(field)
    if value is True:  # the dashboard offers a flag as a state
        value = "waiting" if field == "due" else field.replace("_", "-")
    page = shop.dashboard.get("/jobs", query_string={FILTERS[field].dashboard: str(value)})
    assert set(listed(page)) == expected


@pytest.mark.parametrize("own", [False, True])
@pytest.mark.parametrize("field", fields_of("http"))
def test_the_http_api_applies_the_filter(shop: Shop, field: str, own: bool) -> None:
    value, expected = shop.example(field)
    if own:
        _, owned = shop.example("owner")
        expected &= owned
    with http_client(shop.app, own=own) as client:
        page = client.get("/v1/jobs", params={FILTERS[field].http: value}).json()
    assert {job["id"] for job in page["jobs"]} == expected
