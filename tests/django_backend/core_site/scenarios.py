"""Assertions that need a configured Django. Run as `python scenarios.py NAME…`; each scenario starts with no jobs or orders."""

# ruff: noqa: E402

import asyncio
import gc
import logging
import sqlite3
import subprocess
import sys
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from http import HTTPMethod
from io import StringIO
from logging.handlers import BufferingHandler
from pathlib import Path
from unittest.mock import patch
from uuid import uuid4

import django

django.setup()

from django.core.mail import send_mail
from django.core.management import CommandError, call_command
from django.core.signals import request_finished, request_started
from django.db import connection, transaction
from django.test import override_settings
from django.utils import timezone
from shop import api, tasks
from shop.models import Order

import rota.django
from rota import ConfigError, Every, Limit, Rota, StoreError, Transition, admin, current_job
from rota.django import RotaBackend, exceptions, get_app, load_app
from rota.django.database import database_url
from rota.execution.attempt import Attempt
from rota.worker import Worker

app = get_app()


def raises(kind, call, *args, **kwargs):
    try:
        call(*args, **kwargs)
    except kind as error:
        return str(error)
    raise AssertionError(f"{call} did not raise {kind}")


def drained(result):
    app.drain()
    result.refresh()
    return result


def finished(result):
    """Wait for a worker in another process."""
    with suppress(Exception):  # a failure is shown by the result
        app.get(result.id).wait(90)
    result.refresh()
    return result


def results():
    result = tasks.echo.using(priority=3.0, queue_name="mail").enqueue((1, b"two"), names={1: HTTPMethod.GET})
    assert (result.args, result.kwargs) == ([[1, "two"]], {"names": {"1": "GET"}})
    assert result == tasks.echo.get_result(result.id)
    assert abs(result.enqueued_at - timezone.now()) < timedelta(minutes=5)
    assert drained(result).return_value == [[[1, "two"]], {"names": {"1": "GET"}}]
    assert result.enqueued_at <= result.started_at == result.last_attempted_at <= result.finished_at
    assert result.attempts == 1
    assert result.worker_ids != [""]
    assert drained(tasks.type_of.enqueue(str(uuid4()))).return_value == "str"
    assert drained(asyncio.run(tasks.acount_orders.aenqueue())).return_value == 0
    for value in (uuid4(), {1}, float("nan"), timezone.now()):
        raises(TypeError, tasks.echo.enqueue, value)
    for missing in ("", "1; drop table", str(uuid4()), 123):
        for module in api.exception_modules:
            raises(module.TaskResultDoesNotExist, tasks.echo.get_result, missing)
    assert "not a Django task" in raises(api.exceptions.TaskResultDoesNotExist, tasks.echo.get_result, app.send("os.abort").id)


def few_shapes_of_calls_are_checked():
    logging.getLogger("rota").addHandler(handler := BufferingHandler(100))
    with patch("rota.django.execution._MAX_SHAPES", 5):
        results = [tasks.type_of.enqueue(*range(count)) for count in range(2, 12)]
    logging.getLogger("rota").removeHandler(handler)
    assert 0 < len(handler.buffer) <= 6
    assert len(app.jobs()) == len(results)


def named_mistakes():
    logging.getLogger("rota").addHandler(handler := BufferingHandler(100))
    tasks.flaky.enqueue(2)
    tasks.type_of.enqueue(1)
    tasks.type_of.enqueue(1, 2)
    tasks.type_of.enqueue(3, 4)
    logging.getLogger("rota").removeHandler(handler)
    assert [record.getMessage() for record in handler.buffer] == [
        "shop.tasks.type_of cannot be called like this, so its job will fail: too many positional arguments"
    ]
    try:
        tasks.echo.get_result(str(uuid4()))
    except api.exceptions.TaskResultDoesNotExist as error:
        notes = error.__notes__
    assert "keep_succeeded" in notes[0]


