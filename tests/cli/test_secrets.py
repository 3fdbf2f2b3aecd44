"""No command, page, route or log line shows a secret argument, or a key or a text that has one."""

from __future__ import annotations

import json
import logging
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import astuple, dataclass
from itertools import product
from pathlib import Path
from types import ModuleType
from typing import Any

import click
import pytest
from starlette.testclient import TestClient
from werkzeug.test import Client

from cli.conftest import Call
from dashboard.shop import SAME_ORIGIN, client_of
from rota import Cron, Limit, Rota, WaitTimeout, current_job
from rota._utils.clock import machine_now
from rota.admin import Search, search_jobs
from rota.cli.group import rota
from rota.dashboard import Dashboard
from rota.dashboard.routes import ROUTES as PAGES
from rota.dashboard.routes import STORES_ROUTES
from rota.http import Api, Grant
from rota.http.routes import ROUTES
from rota.mail import Mailer, compose
from support.workers import eventually

pytestmark = pytest.mark.slow

SECRET, HARMLESS = "made-up-9c41", "bakery-17"
KINDS = (
    "held",
    "failed",
    "debounced",
    "halted",
    "behind",
    "follower",
    "by_field",
    "echoed",
    "asking",
    "reading",
    "by_item",
    "mail",
)

COMMANDS = {
    "jobs": ["", "--csv", "--next-first", "--awaiting-signal"],
    **dict.fromkeys(("jobs show", "jobs explain"), tuple(f"{{{kind}}}" for kind in KINDS)),
    "jobs failures": [""],
    "jobs signals": [""],
    "jobs logs": ["{failed}"],
    "jobs rehearse": [""],
    "jobs stack": ["{held}"],
    "jobs wait": ["{failed}"],
    "jobs signal": ["{held} go --force", "{asking} typo"],
    "jobs post": ["{held} note --force", "{reading} typo", "{reading} other-{value}"],
    **dict.fromkeys(("queues", "tasks", "workers", "limits", "keys", "schedules", "stats", "metrics", "migrate"), ("",)),
    "check": ["--jobs --max-wait 0.001"],
    "top": ["--once"],
    "move": ["--from {url} --to sqlite:///{folder}/other.db --dry-run"],
    "send": ["sync --kwargs {arguments}"],
    **dict.fromkeys(("workers quiet", "workers resume", "workers stop"), ("--all",)),
    **dict.fromkeys(("queues pause", "queues resume"), ("default",)),
    **dict.fromkeys(("tasks pause", "tasks resume"), ("sync",)),
    "limits set": ["partner 1/d --key {value}", "vendor 1/d --key {value}", "vendor 1/d --key x{value}"],
    "limits clear": ["partner --key {value}"],
    **dict.fromkeys(
        ("limits pause", "limits resume"), ("partner --key {value}", "vendor --key {value}", "vendor --key x{value}")
    ),
    "schedules add": ["sync other --kwargs {arguments} --cron @yearly"],
    "schedules edit": ["sync other --priority 1"],
    **dict.fromkeys((f"schedules {verb}" for verb in ("show", "pause", "resume", "run", "delete")), ("sync other",)),
    "keys release": ["charge {value}", "bill {value}"],
    "jobs edit": ["{held} --priority 1"],
    "jobs cancel": ["--task bill --key {value} --yes", "--key {value} --yes"],
    "jobs retry": ["{halted} --from-step call --dry-run", "{failed}"],
    "jobs delete": ["--status cancelled --yes"],
    "worker": ["--burst"],
    "purge": ["--dry-run"],
    "audit": [""],
}
"""The arguments of each run of each command, in the order of the runs."""
MAY_FAIL = {"check", "jobs stack", "jobs wait"}
NOT_RUN = {"api", "dashboard", "celery", "demo", "bench"}
"""The first two serve the routes and the pages. The others do not read the app's jobs."""


@dataclass
class Login:
    token: str


@dataclass
class Customer:
    tenant: str


