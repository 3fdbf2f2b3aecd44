"""The ways to send a job. Each sends one call of a case's task, with the argument `n=1`."""

import asyncio
import re
import sqlite3
from collections.abc import Callable
from contextlib import ExitStack, closing, contextmanager
from contextvars import copy_context
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from pathlib import Path

import aiosqlite
import httpx
import msgspec
import psycopg
from click.testing import CliRunner

from rota import Cron, Rota, current_job
from rota.cli.commands.send import send
from rota.cli.loader.options import Target
from rota.http import Api, Grant
from rota.testing import Clock

OUTBOX_GUIDE = Path(__file__).parents[3] / "docs/stores/outbox.md"
PARENTS = "parents"
"""The only queue whose jobs run, so that the others stay as they were stored."""
clock = Clock("2040-01-01T00:00Z")


class Refused(Exception):
    """An error that a route reports without raising it."""


class Site(ExitStack):
    """An app with these defaults, and the clients that send to it."""

    def __init__(self, url, defaults):
        super().__init__()
        self.url = url
        self.app = self.enter_context(self.new_app(defaults))
        self.run = self.enter_context(asyncio.Runner()).run
        self.until_read = ExitStack()
        """Closed once the job has been read."""
        self.connection = None
        self._tasks = {}

    def new_app(self, defaults):
        return Rota(self.url, defaults=defaults, clock=clock)

    def task(self, case):
        """Return the case's task. Cases that declare the same options share one."""
        declared = repr(case.task)
        if declared not in self._tasks:

            def function(n: int) -> None: ...

            self._tasks[declared] = self.declare(function, f"task{len(self._tasks)}", case.task)
        return self._tasks[declared]

    def declare(self, function, name, options):
        return self.app.task(name=name, **options)(function)

    def call(self, method, /, *args, **kwargs):
        """Call a method, and await it if it is async."""
        result = method(*args, **kwargs)
        return self.run(result, context=copy_context()) if asyncio.iscoroutine(result) else result

    @cached_property
    def without_code(self):
        return self.enter_context(Rota(self.url, clock=clock))

    @cached_property
    def recipe(self):
        """The names of the manual's outbox, which forwards to this site's app."""
        code = re.search(r"```python\n(.*?)```", OUTBOX_GUIDE.read_text("utf-8"), re.DOTALL)[1]
        names = {"__name__": "tasks"}
        exec(re.sub(r'Rota\("[^"]*"', 'Rota("memory://"', code), names)
        self.enter_context(names["app"])
        self.enter_context(names["outbox"])
        names.update(app=self.app, through_outbox=cache(names["through_outbox"]))
        return names

    @cached_property
    def http(self):
        api = Api(self.app, authorize=lambda request: Grant("ada"))
        return httpx.AsyncClient(transport=httpx.ASGITransport(api), base_url="http://testserver")

    @cached_property
    def postgres(self):
        return self.enter_context(psycopg.connect(self.url, autocommit=True))

    @contextmanager
    def transaction(self, route, *, commit):
        if route.kind == "sql":
            with self.postgres.transaction(force_rollback=not commit):
                yield
            return
        path = self.url.removeprefix("sqlite:///")
        connection = self.run(aiosqlite.connect(path).__aenter__()) if route.is_async else sqlite3.connect(path)
        self.connection = connection
        try:
            yield
            self.call(connection.commit if commit else connection.rollback)
        finally:
            self.call(connection.close)


@dataclass(frozen=True)
class Route:
    name: str
    send: Callable
    """Takes a site and a case."""
    kind: str = "enqueue"
    """Selects the route's refusals in the table."""
    has_code: bool = True
    is_async: bool = False

    @property
    def switches_off(self):
        """Whether the route can pass `key=False`."""
        return self.kind not in ("command", "file", "sql") and not self.name.startswith("http")

    def __str__(self):
        return self.name


def enqueue(site, task, method):
    site.call(getattr(task, method), 1)


def enqueue_many(site, task, method):
    site.call(getattr(task, method), [(1,)])


def enqueue_rows(site, task, method):
    site.call(getattr(task, method), [{"n": 1}])


def post(site, task, method):
    site.call(getattr(task, method), "event", args=(1,))


def schedule(site, task, method):
    """Schedule a single run, for a minute from now."""
    now = clock.move(hours=1)
    site.call(getattr(task, method), Cron(f"{now.minute + 1} {now.hour} {now.day} {now.month} *", name=str(now)), 1)
    if method == "schedule":
        site.app.drain([PARENTS], schedules=True)


def run_schedules(site):
    clock.move(minutes=1)
    site.app.drain([PARENTS], schedules=True)
    clock.move(minutes=59)


def gather(site, task, method):
    def parent(n):
        current_job().gather("each", task, [(1,)])

    async def async_parent(n):
        await current_job().agather("each", task, [(1,)])

    declare = site.app.task(name="parent", queue=PARENTS, max_attempts=1)
    job = declare(parent if method == "gather" else async_parent).enqueue(0)
    site.app.run_one([PARENTS])
    del site.app.tasks["parent"]
    if job.refresh().status == "failed":
        raise Refused(job.reason)


