"""Mistakes that would lose work in silence are refused, and correct programs of the same form are not."""

import sqlite3
from contextlib import ExitStack, closing, contextmanager
from textwrap import dedent, indent
from typing import Annotated

import pytest
from fastapi import Depends, FastAPI
from fastapi.testclient import TestClient

from rota import ConfigError, Rota
from rota.worker import Worker

SHOP = """
import asyncio, json, logging, time
from rota import Abandon, Blueprint, Rota, current_job

app, other = Rota("memory://"), Rota("memory://")
log = logging.getLogger("shop")
PREFIX = "account"

@app.transaction
def db():
    yield

class Gateway:
    def charge(self, order): ...
    def post(self, order): ...

gateway = Gateway()
ship, audit = app.task(name="ship")(lambda order: None), other.task(name="audit")(lambda order: None)

def load(order):
    return query(order)

def query(order):
    return db.get().execute("select 1")

def price(order):
    return json.loads(order)
"""


@pytest.fixture
def declare(tmp_path):
    def declare(header, body, after=""):
        path = tmp_path / "shop.py"
        path.write_text(f"{SHOP}\n{header}\n{indent(dedent(body).replace('; ', chr(10)), '    ')}\n{after}\n")
        exec(compile(path.read_text(), str(path), "exec"), names)
        return names["app"]

    names = {"__name__": "shop"}
    yield declare
    names["app"].close()


PAY = "@app.task\nasync def pay(order, flag=False):"


@pytest.mark.parametrize(
    "body",
    [
        "ship.enqueue(order); gateway.charge(order); db.get()",
        "await ship.using(delay=5).aenqueue(order); await db.aget()",
        "log.info('paying'); total = price(order); declared_later.enqueue(total); db.get()",
        "job = ship.enqueue(order); db.get().execute('insert', job.id)",
        "app.signal(order, 'paid'); db.get()",
        "job = app.get(order); job.post('paid'); db.get()",
        "ship.using(key=order).post('paid'); db.get()",
        "current_job().step('load', load, order); app.send('ship', order); db.get()",
        "if flag:\n    id = ship.enqueue(order).id\n    log.info('sent')\ndb.get()",
        "with app.together():\n    ship.enqueue(order)\ndb.get()",
        "ship.enqueue(order)\nif flag:\n    db.get()",
        "for item in order:\n    ship.enqueue(item)\n    db.get()",
        "try:\n    ship.enqueue(order)\nfinally:\n    log.info('sent')\ndb.get()",
    ],
)
def test_a_send_before_the_transaction_is_refused(declare, body):
    app = declare(PAY, body, after="declared_later = ship")
    with pytest.raises(ConfigError, match=r"pay sends a job, signal or message in line \d+, before db\.a?get\(\) opens"):
        app.drain()


@pytest.mark.parametrize(
    "body",
    [
        "for item in order:\n    db.get()\n    ship.enqueue(item)",
        "for item in order:\n    if flag:\n        ship.enqueue(flag)\n    db.get()\n    flag = item",
        "if flag:\n    ship.enqueue(order)\n    return\ndb.get()",
        "if flag:\n    ship.enqueue(order)\n    current_job().continue_as_new(order)\ndb.get()",
        "if flag:\n    ship.enqueue(order)\nelse:\n    db.get()",
        "if flag:\n    ship.enqueue(order)\nif not flag:\n    db.get()",
        "if flag:\n    ship.enqueue(order)\nif flag:\n    return\ndb.get()",
        "for item in order:\n    if flag:\n        ship.enqueue(item)\n        continue\n    db.get()",
        "try:\n    ship.enqueue(order)\nexcept OSError:\n    db.get()",
        "current_job().step('announce', lambda: ship.enqueue(order).id); db.get()",
        "ship.enqueue(order).wait(); db.get()",
        "job = ship.enqueue(order); gateway.charge(job); db.get()",
        "ship.enqueue(order); current_job().receive('shipped'); db.get()",
        "load(order); ship.enqueue(order); db.get()",
        "ship.enqueue(load(order)); db.get()",
        "gateway.charge(order); ship.enqueue(order); db.get()",
        "sending = ship.aenqueue(order); await db.aget(); await sending",
        "ship.using(connection=order).enqueue(order); db.get()",
        "with app.within(order):\n    ship.enqueue(order)\ndb.get()",
        "audit.enqueue(order); db.get()",
        "gateway.post(order); db.get()",
        "order.save(); ship.enqueue(order); db.get()",
        "try:\n    ship.enqueue(order)\n    return\nexcept KeyError:\n    pass\ndb.get()",
        "if flag:\n    ship.enqueue(order)\nrequire(not flag)\ndb.get()",
        "if flag:\n    ship.enqueue(order)\nconnection = None if flag else db.get()",
        f"total = {' + '.join(['price(order)'] * 600)}; ship.enqueue(total); db.get()",
    ],
    ids=lambda body: body[:80],
)
def test_a_correct_task_with_a_send_above_the_transaction_is_accepted(declare, body):
    Worker(declare(PAY, body))