class Shop:
    """An app whose every kind of key and text is made from an argument, which is secret or harmless."""

    def __init__(self, url: str, value: str) -> None:
        self.app = app = Rota(url, job_logs="all")
        key = (lambda token, **rest: token) if value == SECRET else (lambda tenant, **rest: tenant)

        def sync(token: str = "", tenant: str = "") -> None:
            current_job().step("first", lambda: None)
            self.sync.enqueue(token, tenant)  # under its own key, which logs a warning

        def charge(token: str = "", tenant: str = "") -> None:
            current_job().progress(1, 2, f"calling {token or tenant}")
            with suppress(ValueError):
                current_job().step("call", decline, token or tenant)
            current_job().step(f"note {token or tenant}", lambda: None)
            decline(token or tenant)

        def decline(text: str) -> None:
            raise ValueError(f"{text} was declined")

        def echo(token: str = "", tenant: str = "") -> str:
            current_job().emit(f"out {token or tenant}", 1)
            return current_job().step("link", lambda: f"/?key={token or tenant}")

        def ask(token: str = "", tenant: str = "") -> None:
            current_job().sleep(f"nap {token or tenant}", 0)
            current_job().wait_any(f"go {token or tenant}", "stop")

        def read(token: str = "", tenant: str = "") -> None:
            current_job().receive_next(f"reply {token or tenant}")

        def item(account: dict[str, str]) -> str:
            return account.get("token") or account["tenant"]

        def bill(account: Any) -> None: ...

        def field(account: Any) -> str:
            return astuple(account)[0]

        self.sync = app.task(name="sync", rate=Limit("1/h", key=key, name="partner"), key=key, fair=key)(sync)
        charging = app.task(name="charge", key=key, key_until="forever", max_attempts=1)(charge)
        debouncing = app.task(name="index", key=key, replace=True, delay=0.001, max_attempts=1)(charge)
        self.arguments = {"token" if value == SECRET else "tenant": value}
        self.sync.enqueue(**self.arguments)
        self.ids = {"failed": charging.enqueue(**self.arguments).id, "debounced": debouncing.enqueue(**self.arguments).id}
        eventually(lambda: app.drain() is not None and app.get(self.ids["debounced"]).status == "failed")
        self.ids["held"] = self.sync.enqueue(**self.arguments).id
        app.drain()
        assert app.get(self.ids["held"]).status == "held"
        with pytest.raises(WaitTimeout):  # it logs why its job waits
            next(self.sync.using(key=False).map([()], kwargs=self.arguments, timeout=0))
        self.sync.save_schedule(Cron("@yearly", name="yearly"), **self.arguments)

        account = Login(value) if value == SECRET else Customer(value)
        bill.__annotations__["account"] = type(account)
        billing = app.task(name="bill", key=field, fair=field, rate=Limit("1/h", key=field, name="bank"))(bill)
        billing.using(key=False).enqueue(account)
        buying = app.task(name="buy", key=item, fair=item, rate=Limit("1/h", key=item, name="vendor"))(lambda account: None)
        buying.using(key=False).enqueue(self.arguments)
        plain = app.task(name="plain")(lambda **arguments: None)
        halting = charging.using(key=False, sequence=f"account:{value}", halt=True).enqueue(**self.arguments)
        mailer = Mailer(app, url="console:", sender="shop@example.org")
        jobs = {
            "by_field": billing.using(key_until="forever").enqueue(account),
            "halted": halting,
            "behind": plain.using(sequence=f"account:{value}").enqueue(**self.arguments),
            "follower": plain.using(after=plain.using(after=halting).enqueue()).enqueue(),
            "echoed": app.task(name="echo", keep_result=True)(echo).enqueue(**self.arguments),
            "asking": app.task(name="ask")(ask).enqueue(**self.arguments),
            "reading": app.task(name="read")(read).enqueue(**self.arguments),
            "by_item": buying.using(key_until="forever").enqueue(self.arguments),
            "mail": mailer.deliver_later(compose(to="ada@example.org", subject="Hi", text=value), delay="1h")
            if value == SECRET
            else plain.enqueue(),
        }
        app.drain()
        self.ids |= {kind: job.id for kind, job in jobs.items()}
        assert [jobs[kind].refresh().status for kind in ("by_field", "halted", "follower")] == ["held", "failed", "cancelled"]
        assert jobs["by_item"].refresh().status == "held"
        assert {wait.signal for wait in app.signal_waits()} == {f"go {value}", "stop", f"reply {value}"}