def map_items(site, task, method):
    """The invalid second item makes the map yield while the job of the first still waits."""
    results = getattr(task, method)([1, object()], ordered=False, return_exceptions=True)
    if method == "map":
        next(site.until_read.enter_context(closing(results)))
    else:
        site.until_read.callback(lambda: site.run(results.aclose()))
        site.run(anext(results))


JOINING_METHODS = {
    "enqueue": (enqueue, "enqueue"),
    "aenqueue": (enqueue, "enqueue"),
    "enqueue_many": (enqueue_many, "enqueue"),
    "aenqueue_many": (enqueue_rows, "enqueue"),
    "post": (post, "post"),
    "apost": (post, "post"),
    "save_schedule": (schedule, "schedule"),
    "asave_schedule": (schedule, "schedule"),
}
"""For each method that can join a transaction: the function that calls it, and its kind."""
SYNC_JOINING_METHODS = [name for name in JOINING_METHODS if not name.startswith("a")]
METHODS = JOINING_METHODS | {
    "gather": (gather, "gather"),
    "agather": (gather, "gather"),
    "map": (map_items, "map"),
    "amap": (map_items, "map"),
    "schedule": (schedule, "schedule"),
}


def routes(bind, methods):
    """Return a route for each of these methods of the object that `bind` returns."""

    def route(method):
        call, kind = METHODS[method]
        return Route(
            f"{bind.__name__}.{method}",
            lambda site, case: call(site, bind(site, case), method),
            kind,
            has_code=bind is not without_code,
            is_async=method.startswith("a"),
        )

    return [route(method) for method in methods]


def task(site, case):
    return site.task(case).using(**case.using) if case.using else site.task(case)


def by_name(site, case):
    return site.app.named(site.task(case).name).using(**case.using)


def without_code(site, case):
    return site.without_code.named(site.task(case).name).using(**case.using)


def with_connection(route):
    def joined(site, case):
        route.send(site, replace(case, using=case.using | {"connection": site.connection}))

    return replace(route, name=f"{route} with a connection", send=joined)


def within(route):
    def joined(site, case):
        with (site.app if route.has_code else site.without_code).within(site.connection):
            route.send(site, case)

    return replace(route, name=f"{route} within", send=joined)


def over_http(site, case, path, body_of):
    call = {"args": [1], "options": msgspec.to_builtins(case.using)}
    response = site.run(site.http.post(f"/v1/tasks/{site.task(case).name}/{path}", json=body_of(call)))
    if response.is_error:
        raise Refused(response.text)


def rota_send(site, case, app, *arguments):
    flags = []
    for name, value in msgspec.to_builtins(case.outside_python().using).items():
        flag = name.replace("_", "-")
        if isinstance(value, bool):
            flags.append(f"--{flag}" if value else f"--no-{flag}")
        elif isinstance(value, dict):
            flags += [f"--{flag}={key}={text}" for key, text in value.items()]
        else:
            flags.append(f"--{flag}={value}")
    words = [site.task(case).name, *arguments, *flags]
    result = CliRunner().invoke(send, words, input="n\n1\n", obj=Target(loader=lambda: app), catch_exceptions=False)
    if result.exit_code:
        raise Refused(result.output)


def through_outbox(site, case):
    site.recipe["through_outbox"](site.task(case)).using(**case.using).enqueue(1)
    site.recipe["outbox"].drain(now="2100-01-01T00:00Z")


def from_sql(site, case):
    case = case.outside_python()
    options = "".join(f', "{name}" => %s' for name in case.using)
    site.postgres.execute(f"select rota_enqueue(%s, '[1]'{options})", [site.task(case).name, *map(str, case.using.values())])


[ENQUEUE] = routes(task, ["enqueue"])
SQL = Route("rota_enqueue", from_sql, "sql", has_code=False)
ROUTES = [
    *routes(task, METHODS),
    *routes(by_name, SYNC_JOINING_METHODS),
    *routes(without_code, JOINING_METHODS),
    Route("http", partial(over_http, path="jobs", body_of=lambda call: call)),
    Route("http list", partial(over_http, path="jobs", body_of=lambda call: [call])),
    Route("http post", partial(over_http, path="messages", body_of=lambda call: {"name": "event", "job": call}), "post"),
    Route("rota send", lambda site, case: rota_send(site, case, site.app, "1"), "command"),
    Route(
        "rota send without code", lambda site, case: rota_send(site, case, site.without_code, "1"), "command", has_code=False
    ),
    Route("rota send --from", lambda site, case: rota_send(site, case, site.app, "--from", "-"), "file"),
    Route("outbox", through_outbox, "outbox"),
]
JOINING_ROUTES = [
    join(route)
    for join in (with_connection, within)
    for route in [*routes(task, JOINING_METHODS), *routes(without_code, JOINING_METHODS)]
]