def test_a_worker_refuses_a_blueprints_batch_that_sends_before_the_transaction(declare):
    hook = "@app.on_start\ndef announce(job):\n    log.info('started')"
    header = "tasks = Blueprint()\n@tasks.batch(size=5, wait=1)\ndef pay(orders):"
    app = declare(header, "ship.enqueue(orders); db.get()", after=f"{hook}\napp.include(tasks)")
    with pytest.raises(ConfigError, match="pay sends a job"):
        app.beside().start()


@pytest.mark.parametrize(
    "after",
    [
        "later = ship; pay.on_start(lambda job: load(job))",
        "later = ship; app.on_start(gateway.charge)",
        "later = ship; app.on_enqueue(load)",
        "later = audit",
        "audits = Blueprint(); later = audits.task(name='later')(price); other.include(audits)",
        "",
    ],
)
def test_a_send_is_not_early_if_a_later_hook_may_open_the_transaction_or_its_task_is_not_the_apps(declare, after):
    Worker(declare(PAY, "later.enqueue(order); db.get()", after))


def test_a_declaration_below_a_task_does_not_get_it_refused(declare):
    Worker(declare(PAY, "total = tax(order); ship.enqueue(total); db.get()", after="def tax(order):\n    return order"))


def sync(options="", parameters="account: int, page: int = 1", key="lambda account: f'{PREFIX}:{account}'", app="app"):
    return f"@{app}.task(key={key}, {options})\ndef sync({parameters}):"


@pytest.mark.parametrize(
    ("header", "body"),
    [
        (sync(), "sync.enqueue(account, page + 1)"),
        (sync(parameters="account, page=1"), "sync.using(delay=5).enqueue(page=page + 1, account=account)"),
        (sync(key="'all'", app="Blueprint()"), "sync.enqueue(account + 1)"),
    ],
)
def test_a_task_that_enqueues_itself_under_its_own_key_is_refused(declare, header, body):
    with pytest.raises(ConfigError, match=r"sync enqueues itself in line \d+ with its key unchanged"):
        declare(header, body)


@pytest.mark.parametrize(
    ("header", "body"),
    [
        (sync("key_until='started'"), "sync.enqueue(account, page + 1)"),
        (sync("replace=True"), "sync.enqueue(account, page + 1)"),
        (sync(key="lambda account, page: f'{account}:{page}'"), "sync.enqueue(account, page + 1)"),
        (sync(key="lambda account: f'{account}:{time.time() // 60}'"), "sync.enqueue(account)"),
        (sync(key="lambda account: account or None"), "sync.enqueue(account)"),
        (sync(parameters="account", key="lambda account: account['page']"), "advance(account); sync.enqueue(account)"),
        (sync(), "sync.using(key_until='started').enqueue(account)"),
        (sync(), "account += 1; sync.enqueue(account)"),
        (sync(), "sync.enqueue(page, account)"),
        (sync(parameters="account"), "account.pop(); sync.enqueue(account)"),
        (sync(parameters="account: dict"), "advance(account); sync.enqueue(account)"),
        (sync(), "current_job().finish_within(page); sync.enqueue(account)"),
        (sync(), "with schema_context(page):\n    sync.enqueue(account)"),
    ],
)
def test_a_task_whose_enqueue_of_itself_can_add_a_job_is_accepted(declare, header, body):
    declare(header, body)