def names_of(group: click.Group, prefix: str = "") -> Iterator[str]:
    context = click.Context(group)
    for name in group.list_commands(context):
        yield prefix + name
        if isinstance(command := group.get_command(context, name), click.Group):
            yield from names_of(command, f"{prefix}{name} ")


def has_option(name: str, option: str) -> bool:
    command: Any = rota
    for word in name.split():
        command = command.get_command(click.Context(command), word)
    return any(option in each.opts for each in command.params)


def commands(shop: Shop, call: Call, *, as_json: bool, **values: object) -> Iterator[tuple[str, str]]:
    assert {*names_of(rota)} == {*COMMANDS, *NOT_RUN}
    values |= shop.ids | {"arguments": json.dumps(shop.arguments, separators=(",", ":"))}
    for name, runs in COMMANDS.items():
        for run in runs:
            flags = ["--json"] if as_json and has_option(name, "--json") and run != "--csv" and name != "migrate" else []
            result = call.result(*name.split(), *(each.format(**values) for each in run.split()), *flags)
            assert result.exit_code == 0 or name in MAY_FAIL, f"{name}: {result.output}"
            yield f"rota {name}", result.output


def pages(shop: Shop, value: str) -> Iterator[tuple[str, str]]:
    """Request every page for every job, with the parameters of all pages. Forms come last, because they change things."""
    one = client_of(shop.app)
    several = Client(Dashboard({"a": shop.app, "b": shop.app}, authorize=lambda _: "operator"))
    rules = [(one, rule) for rule in PAGES.iter_rules()] + [(several, rule) for rule in STORES_ROUTES.iter_rules()]
    form = {"queue": "default", "worker": "none", "size": "1/d", "action": "edit", "priority": "2", "step": "first"}
    yield "a retry from a step", one.get("/jobs/from-step", query_string={"id": shop.ids["failed"], "step": "call"}).text
    yield "the waits for signals", one.get("/jobs?state=awaiting-signal").text
    yield "the jobs of a limit", one.get("/limits?name=vendor&rank=0").text
    for method in ("GET", "POST"):
        for (client, rule), id, name in product(rules, shop.ids.values(), ("yearly", "partner")):
            if method in (rule.methods or ()):
                values = form | {"id": id, "task": "sync", "name": name}
                path = rule.rule.replace("<id>", id)
                for query in ({}, values):
                    response = client.open(path, method=method, query_string=query, data=values, headers=SAME_ORIGIN)
                    assert response.status_code < 500, path
                    yield f"{method} {rule.rule}", response.text
    yield "the failed workflows", one.get("/workflows?state=failed").text
    by_key = {"action": "cancel", "scope": "all", "key": value, "began": machine_now()}
    one.post("/jobs/change", data=by_key, headers=SAME_ORIGIN)
    audit = one.get("/audit").text
    assert "matching key=" in audit
    yield "the audit log", audit


def routes(shop: Shop, value: str) -> Iterator[tuple[str, str]]:
    """Request every route for every job. A stream of events ends only for a job that has finished."""
    client = TestClient(Api(shop.app, authorize=lambda _: Grant("ada")))
    health = client.get("/v1/health?jobs=true").text
    assert "was declined" in health
    yield "the problems", health
    client.post(f"/v1/jobs/{shop.ids['reading']}/signals/early {value}").raise_for_status()
    client.post(f"/v1/jobs/{shop.ids['reading']}/messages/other {value}").raise_for_status()
    # It has a key of its own. If its job were cancelled below, the store would log the message's name, which is not redacted.
    by_key = {"name": f"other {value}", "job": {"kwargs": shop.arguments, "options": {"key": "other"}}}
    client.post("/v1/tasks/sync/messages", json=by_key).raise_for_status()
    yield "the audit log", client_of(shop.app).get("/audit").text
    yield "an unknown step", client.post(f"/v1/jobs/{shop.ids['failed']}/retry?from_step=typo").text
    for (method, route, _), id in product(ROUTES, shop.ids.values()):
        if not route.endswith("/events") or shop.app.get(id).status.final:
            path = re.sub("{name.*}", "sync", route.replace("{id}", id))
            call = {"kwargs": shop.arguments}
            body = {"name": "note", "job": call} if route.endswith("/messages") else call
            has_body = method == "POST" and not route.endswith(("/cancel", "/retry"))
            response = client.request(method, path, json=body if has_body else None)
            assert response.status_code < 300 or response.status_code == 409, f"{route}: {response.text}"
            yield f"{method} {route}", re.sub(r'"result": ?"/\?key=[^"]*"', "", response.text)  # the caller needs it whole


