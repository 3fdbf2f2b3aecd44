"""A small app with a job in every state, and helpers that read pages as a user does."""

from __future__ import annotations

import html
import re
from dataclasses import dataclass
from html.parser import HTMLParser
from typing import Any
from urllib.parse import urljoin

from werkzeug.datastructures import MultiDict
from werkzeug.test import Client, TestResponse

from rota import Job, Limit, Rota, current_job
from rota.dashboard import Access, Dashboard
from support.app_helpers import admitted

PAGES = ("/", "/queues", "/tasks", "/jobs", "/workflows", "/failures", "/workers", "/limits", "/schedules", "/audit")
SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}


@dataclass
class Shop:
    app: Rota
    succeeded: Job[Any]
    failed: list[Job[Any]]
    running: Job[Any]
    held: Job[Any]
    queued: list[Job[Any]]
    scheduled: Job[Any]

    @property
    def jobs(self) -> list[Job[Any]]:
        return [self.succeeded, *self.failed, self.running, self.held, *self.queued, self.scheduled]


def fill(app: Rota) -> Shop:
    @app.task(name="add", keep_result=True)
    def add(a: int, b: int) -> dict[str, int]:
        current_job().progress(3, 4, "digits")
        return {"sum": a + b}

    @app.task(name="charge", max_attempts=2, retry=0)
    def charge(order: int) -> None:
        raise (ValueError if order % 2 else TimeoutError)(f"order {order} was declined")

    @app.task(name="report", queue="reports", concurrency=Limit(1, name="exports"))
    def report(tenant: str) -> None: ...

    @app.task(name="greet", queue="mail")
    def greet(name: str) -> None: ...

    succeeded = add.enqueue(20, 22)
    failed = [charge.enqueue(order) for order in (1, 3, 4)]
    app.drain()
    running, held = report.enqueue("north"), report.enqueue("south")
    admitted(app, "reports", slots=2)
    greet.schedule("0 3 1 1 *", "everybody")
    queued = [greet.enqueue(name) for name in ("Ada", "Grace", "Edsger")]
    return Shop(app, succeeded, failed, running, held, queued, greet.using(delay=3_600).enqueue("Barbara"))


def client_of(app: Rota, access: Any = Access("operator", "ada"), **options: Any) -> Client:  # noqa: B008
    return Client(Dashboard(app, authorize=lambda _: access, **options))


def text(response: TestResponse) -> str:
    """Return the text of the page's main part, with single spaces."""
    main = response.text.partition("<main")[2].partition('<div id="shortcuts"')[0]
    inline = re.sub(r"</?(span|a|code|time)\b[^>]*>", "", f"<main{main}")
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", inline)).split())


def listed(response: TestResponse) -> list[str]:
    """Return the ids of the jobs in the page's tables."""
    return re.findall(r'<tr id="job-([^"]+)"', response.text)


def elements(response: TestResponse) -> list[tuple[str, dict[str, str | None]]]:
    found: list[tuple[str, dict[str, str | None]]] = []

    class Parser(HTMLParser):
        def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
            found.append((tag, dict(attrs)))

    Parser().feed(response.text)
    return found


def form_of(response: TestResponse) -> dict[str, str]:
    """Return what a browser would submit, apart from the search box."""
    form, select = {}, ""
    for tag, each in elements(response):
        if tag == "select":
            select = str(each["name"])
        elif tag == "option" and select and (select not in form or "selected" in each):
            form[select] = each.get("value") or ""
        elif each.get("type") in ("radio", "checkbox") and "checked" not in each:
            continue
        elif tag == "input" and each.get("name") not in (None, "q"):
            form[str(each["name"])] = each.get("value") or ""
    areas = re.findall(r'<textarea name="([^"]*)"[^>]*>\n?(.*?)</textarea>', response.text, re.DOTALL)
    return form | {html.unescape(name): re.sub(r"\r?\n", "\r\n", html.unescape(content)) for name, content in areas}


def follow(client: Client, response: TestResponse, label: str) -> TestResponse:
    """Follow the link with this text."""
    link = re.search(rf'href="([^"]*)"[^>]*>(?:<svg[^>]*><path[^>]*></svg>)?{label}</a>', response.text)
    assert link is not None, text(response)
    return client.get(urljoin(response.request.url, html.unescape(link[1])))


def post(client: Client, path: str, data: Any) -> TestResponse:
    """Submit a form and follow its redirect."""
    response = client.post(path, data=data, headers=SAME_ORIGIN)
    return client.get(urljoin(response.request.url, response.location)) if response.status_code == 303 else response


def keep_counting(client: Client, response: TestResponse) -> TestResponse:
    """Press the button that continues a confirmation's count."""
    found = [each for _, each in elements(response)]
    [form], [button] = ([each for each in found if each.get(name) == "count"] for name in ("id", "form"))
    return post(client, urljoin(response.request.url, form["action"]), {button["name"]: button["value"]})


def submit(client: Client, response: TestResponse, /, **entered: str) -> TestResponse:
    """Submit the form of a confirmation, progress or job page."""
    hidden = [(each["name"], each["value"]) for _, each in elements(response) if each.get("type") == "hidden"]
    return post(client, "/jobs/change", MultiDict([*hidden, *entered.items()]))