def failures():
    result = drained(tasks.flaky.enqueue(2))
    assert result.return_value == [3, result.id, "RUNNING", 2]
    assert (result.attempts, [error.exception_class for error in result.errors]) == (3, [ValueError] * 2)
    assert result.errors[1].traceback.endswith("ValueError: attempt 2\n")
    assert result.started_at < result.last_attempted_at

    result = drained(tasks.flaky.using(max_attempts=2).enqueue(9))
    assert (result.status, result.attempts) == ("FAILED", 2)
    app.get(result.id).retry()
    result.refresh()
    assert (result.status, result.attempts, result.errors) == ("READY", 0, [])
    app.get(result.id).cancel()
    result.refresh()
    assert (result.status, [error.exception_class for error in result.errors]) == ("FAILED", [exceptions.TaskCancelled])

    result = drained(tasks.unstorable.enqueue())
    assert (result.status, [error.exception_class for error in result.errors]) == ("FAILED", [TypeError])
    result = tasks.controlled.enqueue()
    app.drain()
    app.drain(now=timezone.now() + timedelta(seconds=1))
    app.drain(now=timezone.now() + timedelta(seconds=2))
    result.refresh()
    assert (result.return_value, [error.exception_class.__name__ for error in result.errors]) == (2, ["Retry"])


def unknown_task():
    result = tasks.echo.using(max_attempts=1).enqueue()
    with Rota(app.url) as older_release:
        older_release.drain()
    result.refresh()
    assert (result.status, result.attempts) == ("FAILED", 1)
    assert [error.exception_class for error in result.errors] == [exceptions.UnknownTask]
    assert "shop.tasks.echo" in result.errors[0].traceback


def lost_worker():
    crashed = drained(tasks.crash.enqueue())
    assert (crashed.status, [error.exception_class for error in crashed.errors]) == ("FAILED", [exceptions.WorkerLost])

    result = tasks.kill_worker.using(max_attempts=1).enqueue()
    manage = Path(__file__).with_name("manage.py")
    subprocess.run([sys.executable, manage, "rota", "worker", "--lease", "2s", "--name", "doomed"], check=True, timeout=90)
    signalled = []

    def receiver(task_result, **_):
        signalled.append((task_result.id, task_result.status, task_result.errors[0].exception_class))

    api.signal_modules[0].task_finished.connect(receiver)
    with app.beside(lease=2):
        finished(result)
    assert (result.status, result.attempts) == ("FAILED", 1)
    assert [error.exception_class for error in result.errors] == [exceptions.WorkerLost]
    assert result.enqueued_at <= result.started_at <= result.finished_at
    assert signalled == [(result.id, "FAILED", exceptions.WorkerLost)]


def store_fails_at_commit():
    """Needs a SQLite store in another file than the database."""
    logging.getLogger("rota").addHandler(handler := BufferingHandler(100))
    results = []

    def order():
        with transaction.atomic():
            Order.objects.create(item="lamp")
            results.append(tasks.echo.enqueue("a secret"))
            blocker.execute("begin immediate")

    with closing(sqlite3.connect(app.url.removeprefix("sqlite:///"))) as blocker:
        raises(StoreError, order)
    [record] = [each for each in handler.buffer if each.levelno == logging.ERROR]
    assert "the transaction committed" in record.getMessage()
    assert f"shop.tasks.echo {results[0].id}" in record.getMessage()
    assert "a secret" not in record.getMessage()
    assert (Order.objects.count(), app.jobs()) == (1, [])


def overrides_follow_the_transaction():
    def stored():
        return list(app.store.overrides())

    def write():
        app.set_limit("plans", "1/m")

    app.task(name="upgrade", rate=Limit("9/m", name="plans"))(lambda: None)
    with suppress(ZeroDivisionError), transaction.atomic():
        write()
        raise ZeroDivisionError
    assert stored() == []
    with transaction.atomic():
        write()
    assert stored() == ["plans"]


def schedule_in_a_request():
    request_started.send(None)
    raises(ConfigError, tasks.echo.schedule, "@daily", 1)
    request_finished.send(None)
    tasks.echo.schedule("@daily", 1)