@pytest.fixture
def open_shop(url: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], Shop]]:
    """Opens a shop, and makes it the app of the commands."""
    monkeypatch.setattr("rota.tasks.map.run._EXPLAIN_AFTER", 0)
    monkeypatch.setattr("rota.cli.commands.worker.ensure_exit", lambda *_, **__: None)  # it could end the test's process
    module = ModuleType("secret_shop")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    monkeypatch.setenv("ROTA_APP", "secret_shop:app")
    monkeypatch.delenv("ROTA_URL", raising=False)

    def opened(value: str) -> Shop:
        shop = Shop(url, value)
        vars(module)["app"] = stack.enter_context(closing(shop.app))
        return shop

    with ExitStack() as stack:
        yield opened


@pytest.mark.parametrize("value", [SECRET, HARMLESS], ids=["secret", "harmless"])
@pytest.mark.parametrize("surface", ["commands", "json", "pages", "routes"])
def test_only_a_secret_is_hidden(
    surface: str,
    value: str,
    url: str,
    call: Call,
    tmp_path: Path,
    open_shop: Callable[[str], Shop],
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.DEBUG, "rota")
    shop = open_shop(value)
    shown = {
        "commands": commands(shop, call, as_json=False, value=value, url=url, folder=tmp_path),
        "json": commands(shop, call, as_json=True, value=value, url=url, folder=tmp_path),
        "pages": pages(shop, value),
        "routes": routes(shop, value),
    }
    outputs = [*shown[surface], ("the log", caplog.text)]
    if value == SECRET:
        assert {name for name, text in outputs if SECRET in text} == set()
    else:
        assert {name for name, text in outputs if "[redacted]" in text} == set()


def test_a_delivered_result_keeps_a_link_that_repeats_a_secret(call: Call, open_shop: Callable[[str], Shop]) -> None:
    shop = open_shop(SECRET)
    id = shop.ids["echoed"]
    client = TestClient(Api(shop.app, authorize=lambda _: Grant("ada")))
    results = client.get(f"/v1/jobs/{id}").json()["result"], call.json("jobs", "wait", id)["result"]
    assert results == (f"/?key={SECRET}",) * 2


def test_an_operator_can_ask_for_the_secrets(call: Call, open_shop: Callable[[str], Shop]) -> None:
    shop = open_shop(SECRET)
    runs = ["jobs --awaiting-signal", "jobs signals", "jobs explain {held}", "jobs show {mail}", "keys", "limits"]
    for run, flags in product([*runs, "schedules show sync yearly"], ([], ["--json"])):
        output = call.result(*run.format(**shop.ids).split(), *flags, "--show-secrets").output
        assert (SECRET in output, "[redacted]" in output) == (True, False), run
    for run in ("jobs", "top --once", "jobs wait {failed} --json"):  # these also show stored errors, which lack the secret
        assert SECRET in call.result(*run.format(**shop.ids).split(), "--show-secrets").output, run
    call("keys", "release", "charge", SECRET, "--show-secrets")
    call("jobs", "cancel", "--signal", f"go {SECRET}", "--yes", "--show-secrets")
    audit = call("audit")
    assert ("[redacted]" in audit, "cancelled 1 job" in audit, SECRET in audit) == (True, True, False)