@pytest.mark.parametrize("line", ["sync.using(key=f'account:{account}').enqueue(account)", "later(account)"])
def test_the_remedies_for_a_direct_call_add_one_job_under_the_tasks_key(declare, line):
    app = declare(sync(), line, after="def later(account):\n    sync.enqueue(account)\nsync(7); sync(7)")
    assert [job.key for job in app.jobs()] == ["account:7"]


def test_a_map_as_a_statement_raises_unless_its_results_are_used(app):
    mail = app.task(name="mail", keep_result=True)(lambda user: user)
    with pytest.raises(ConfigError, match=r"mail\.map\(…\) as a statement enqueues nothing"):
        mail.using(priority=1).map(
            [1, 2],
        )
    with pytest.raises(ConfigError, match="as a statement"):
        mail.amap([1, 2])
    groups = []
    groups.extend(map(mail.map, [[1, 2]]))
    with app.beside():
        assert list(groups[0]) == [1, 2]


def test_within_is_refused_around_the_yield_of_a_sync_dependency_and_works_on_top_of_it(tmp_path):
    web = FastAPI()
    with Rota(f"sqlite:///{tmp_path / 'shop.db'}") as app:
        app.migrate()

        def get_session():
            with closing(sqlite3.connect(tmp_path / "shop.db", check_same_thread=False)) as session, session:
                yield session

        Session = Annotated[object, Depends(get_session)]

        @contextmanager
        def unit_of_work(session):
            with app.within(session):
                yield session

        def around_yield(session: Session):
            with unit_of_work(session):
                yield

        def before_yield(session: Session):
            with unit_of_work(session):
                app.send("audit")
            yield

        async def on_top(session: Session):
            with app.within(session):
                yield

        def fail():
            app.send("ship")
            raise LookupError

        web.post("/around", dependencies=[Depends(around_yield)])(fail)
        web.post("/top", dependencies=[Depends(on_top)])(fail)
        web.post("/before", dependencies=[Depends(before_yield)])(lambda: None)
        with TestClient(web) as client:
            with pytest.raises(ConfigError, match="enter it in an async dependency on top"):
                client.post("/around")
            with pytest.raises(LookupError):
                client.post("/top")
            client.post("/before")
        assert [job.task for job in app.jobs()] == ["audit"]


def test_within_is_refused_if_a_class_or_an_exit_stack_keeps_it_open_at_the_yield():
    app, session = Rota("memory://"), sqlite3.connect(":memory:", check_same_thread=False)

    class ByHand:
        def __enter__(self):
            self.scope = app.within(session)
            self.scope.__enter__()

        def __exit__(self, *error): ...

    class ByStack(ByHand):
        def __enter__(self):
            with ExitStack() as stack:
                stack.enter_context(app.within(session))
                self.stack = stack.pop_all()

    class Closes(ByHand):
        def __enter__(self):
            with app.within(session):
                pass
            with ExitStack() as stack:
                stack.enter_context(app.within(session))

    def through(unit):
        def dependency():
            with unit():
                yield

        return dependency

    def in_stack():
        with ExitStack() as stack:
            stack.enter_context(app.within(session))
            yield

    def after_stack():
        with ExitStack() as stack:
            stack.enter_context(app.within(session))
        yield

    def after_close():
        with ExitStack() as stack:
            stack.enter_context(app.within(session))
            stack.close()
            yield

    def request(dependency):
        web = FastAPI()
        web.post("/", dependencies=[Depends(dependency)])(lambda: None)
        TestClient(web).post("/")

    for dependency in through(ByHand), through(ByStack), in_stack:
        with pytest.raises(ConfigError, match="enter it in an async dependency on top"):
            request(dependency)
    for dependency in through(Closes), after_stack, after_close:
        request(dependency)
    session.close()
    app.close()