def signals():
    seen = []

    def receiver(signal, sender, task_result, **_):
        assert sender is RotaBackend
        stored = tasks.flaky.get_result(task_result.id)
        seen.append((names[signal], task_result.status, stored.status, len(task_result.errors), sys.exc_info()[0]))

    def broken(**_):
        raise RuntimeError("a receiver's own fault")

    for module in api.signal_modules:
        names = {module.task_enqueued: "enqueued", module.task_started: "started", module.task_finished: "finished"}
        for signal in names:
            signal.connect(receiver)
        module.task_started.connect(broken)
        seen.clear()
        drained(tasks.flaky.enqueue(0))
        drained(tasks.flaky.using(max_attempts=2).enqueue(9))
        for signal in names:
            signal.disconnect(receiver)
        assert seen == [
            ("enqueued", "READY", "READY", 0, None),
            ("started", "RUNNING", "RUNNING", 0, None),
            ("finished", "SUCCESSFUL", "SUCCESSFUL", 0, None),
            ("enqueued", "READY", "READY", 0, None),
            ("started", "RUNNING", "RUNNING", 0, None),
            ("started", "RUNNING", "RUNNING", 1, None),
            ("finished", "FAILED", "FAILED", 2, ValueError),
        ], seen


def started_receivers_may_query():
    """Django refuses a query on the event loop, and only logs a receiver's error."""
    counts = []

    def receiver(**_):
        Order.objects.create(item="started")
        counts.append(Order.objects.count())

    started = api.signal_modules[0].task_started
    started.connect(receiver)
    results = [drained(tasks.acount_orders.enqueue()), drained(tasks.count_orders.enqueue())]
    started.disconnect(receiver)
    assert counts == [each.return_value for each in results] == [1, 2], counts