@pytest.mark.parametrize("value", [SECRET, HARMLESS], ids=["secret", "harmless"])
def test_a_search_matches_no_secret(open_shop: Callable[[str], Shop], value: str) -> None:
    app = open_shop(value).app
    searches = [Search(query=each) for each in (value, f"key={value}", f"sequence=account:{value}")]
    searches += [Search(error=value), Search(text=value), Search(fair=value)]
    found = [bool(search_jobs(app.store, each, redactor=app._core.redactor()).jobs) for each in searches]
    assert found == [value == HARMLESS] * len(searches)
    assert search_jobs(app.store, Search(error="was declined"), redactor=app._core.redactor()).jobs


def test_the_store_keeps_the_true_values_except_in_errors(open_shop: Callable[[str], Shop]) -> None:
    shop = open_shop(SECRET)
    job = shop.app.get(shop.ids["failed"])
    assert job.attempts()[0].failure.message.startswith("[redacted] was declined")
    assert (json.loads(job.row.args), job.row.key) == (shop.arguments, SECRET)
    assert shop.app.get(shop.ids["echoed"]).result() == f"/?key={SECRET}"


def test_a_key_that_is_made_from_a_count_of_tokens_stays_visible() -> None:
    with Rota("memory://") as app:
        app.task(lambda max_tokens: None, name="ask", key=lambda max_tokens: max_tokens)
        redactor = app._core.redactor()
        assert redactor.unique_key("ask", "300") == redactor.limit_key("rate of ask by max_tokens", "300") == "300"
        assert redactor.hides_keys("rate of ask by token, max_tokens")


def test_a_schedules_form_keeps_a_redacted_key(url: str) -> None:
    with Rota(url) as app:
        task = app.task(lambda token: None, name="sync")
        task.using(key=f"sync:{SECRET}").save_schedule(Cron("@yearly", name="yearly"), token=SECRET)
        client = client_of(app)
        names = {"task": "sync", "name": "yearly"}
        form = client.get("/schedules/edit", query_string=names).text
        assert (SECRET in form, 'value="[redacted]"' in form) == (False, True)
        [seen] = re.findall(r'name="seen" value="([^"]*)"', form)
        saved = client.post(
            "/schedules/edit", data=names | {"when": "@daily", "key": "[redacted]", "seen": seen}, headers=SAME_ORIGIN
        )
        assert (saved.status_code, app.schedules()[0].job.key) == (303, f"sync:{SECRET}")


@pytest.mark.parametrize("interface", ["command", "page", "route"])
def test_a_hidden_step_or_signal_is_found_by_the_name_that_is_shown(url: str, call: Call, interface: str) -> None:
    secrets, ran = [SECRET, "invented-77b0"], []
    with Rota(url) as app:

        @app.task(name="call")
        def task(passwords: list[str], pin: int, token: str) -> None:
            for each in passwords:
                current_job().step(f"call {each} 1", ran.append, each)
            current_job().receive(f"go {passwords[1]}")

        job = task.enqueue(secrets, 1, "1")
        client = client_of(app)
        app.drain()
        _, second, signal = shown = [step["name"] for step in call.json("jobs", "show", job.id)["steps"]]
        assert shown == ["call [redacted] 1", "call [redacted 2] 1", "go [redacted 2]"]
        if interface == "command":
            call("jobs", "retry", job.id, "--from-step", second, "--yes")
        elif interface == "page":
            form = {"id": job.id, "step": second, "claim": 1, "state": "scheduled"}
            client.post("/jobs/from-step", data=form, headers=SAME_ORIGIN)
        else:
            TestClient(Api(app, authorize=lambda _: Grant("ada"))).post(
                f"/v1/jobs/{job.id}/retry", params={"from_step": second}
            )
        app.drain()
        if interface == "page":
            client.post("/jobs/signal", data={"id": job.id, "name": signal, "value": "1"}, headers=SAME_ORIGIN)
        else:
            call("jobs", "signal", job.id, signal)
        app.drain()
        assert (ran, job.refresh().status) == ([*secrets, secrets[1]], "succeeded")
        assert secrets[1] not in call("audit")
