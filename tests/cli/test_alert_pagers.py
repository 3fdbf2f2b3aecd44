"""The incidents that the watcher opens and resolves. No request leaves this process."""

from __future__ import annotations

import json
import re
from functools import partial
from pathlib import Path
from shutil import copyfile
from typing import Any

import pytest
import requests

from cli.conftest import Call
from rota import Rota
from rota._utils.clock import SECOND
from rota.admin.health.alerts.messages import compose
from rota.admin.health.alerts.rules import Policy
from rota.admin.health.alerts.state_file import StateFile
from rota.admin.health.alerts.targets import Target
from rota.admin.health.alerts.watcher import Watcher
from rota.admin.health.problems.kinds import Problem, ProblemKind

pytestmark = pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # Apprise imports it

PAGERDUTY, OPSGENIE = "pagerduty://routing@key", "opsgenie://key"
PAGERS = {
    PAGERDUTY: '"event_action": "resolve"',
    OPSGENIE: "/close?identifierType=alias",
    "jira://key": "/close?identifierType=alias",
    "splunk://routing@key": '"message_type": "RECOVERY"',
    "signl4://secret": '"X-S4-Status": "resolved"',
    "pagertree://int_abcdefghijk": '"event_type": "resolve"',
    "ilert://il1api0123456789abcdef": '"eventType": "RESOLVE"',
    f"squadcast://{'a' * 40}": '"status": "resolve"',
    "incidentio://01ABCDEFGHJKMNPQRSTVWXYZ01/token": '"status": "resolved"',
    f"firehydrant://{'a' * 32}": '"status": "CLOSED"',
    "goalert://127.0.0.1/0b6e1d8a-3c53-4f0e-9c0a-6d1f5c2b7a90": '"action": "close"',
    "opsimate://key@127.0.0.1": '"status": "resolved"',
}
"""The URL of each service, and what marks a request that resolves an incident."""


class Service:
    """Keeps incidents by the key in each request."""

    def __init__(self, state: Path) -> None:
        self.requests: list[str] = []
        self.accepts = 1_000
        self._state = state

    def reply(self, request: requests.PreparedRequest, **options: Any) -> requests.Response:
        response = requests.Response()
        response.status_code = 200 if self.accepts else 500
        response._content = json.dumps({"requestId": "r1", "id": 1}).encode()
        if self.accepts:
            self.accepts -= 1
            self.requests.append(f"{request.url} {request.body.decode() if isinstance(request.body, bytes) else request.body}")
        return response

    def round(self, url: str, *failing: str, store: str = "jobs.db") -> None:
        """Run one round of a watcher that has just started."""
        problems = [Problem(ProblemKind.FAILING, f"{task} is failing", task=task) for task in failing]
        with Rota(f"sqlite:///{self._state.parent / store}") as app:
            app.store.open()
            Watcher(
                {"": app},
                lambda _: problems,
                timeout=60,
                policy=Policy(0, SECOND),
                compose=partial(compose, host="web1", dashboard=None),
                targets=[Target(url, 1)],
                ping=None,
                file=StateFile(self._state),
            ).run_round()

    def keys(self) -> list[str]:
        return [re.findall(r"\w+-[0-9a-f]{32}", request)[0] for request in self.requests]


@pytest.fixture
def service(tmp_path: Path, sqlite_tables: Path, monkeypatch: pytest.MonkeyPatch) -> Service:
    for name in ("jobs.db", "other.db"):
        copyfile(sqlite_tables, tmp_path / name)
    service = Service(tmp_path / "state")
    monkeypatch.setattr(requests.Session, "send", staticmethod(service.reply))
    monkeypatch.setattr("apprise.URLBase.throttle", lambda *args, **options: None)
    return service


@pytest.mark.parametrize("url", PAGERS)
def test_each_problem_is_an_incident_that_only_its_own_end_resolves(service: Service, url: str) -> None:
    for failing in (("pay", "mail"), ("mail", "ship"), ()):
        service.round(url, *failing)
    pay, mail, ship, *resolved = service.keys()
    assert (len({pay, mail, ship}), resolved) == (3, [pay, mail, ship])
    assert [PAGERS[url] in request for request in service.requests] == [False] * 3 + [True] * 3
    assert ("pay is failing" in service.requests[0], "mail" in service.requests[0]) == (True, False)


@pytest.mark.parametrize("url", [PAGERDUTY, OPSGENIE])
def test_a_pager_that_fails_gets_each_remaining_event_once(service: Service, url: str) -> None:
    tasks = [f"t{number}" for number in range(25)]
    for service.accepts, failing in ((1, tasks), (25, []), (100, [])):
        service.round(url, *failing)
    keys = service.keys()
    assert (len(set(keys)), keys[:25]) == (25, keys[25:])


def test_an_incident_belongs_to_its_store_even_without_the_state(service: Service, tmp_path: Path) -> None:
    for store in ("jobs.db", "jobs.db", "other.db"):
        service.round(PAGERDUTY, "pay", store=store)
        (tmp_path / "state").unlink()
    first, second, other = service.keys()
    assert first == second != other


def test_the_dedup_parameter_of_the_url_prefixes_each_incident_key(service: Service) -> None:
    service.round(f"{PAGERDUTY}?dedup=staging", "pay", "mail")
    assert [key.partition("-")[0] for key in set(service.keys())] == ["staging"] * 2


@pytest.mark.parametrize("url", [OPSGENIE, "jira://key"])
@pytest.mark.parametrize(("options", "priority"), [("", "P1"), ("?priority=p3", "P3")])
def test_an_outage_has_its_task_in_the_title_and_the_highest_priority(
    service: Service, url: str, options: str, priority: str
) -> None:
    service.round(url + options, "pay")
    alert = json.loads(service.requests[0].partition(" ")[2])
    assert (alert["message"], alert["priority"]) == ("Rota on web1: critical: failing (task pay)", priority)


@pytest.mark.parametrize(
    ("url", "ends"),
    [
        (f"spike://{'a' * 32}", 0),
        ("betterstack://token/ops@example.com", 0),
        ("github://token@shop/ops", 0),
        (f"{OPSGENIE}?action=new", 0),
        ("splunk://routing@key?action=critical", 0),
        ("github://token@shop/ops/issues/7", 2),
        ("vikunja://tk_token@127.0.0.1/#5", 0),
        ("vikunja://tk_token@127.0.0.1/42", 2),
    ],
)
def test_a_service_that_cannot_resolve_an_incident_gets_no_second_one(service: Service, url: str, ends: int) -> None:
    for failing in (("pay",), ("mail",), ()):
        service.round(url, *failing)
    texts = [request.replace("&nbsp;", " ") for request in service.requests]
    assert [sum(word in text for text in texts) for word in ("CRITICAL failing", "RESOLVED")] == [2, ends]


def test_the_test_message_reaches_a_pager_that_drops_notices(service: Service) -> None:
    Call()("check", "--test-notify", "--notify", OPSGENIE)
    assert ["test message" in request for request in service.requests] == [True]