def options():
    first, second = (tasks.echo.using(key="once").enqueue(number) for number in (1, 2))
    assert (second.id, second.args) == (first.id, [1])
    lasting = tasks.echo.using(key="ever", key_until="forever")
    app.delete((first := lasting.enqueue(1)).id)
    assert lasting.enqueue(2).id == first.id
    raises(api.exceptions.TaskResultDoesNotExist, lasting.enqueue(2).refresh)
    limited = [tasks.hourly.enqueue(customer) for customer in ("ada", "ada", "bob")]
    misfit = tasks.hourly.using(max_attempts=1).enqueue()
    assert [drained(each).status for each in (*limited, misfit)] == ["SUCCESSFUL", "READY", "SUCCESSFUL", "FAILED"]
    assert app.get(tasks.echo.enqueue().id).max_attempts == 5
    assert "max_attempts" in raises(api.InvalidTask, api.task_with_options(max_attempts=0), tasks.echo.func)
    assert "other options" in raises(api.InvalidTask, api.task_with_options(max_attempts=9), tasks.flaky.func)
    assert "lambda" in raises(api.InvalidTask, tasks.task, anonymous[0])
    for error in api.invalid_task_errors:
        raises(error, tasks.echo.using, priority=101)

    changed = {"defaults": {"max_attempts": 7}, "tasks": {"shop.tasks.too_slow": {"max_attempts": 2, "concurrency": 1}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        jobs = [app.get(each.enqueue().id) for each in (tasks.echo, tasks.flaky, tasks.too_slow)]
        assert [job.max_attempts for job in jobs] == [7, 3, 2]
        assert "shop.tasks.too_slow" in dict(app._core.limit_registry.concurrency_limits)
    assert app._core.limit_registry.concurrency_limits == []

    changed = {"defaults": {"retry": "0s"}, "tasks": {"shop.tasks.count_orders": {"at_most_once": True}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        misfit = drained(tasks.count_orders.enqueue(no_such_parameter=1))
        assert (misfit.status, misfit.attempts, app.tasks["shop.tasks.count_orders"].at_most_once) == ("FAILED", 1, True)
    changed = {"defaults": {"at_most_once": True}, "tasks": {"shop.tasks.count_orders": {"retry": "5s"}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        assert [app.tasks[f"shop.tasks.{name}"].at_most_once for name in ("echo", "count_orders")] == [True, False]
    assert "contradicts" in raises(api.InvalidTask, api.task_with_options(at_most_once=True, retry="5s"), tasks.echo.func)

    changed = {"defaults": {"concurrency": Limit(2)}, "tasks": {"shop.tasks.echo": {"retry": 5}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        assert all(app.tasks[f"shop.tasks.{name}"].limits for name in ("flaky", "count_orders"))
        assert "not a number of retries" in raises(Exception, tasks.echo.enqueue)

    changed = {"tasks": {"shop.tasks.echo": {"version": 2}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        assert app.get(drained(tasks.echo.enqueue()).id).row.version == 2
    assert "whole number" in raises(api.InvalidTask, api.task_with_options(version=0), tasks.echo.func)

    quota = Limit("1/d", name="quota", burst=9, cost=lambda customer: len(customer))
    changed = {"tasks": {"shop.tasks.hourly": {"rate": quota, "fair": lambda customer: customer}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        results = [tasks.hourly.enqueue("grace"), tasks.hourly.using(fair="vip").enqueue("edsger")]
        assert [app.get(each.id).row.fair for each in results] == ["grace", "vip"]
        assert [drained(each).status for each in results] == ["SUCCESSFUL", "READY"]

    changed = {"tasks": {"shop.tasks.hourly": {"key": lambda customer: customer, "delay": "1h", "replace": True}}}
    with override_settings(TASKS={"default": {"BACKEND": "rota.django.RotaBackend", "OPTIONS": changed}}):
        first, second = (tasks.hourly.enqueue("ada") for _ in range(2))
        assert (first.id, app.get(first.id).status) == (second.id, "scheduled")
    assert "pass a key" in raises(api.InvalidTask, api.task_with_options(replace=True), tasks.echo.func)


anonymous = [lambda: None]


def times():
    later = timezone.now() + timedelta(hours=1)
    result = tasks.echo.using(run_after=later).enqueue()
    assert tasks.echo.get_result(result.id).task.run_after == later
    assert drained(result).status == "READY"
    delayed = tasks.echo.using(run_after=timedelta(hours=2)).enqueue()
    assert tasks.echo.get_result(delayed.id).task.run_after > later
    with override_settings(USE_TZ=False):
        noon = datetime.fromisoformat("2099-01-01 12:00")
        result = tasks.echo.using(run_after=noon).enqueue()
        assert result.enqueued_at.tzinfo is None
        assert tasks.echo.get_result(result.id).task.run_after == noon
    assert tasks.echo.get_result(result.id).task.run_after == datetime(2099, 1, 1, 3, tzinfo=UTC)


def transactions():
    with transaction.atomic():
        Order.objects.create(item="lamp")
        kept = tasks.count_orders.enqueue()
        with suppress(KeyError), transaction.atomic():
            undone = tasks.echo.enqueue()
            raise KeyError
        kept.refresh()
        assert kept.status == "READY"
        raises(api.exceptions.TaskResultDoesNotExist, undone.refresh)
        assert app.jobs() == []
    assert [job.id for job in app.jobs()] == [kept.id]
    assert drained(kept).return_value == 1
    for database in django.db.connections:
        with suppress(KeyError), transaction.atomic(database):
            tasks.echo.enqueue().refresh()
            raise KeyError
        assert len(app.jobs()) == 1
    with transaction.atomic("other"):
        result = tasks.echo.enqueue()
    assert drained(result).status == "SUCCESSFUL"


@contextmanager
def without_autocommit():
    transaction.set_autocommit(False)
    try:
        yield
    finally:
        transaction.rollback()
        transaction.set_autocommit(True)


def autocommit_off():
    with without_autocommit():
        undone = tasks.echo.enqueue()
        undone.refresh()
        assert app.jobs() == []
        transaction.rollback()
        raises(api.exceptions.TaskResultDoesNotExist, undone.refresh)
        Order.objects.create(item="lamp")
        kept = tasks.count_orders.enqueue()
        assert app.jobs() == []
        transaction.commit()
    assert [job.id for job in app.jobs()] == [kept.id]
    assert drained(kept).return_value == 1


def steps_follow_a_transaction_without_autocommit():
    @app.task(name="order_by_hand", retry="0s")
    def order():
        with without_autocommit():
            current_job().step("order", lambda: Order.objects.create(item="book").pk)
            if current_job().attempt == 1:
                raise ConnectionError
            transaction.commit()
        if current_job().attempt == 2:
            raise ConnectionError

    job = order.enqueue()
    app.drain()
    assert (job.refresh().status, job.attempt, Order.objects.count()) == ("succeeded", 3, 1)


def plain_tasks_and_mail():
    with suppress(KeyError), transaction.atomic():
        tasks.plain.enqueue(uuid4())
        send_mail("Lost", "text", "shop@example.com", ["ada@example.com"])
        assert connection.run_on_commit == []
        raise KeyError
    assert app.jobs() == []
    with transaction.atomic():
        Order.objects.create(item="lamp")
        job = tasks.plain.enqueue(uuid4())
        send_mail("Receipt", "text", "shop@example.com", ["ada@example.com"])
    assert sorted(map(str, app.drain())) == ["ran deliver", "ran shop.tasks.plain"]
    assert job.result() == ["UUID", "lamp"]


def connections():
    connection.close()
    assert drained(tasks.open_connections.enqueue()).return_value == []
    assert connection.connection is None
    drained(tasks.count_orders.enqueue())
    assert connection.connection is None
    drained(tasks.leave_transaction_open.enqueue())
    assert drained(tasks.count_orders.enqueue()).return_value == 0


def first_attempt_reads_nothing():
    calls = set()
    result = tasks.flaky.enqueue(0)
    sys.setprofile(lambda frame, *_: calls.add((frame.f_globals.get("__name__", ""), frame.f_code.co_name)))
    try:
        app.drain()
    finally:
        sys.setprofile(None)
    store_calls = {name for module, name in calls if module.startswith("rota.stores.")}
    assert "claim" in store_calls
    assert not store_calls & {"get", "attempts"}
    assert drained(result).status == "SUCCESSFUL"


def ended_jobs_are_freed_at_once():
    """The stopped worker and Django's connections are cyclic garbage too, so this counts only the jobs' objects."""
    results = [tasks.count_orders.enqueue(), tasks.acount_orders.enqueue(), tasks.flaky.enqueue(1), tasks.flaky.enqueue(9)]
    gc.collect()
    gc.set_debug(gc.DEBUG_SAVEALL)
    Worker(app, burst=True, concurrency=1).run()
    gc.collect()
    gc.set_debug(0)
    assert [each for each in gc.garbage if isinstance(each, Attempt | ValueError)] == []
    assert [app.get(each.id).status for each in results] == ["succeeded", "succeeded", "succeeded", "failed"]


def drain_keeps_the_callers_transaction():
    result = tasks.count_orders.enqueue()
    with transaction.atomic():
        Order.objects.create(item="lamp")
        assert drained(result).return_value == Order.objects.count() == 1


def renamed_database():
    before = tasks.echo.enqueue()
    connection.close()
    name = connection.settings_dict["NAME"]
    connection.settings_dict["NAME"] = Path("odd ?#%41 name.db")
    app.migrate()
    with transaction.atomic():
        after = tasks.echo.enqueue()
    assert [job.id for job in app.jobs()] == [after.id]
    connection.close()
    connection.settings_dict["NAME"] = name
    assert [job.id for job in app.jobs()] == [before.id]


def postgres_urls():
    from psycopg.conninfo import conninfo_to_dict

    from rota.stores.postgres.url import read_url

    original = dict(connection.settings_dict)
    options = {"pool": True, "isolation_level": 2, "server_side_binding": True, "sslmode": "require", "assume_role": "an owner"}
    options["options"] = '-c search_path="$user",Shop,public'
    for host in ("/run/my sockets", "db.example.com", "::1", "one,two"):
        connection.settings_dict.update(NAME="a/b?", USER="me@x", PASSWORD="p@:/&% =", HOST=host, PORT=5433, OPTIONS=options)
        url = read_url(database_url("default"))
        assert url.options == {"schema": "shop"}
        assert "p%40" not in url.redacted
        assert conninfo_to_dict(url.conninfo) == {
            "dbname": "a/b?",
            "user": "me@x",
            "password": "p@:/&% =",
            "host": host,
            "port": "5433",
            "sslmode": "require",
            "options": options["options"] + r" -c role=an\ owner",
        }
    connection.settings_dict.update(original)


def commands():
    result = tasks.echo.enqueue()
    call_command("rota", "jobs", "--json", stdout=(out := StringIO()))
    assert result.id in out.getvalue()
    call_command("rota", "stats", stdout=(out := StringIO()))
    assert "queued" in out.getvalue().lower()
    assert "No such command" in raises(CommandError, call_command, "rota", "nonsense")
    assert "pass default" in raises(CommandError, call_command, "rota", "stats", backend="missing")


def uses_the_named_app():
    from shop import own_app

    assert load_app() is own_app.app
    assert drained(tasks.echo.enqueue(1)).return_value == [[1], {}]


def with_a_worker():
    from shop.unlisted import hidden

    Order.objects.create(item="lamp")
    meetings = [tasks.meet.enqueue() for _ in range(2)]
    assert [finished(each).status for each in meetings] == ["SUCCESSFUL"] * 2
    assert finished(hidden.enqueue()).return_value == "found"
    assert finished(tasks.acount_orders.enqueue()).return_value == 1
    assert finished(tasks.isolated.enqueue()).return_value[1] == 1
    assert finished(tasks.too_slow.enqueue()).errors[0].exception_class is TimeoutError
    assert tasks.plain.enqueue(uuid4()).wait(90).result() == ["UUID", "lamp"]
    assert app.send("shop.tasks.echo", 1, a=2).wait(90).result() == [[1], {"a": 2}]
    [interval, schedule] = app.store.schedules()[1]
    assert interval.cron == "@every 30d"
    assert "declares this schedule" in raises(ValueError, tasks.echo.save_schedule, Every("1h", name="rare"))
    assert (schedule.name, schedule.zone) == ("often", "Asia/Tokyo")


def survives_killed_sessions():
    for task in (tasks.session, tasks.asession) * 2:
        result = finished(task.using(max_attempts=1).enqueue())
        pid, logged_queries = result.return_value
        assert logged_queries == 1
        with connection.cursor() as cursor:
            cursor.execute("select pg_terminate_backend(%s, 30000)", [pid])
    many = [task.using(max_attempts=1).enqueue() for task in (tasks.session, tasks.asession) * 10]
    assert {finished(each).return_value[1] for each in many} == {1}


def dependencies():
    with transaction.atomic():
        first = tasks.echo.using(run_after=timedelta(hours=1), sequence="s").enqueue()
        second = tasks.echo.using(sequence="s").enqueue()
        strict, lenient = (tasks.echo.using(after=iter([first]), when=when).enqueue() for when in ("succeeded", "ended"))
    assert [drained(each).status for each in (second, strict, lenient)] == ["READY"] * 3
    app.get(first.id).cancel()
    assert [drained(each).status for each in (second, strict, lenient)] == ["SUCCESSFUL", "FAILED", "SUCCESSFUL"]
    assert "pass after=" in raises(ValueError, tasks.echo.using, when="ended")


def steps_follow_the_transaction():
    assert drained(tasks.checkout.enqueue()).status == "SUCCESSFUL"
    assert (Order.objects.count(), len(app.jobs(task="shop.tasks.echo"))) == (1, 1)
    # A step that writes nothing is saved at once, unless the transaction has the store's only write lock.
    assert len(tasks.charges) == (2 if app.store.url.startswith("sqlite") else 1)


def stored_schedules():
    with suppress(ZeroDivisionError), transaction.atomic():
        tasks.echo.save_schedule(Every("1h", name="lost"))
        raise ZeroDivisionError
    with transaction.atomic():
        tasks.echo.using(queue_name="mail", key="k").save_schedule("0 8 * * *", 1, b=2)
    [saved] = app.schedules()
    assert (saved.zone, saved.job.queue, saved.job.key) == (timezone.get_default_timezone_name(), "mail", "k")
    assert saved.inherited == ("priority", "max_attempts", "expires", "fair", "key_until", "replace")
    assert drained(tasks.echo.get_result(app.run_schedule(tasks.echo).id)).return_value == [[1], {"b": 2}]
    raises(TypeError, tasks.type_of.save_schedule, "@daily", 1, 2, 3)
    assert "omit delay" in raises(ValueError, tasks.echo.using(run_after=timedelta(hours=1)).save_schedule, "@daily")
    with suppress(ZeroDivisionError), transaction.atomic():
        assert app.pause_schedule(tasks.echo)
        raise ZeroDivisionError
    assert app.schedules() == [saved]
    asyncio.run(tasks.echo.asave_schedule(Every("1h", name="default")))
    assert (app.schedules()[0].cron, app.delete_schedule(tasks.echo), app.schedules()) == ("@every 1h", True, [])


def posts_to_a_key():
    greet = tasks.greet.using(key="ada", queue_name="mail")
    with suppress(ZeroDivisionError), transaction.atomic():
        greet.post("line", "lost", "1", args=["Ada"])
        raise ZeroDivisionError
    with transaction.atomic():
        first = greet.post("line", "hello", "1", args=["Ada"])
    assert greet.post("line", "again", "1", args=["Ada"]) is None
    second = asyncio.run(greet.apost("line", "bye", kwargs={"user": "Bo"}))
    assert (second.id, second.args) == (first.id, ["Ada"])
    assert drained(first).return_value == ["Ada", "hello"]
    assert [job.result() for job in app.jobs(queue="mail")] == [["Bo", "bye"], ["Ada", "hello"]]
    assert "using(key=" in raises(ValueError, tasks.greet.post, "line", args=["Ada"])
    assert "args=(user,)" in raises(ValueError, greet.post, "line", args="Ada")


def signals_follow_the_transaction():
    job = app.task(name="ask", keep_result=True)(lambda: current_job().receive("answer")).enqueue()
    app.drain()
    with suppress(ZeroDivisionError), transaction.atomic():
        assert job.signal("answer", "lost")
        raise ZeroDivisionError
    with transaction.atomic():
        assert job.signal("answer", "kept")
    app.drain()
    assert job.result() == "kept"
    late = app.task(name="hurry", keep_result=True)(lambda: current_job().receive("answer", timeout=0)).enqueue()
    app.drain()
    with transaction.atomic():
        assert late.signal("answer", "late", keep=True)
    with transaction.atomic():
        assert not late.signal("answer", "later", keep=True)
    late.retry()
    app.drain()
    assert late.result() == "late"


def changes_follow_the_transaction():
    result = tasks.echo.enqueue()
    job = app.get(result.id)
    for change in (job.cancel, job.delete, lambda: job.edit(priority=5)):
        with suppress(ZeroDivisionError), transaction.atomic():
            change()
            raise ZeroDivisionError
        assert (job.refresh().status, job.priority) == ("queued", 0)
    with transaction.atomic():
        own = app.get(tasks.echo.enqueue().id)
        debounced = tasks.echo.using(key="k", replace=True, run_after=timedelta(hours=1))
        assert [own.cancel(), app.get(debounced.enqueue().id).cancel(), job.cancel()] == ["cancelled"] * 3
        assert "after the commit" in raises(ConfigError, job.wait, 5)
    assert [each.status for each in app.jobs()] == ["cancelled"] * 3
    with transaction.atomic():
        job.retry()
    assert drained(result).status == "SUCCESSFUL"


def the_transaction_reads_its_changes():
    result = tasks.echo.enqueue()
    with suppress(ZeroDivisionError), transaction.atomic():
        assert app.change_all(Transition.CANCEL, admin.where("queued"))
        result.refresh()
        assert result.status == "FAILED"
        raise ZeroDivisionError
    assert drained(result).status == "SUCCESSFUL"


def habits_from_celery():
    assert "use task.enqueue" in raises(AttributeError, getattr, tasks.echo, "delay")
    assert "run_after=" in raises(TypeError, tasks.echo.using, countdown=5)
    assert "run_after=" in raises(TypeError, tasks.type_of.enqueue, 1, countdown=5)
    assert "max_attempts" in raises(TypeError, rota.django.task(retries=3), tasks.echo.func)
    assert "a model's pk" in raises(TypeError, tasks.echo.enqueue, Order(item="lamp"))


def options_from_the_settings():
    moved = app.get(tasks.echo.enqueue().id)
    plain = tasks.plain.enqueue(uuid4()).refresh()
    assert (moved.task, moved.queue, moved.priority, moved.max_attempts, plain.max_attempts) == ("old.echo", "slow", 7, 2, 2)
    assert (
        tasks.echo.using(queue_name="mail").get_result(tasks.echo.using(queue_name="mail").enqueue().id).task.queue_name
        == "mail"
    )


def migrate():
    """Do nothing more than every scenario does."""


if __name__ == "__main__":
    call_command("migrate", run_syncdb=True)
    for name in sys.argv[1:]:
        globals()[name]()
        if name != "migrate" and not name.startswith(("with_", "survives_")):
            app.store.change(Transition.DELETE, [job.id for job in app.jobs()])
            Order.objects.all().delete()
    app.close()
