"""Tests of `shop` on a real worker. They run in an environment with Celery, in a copy of this folder."""

import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from uuid import uuid4

import pytest
import shop
import traced_shop
from celery import Celery, Task, chord, group
from celery.app.task import Context
from celery.bin.worker import worker as celerys_worker
from celery.bootsteps import ConsumerStep, StartStopStep
from celery.exceptions import ChordError, InvalidTaskError, NotRegistered, TaskRevokedError, TimeLimitExceeded, WorkerLostError
from celery.exceptions import TimeoutError as CeleryTimeoutError
from celery.schedules import crontab
from celery_singleton import Singleton
from kombu import Exchange, Producer, Queue
from kombu.exceptions import ContentDisallowed
from opentelemetry import trace
from shop import app, events, native

from rota import ConfigError, NotSupported, Rota, RotaError, Transition
from rota.admin.arguments import can_enqueue
from rota.admin.celery_jobs import later_task_ids
from rota.celery import beat, checks, command, event_log, features, transfer
from rota.celery.control import Control
from rota.celery.runner import Runner
from rota.celery.secrets import secrets_of_request
from rota.celery.values import values_at
from rota.rules.explain.phrases import attempt_limit
from rota.stores.previews import previews
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import Redactor

ROTA = (sys.executable, "-m", "rota", "celery")


def eventually(check):
    deadline = time.monotonic() + 120
    while not (found := check()):
        assert time.monotonic() < deadline
        time.sleep(0.03)
    return found


def get(result):
    return result.get(timeout=120, interval=0.03)


def jobs_of(result):
    return [job for job in native.jobs(limit=1000) if json.loads(job.row.args).get("id") == result.id]


def ended(result):
    [job] = jobs_of(result)
    return job.wait(120)


@contextmanager
def running(*command):
    with subprocess.Popen(command) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="module")
def worker():
    with running(
        *ROTA, "-A", "traced_shop", "worker", "-c", "2", "-B", "-n", "one@shop", "-l", "info", "-f", "one.log"
    ) as process:
        eventually(lambda: process.poll() is not None or "worker_ready" in events())
        assert process.poll() is None
        yield process


@pytest.fixture(autouse=True)
def current():
    app.set_current()


def test_a_job_has_the_tasks_name_and_readable_arguments(worker):
    result = shop.echo.apply_async([[1, "é"]], {"user": 7}, priority=3)
    assert get(result) == [1, "é"]
    job = ended(result)
    arguments = json.loads(job.row.args)
    assert (job.task, job.status, job.priority) == ("shop.echo", "succeeded", -3)
    assert (arguments["args"], arguments["kwargs"]) == ([[1, "é"]], {"user": 7})
    assert f"success {result.id}" in events()


def test_a_task_has_celerys_log_lines(worker):
    good = shop.echo.delay(1)
    bad = shop.fail.delay("no")
    for line in (f"[{good.id}] received", f"[{good.id}] succeeded in", f"[{bad.id}] raised unexpected: ValueError('no')"):
        eventually(lambda line=line: line in Path("one.log").read_text())


@pytest.mark.parametrize("options", [{}, {"compression": "zlib"}])
def test_values_arrive_as_celery_serializes_them(worker, options):
    for value in ([uuid4(), Decimal("19.90"), datetime.now(UTC), 2**70, 1e22, "\0"], [float("inf"), "\ud800"]):
        assert get(shop.echo.apply_async([value], **options)) == value


def test_pickle_is_not_read_unless_accepted(worker):
    result = shop.record.apply_async(["unpickled"], serializer="pickle")
    with pytest.raises(ContentDisallowed):
        get(result)
    assert ended(result).status == "failed"
    assert "unpickled" not in events()


def test_a_chord_chained_to_a_task_returns_its_result(worker):
    assert get((chord([shop.echo.s(n) for n in range(4)], shop.total.s()) | shop.echo.s()).delay()) == 6


def test_a_chord_waits_for_every_task_of_a_nested_group(worker):
    early = shop.echo.s()
    late = shop.echo.s().set(countdown=3600)
    results = [each.freeze() for each in (early, late)]
    body = chord([shop.echo.s(1), shop.echo.s(2) | group(early, late)], shop.echo.s()).delay()
    for each in (body.parent[0], results[0]):
        eventually(lambda each=each: [job for job in jobs_of(each) if job.status == "succeeded"])
    eventually(lambda: jobs_of(results[1]))[0].edit(delay=0)
    assert get(body) == [1, [2, 2]]


def test_a_chord_gets_results_that_are_otherwise_ignored(worker):
    assert get(chord([shop.quiet.s(1), shop.quiet.s(2)], shop.total.s()).delay()) == 3


def test_an_unregistered_task_fails_its_chord(worker):
    result = chord([app.signature("nobody.has.it")], shop.echo.s()).delay()
    [job] = jobs_of(result.parent[0])
    while (job := native.get(job.id)).status != "failed":
        if job.status == "scheduled":
            with suppress(RotaError):  # it has just become due
                job.edit(delay=0)
        time.sleep(0.03)
    eventually(result.failed)
    assert isinstance(result.result, ChordError)
    assert isinstance(result.parent[0].result, NotRegistered)


def test_a_message_that_cannot_be_called_fails(worker):
    with app.connection() as connection:
        Producer(connection).publish([[], [1], {}], routing_key="celery", headers={"task": "shop.echo", "id": "malformed"})
    assert ended(app.AsyncResult("malformed")).status == "failed"
    with pytest.raises(InvalidTaskError):
        get(app.AsyncResult("malformed"))


def test_rotas_sleep_is_no_failure(worker):
    result = shop.nap.delay()
    assert get(result) == "awake"
    assert not [each for each in events() if each.startswith(f"failure {result.id}")]


def test_a_retry_that_sends_nothing_is_reported_in_the_failure(worker):
    assert "no retry was sent" in ended(shop.bare_retry.delay()).attempts()[0].failure.message


def test_an_exchange_and_routing_key_select_the_bound_queue(worker):
    assert ended(app.send_task("shop.echo", exchange="shop", routing_key="mail.receipt")).queue == "mail"
    with pytest.raises(NotSupported, match="no queue is bound"):
        app.send_task("shop.echo", exchange="shop", routing_key="nowhere")


def test_a_queue_is_declared_for_its_first_message_only(worker, monkeypatch):
    queue = Queue("mail", Exchange("post", "topic"), "post.#")
    with app.producer_or_acquire() as producer:
        first = app.send_task("shop.echo", queue=queue, routing_key="post.receipt", producer=producer)
        monkeypatch.delattr("kombu.messaging.maybe_declare")
        second = app.send_task("shop.echo", queue=queue, routing_key="post.receipt", producer=producer)
    assert [ended(each).queue for each in (first, second)] == ["mail", "mail"]


def test_a_failure_keeps_its_traceback_and_reaches_sentry_once(worker):
    result = shop.fail.delay("sold out")
    with pytest.raises(ValueError, match="sold out"):
        get(result)
    job = ended(result)
    assert (job.status, job.attempt) == ("failed", 1)
    assert "raise ValueError(message)" in job.attempts()[0].failure.trace
    assert [each for each in events() if each.startswith("sentry sold out")] == ["sentry sold out celery"]


def test_a_trace_continues_in_the_task(worker):
    traced_shop.start_tracing()
    with trace.get_tracer("test").start_as_current_span("request") as span:
        assert get(traced_shop.trace_id.delay()) == hex(span.get_span_context().trace_id)


def test_retries_are_attempts_of_one_job_even_beyond_the_declared_number(worker):
    result = shop.flaky.delay(4)
    assert get(result) == 3
    job = ended(result)
    assert (job.status, job.attempt) == ("succeeded", 2)
    assert "OSError: down" in job.attempts()[0].failure.trace
    assert values_at(shop.URL).get([f"retry:{job.id}"]) == [None]


def test_a_retry_with_other_arguments_is_another_job(worker):
    result = shop.flaky.delay(2, True)
    assert get(result) == 1
    assert [job.wait(120).status for job in jobs_of(result)] == ["succeeded", "cancelled"]


def test_a_job_that_was_retried_as_another_is_not_repeated_manually(worker):
    result = shop.flaky.delay(2, True)
    assert get(result) == 1
    _, old = (job.wait(120) for job in jobs_of(result))
    with pytest.raises(RotaError, match=result.id):
        old.retry()
    for _ in range(2):
        native.store.change(Transition.RETRY, [old.id])  # as an older tool would
        old = native.get(old.id)
        assert old.wait(120).status == "failed"
        assert len(jobs_of(result)) == 2
        assert result.id in old.attempts()[-1].failure.message
    assert app.AsyncResult(result.id).state == "SUCCESS"


@pytest.mark.parametrize("change", [False, True])
def test_a_retry_stays_on_the_queue_to_which_its_job_was_moved(worker, change):
    result = shop.flaky.apply_async([2, change], queue="unserved")
    jobs_of(result)[0].edit(queue="mail").wait(120)
    assert [job.queue for job in jobs_of(result)] == ["mail"] * (1 + change)
    assert get(result) == 1


@pytest.mark.parametrize("args", [(), ("hello",), (1, 2, 3, "four")])
def test_a_job_that_celery_did_not_send_fails_and_names_the_command_to_send_it(worker, args):
    job = native.named("shop.echo").using(queue="celery").enqueue(*args).wait(120)
    assert job.status == "failed"
    assert "`rota celery call shop.echo`" in job.attempts()[0].failure.message


@pytest.mark.parametrize("options", [{"compression": "zlib"}, {"serializer": "pickle"}])
def test_a_summary_of_arguments_shows_no_secret(options):
    secret = shop.echo.apply_async([{"api-key": "hunter2"}], {"password": "hunter2"}, queue="unserved", **options)
    plain = shop.echo.apply_async(["a token"], {"user": 7}, queue="unserved", **options)
    assert "hunter2" not in str(Redactor().arguments(jobs_of(secret)[0].row))
    shown = Redactor().arguments(jobs_of(plain)[0].row)
    assert (shown["args"], shown["kwargs"]) == ("['a token']", "{'user': 7}")


@pytest.mark.parametrize("options", [{}, {"compression": "zlib"}])
def test_a_secret_that_is_passed_by_position_is_hidden_in_a_job_and_in_its_preview(options):
    [job] = jobs_of(shop.pay.apply_async(["order-of-ada", "made-up-7715" * 2000], queue="unserved", **options))
    for row in (job.row, *previews(native.store).get([job.id])):
        assert Redactor().arguments(row)["args"] == ("[redacted]" if options else ["order-of-ada", "[redacted]"])
        assert attempt_limit(row) is None


def test_the_preview_of_a_call_without_its_secret_argument_begins_with_the_others():
    [job] = jobs_of(shop.pay.apply_async(["order-of-ada", None], queue="unserved", headers={"long": "x" * 5000}))
    assert Redactor().arguments(*previews(native.store).get([job.id]))["args"] == ["order-of-ada", None]


def test_a_task_and_its_retry_get_the_arguments_of_a_hidden_summary(worker):
    assert get(shop.echo.apply_async([{"password": "hunter2"}], compression="zlib")) == {"password": "hunter2"}
    result = shop.flaky.apply_async([2], {"password": "hunter2"}, compression="zlib")
    assert get(result) == 1


def test_a_call_hides_arguments_with_its_own_summary(worker):
    result = shop.flaky.apply_async([2], {"card": "4242-secret"}, kwargsrepr="{'card': '****'}")
    assert get(result) == 1
    [job] = jobs_of(result)
    shown = Redactor().arguments(job.row)
    assert (shown["args"], shown["kwargs"]) == ([2], "{'card': '****'}")
    result = shop.echo.s("4242-secret").set(argsrepr="(<card>,)").delay()
    assert get(result) == "4242-secret"
    assert "4242-secret" not in str(Redactor().arguments(jobs_of(result)[0].row))


@pytest.mark.parametrize(
    ("args", "kwargs", "options"),
    [
        (["made-up-7715"], {}, {}),
        (["made-up-7715"], {}, {"argsrepr": "hidden"}),
        ([], {"token": "made-up-7715"}, {"kwargsrepr": "hidden"}),
        ([], {"token": "made-up-7715"}, {"compression": "gzip"}),
    ],
)
def test_a_stored_error_loses_the_secrets_that_the_task_got(worker, args, kwargs, options):
    job = ended(shop.pay.apply_async(["order-of-ada", *args], kwargs, **options))
    assert job.reason.endswith("order-of-ada was refused with [redacted]")


TOKEN = "made-up-7715"
ORDER = "order-of-ada"
NESTED = {
    "starmap": lambda: shop.pay.starmap([(ORDER, TOKEN), (ORDER,)]),
    "chunks": lambda: shop.pay.chunks([(ORDER, TOKEN)], 5).group().tasks[0],
    "decorator": lambda: shop.refund.s(ORDER, TOKEN),
    "map": lambda: shop.log_in.map([TOKEN]),
    "chord": lambda: app.signature("celery.chord_unlock", ["group", shop.settle.s(ORDER, TOKEN) | shop.echo.s()]),
    "chain": lambda: shop.echo.s(shop.pay.s(ORDER) | shop.pay.s(TOKEN)),
    "link": lambda: shop.echo.s(shop.pay.s(ORDER).set(link=shop.pay.s(TOKEN))),
    "argument": lambda: shop.echo.s(then=[group(shop.pay.si(ORDER, TOKEN), shop.echo.s(1))]),
}


@pytest.mark.parametrize("name", NESTED)
def test_a_nested_call_hides_only_its_secret(name):
    for options in ({"compression": "zlib"}, {"serializer": "pickle"}, {}):
        [job] = jobs_of(NESTED[name]().apply_async(queue="unserved", **options))
        shown = str(Redactor().arguments(job.row))
        assert TOKEN not in shown
    assert ORDER in shown or name == "map"


def test_a_pickled_call_that_is_in_both_args_and_kwargs_is_hidden_in_both():
    call = shop.pay.s(ORDER, TOKEN)
    [job] = jobs_of(shop.echo.apply_async([call], {"then": call}, queue="unserved", serializer="pickle"))
    assert TOKEN not in str(Redactor().arguments(job.row))


@pytest.mark.parametrize("name", ["starmap", "map"])
def test_a_nested_call_gets_its_secret_and_its_error_loses_it(worker, name):
    result = NESTED[name]().apply_async(compression="zlib")
    assert ended(result).reason.endswith(f"{ORDER} was refused with [redacted]")
    with pytest.raises(ValueError, match=f"{ORDER} was refused with {TOKEN}"):
        get(result)


def test_an_argument_that_a_decorator_may_have_moved_is_hidden_only_where_it_is_shown(worker):
    job = ended(NESTED["decorator"]().delay())
    assert job.reason.endswith(f"{ORDER} was refused with {TOKEN}")
    assert JobSecrets(Redactor(), job.row).job().reason.endswith(f"{ORDER} was refused with [redacted]")


@pytest.mark.parametrize("token", [uuid4(), b"hunter22"], ids=["UUID", "bytes"])
def test_a_stored_error_loses_a_secret_that_kombu_has_tagged(worker, token):
    assert "[redacted]" in ended(shop.open_account.delay({"token": token})).reason


@pytest.mark.parametrize("options", [{}, {"compression": "zlib"}, {"serializer": "pickle"}, {"argsrepr": "hidden"}])
def test_a_job_knows_its_later_tasks(options):
    def later(result):
        return later_task_ids(jobs_of(result)[0].row)

    first = shop.echo.s(shop.echo.s()).set(queue="unserved", **options)
    last = (first.clone() | shop.echo.s()).apply_async()
    assert later(last.parent) == [last.id]
    assert later(first.apply_async(link=shop.echo.s())) == [None]
    assert later(first.apply_async(link_error=shop.echo.s())) == []


def test_the_secrets_of_unpickled_arguments_are_found():
    login = SimpleNamespace(token=b"made-up-7715")
    login.owner = login
    request = SimpleNamespace(task=shop.pay, args=(Decimal(1),), kwargs={"login": login})
    assert secrets_of_request(request).stored(repr(login.token)) == "b'[redacted]'"


@pytest.mark.parametrize("value", ["it's", "x" * 2000, [[[[[1]]]]], {"b": 1, "a": None}])
def test_celerys_own_summary_hides_nothing(value):
    result = shop.echo.apply_async([value], {"also": value}, queue="unserved")
    shown = Redactor().arguments(jobs_of(result)[0].row)
    assert (shown["args"], shown["kwargs"]) == ([value], {"also": value})


def test_soft_and_hard_time_limits_stop_a_task(worker):
    assert get(shop.sleep.apply_async([600], soft_time_limit=1)) == "soft"
    result = shop.sleep.apply_async([600], time_limit=0.2)
    with pytest.raises(TimeLimitExceeded):
        get(result)
    eventually(lambda: f"failure {result.id} TimeLimitExceeded" in events())


def test_a_task_starts_again_only_with_acks_late(worker):
    with pytest.raises(WorkerLostError):
        get(shop.crash.delay("early"))
    assert get(shop.crash_late.delay("late")) == "survived"
    assert get(shop.exit_once.delay("exited")) == "survived"
    get(shop.reject_once.delay("rejected"))
    assert [events().count(each) for each in ("early", "late", "rejected")] == [1, 2, 2]


def test_a_countdown_waits_in_the_store_and_can_be_revoked(worker):
    result = shop.record.apply_async(["revoked task"], countdown=3600)
    [job] = jobs_of(result)
    assert [each["request"]["id"] for each in app.control.inspect().scheduled()["one@shop"]] == [result.id]
    assert app.control.inspect().query_task(result.id)["one@shop"][result.id][0] == "reserved"
    result.revoke()
    assert result.state == "REVOKED"
    assert job.edit(delay=0).wait(120).status == "cancelled"
    assert f"revoked {result.id} False" in events()
    assert "revoked task" not in events()
    assert native.get(job.id).row.reason == "its Celery task was revoked before it started"
    with pytest.raises(RotaError, match="is revoked"):
        job.retry()


def test_control_calls_accept_blank_missing_and_unknown_ids(worker, monkeypatch):
    eventually(app.control.ping)
    app.control.revoke(["", None, "never sent"])
    assert [app.AsyncResult(id).state for id in ("never sent", "None")] == ["REVOKED", "PENDING"]
    assert app.control.terminate("", reply=True) == [{"one@shop": {"ok": "terminate: tasks unknown"}}]
    app.control.revoke_by_stamped_headers(None)
    app.control.broadcast("revoke")
    monkeypatch.setattr(type(app.backend), "get_state", lambda *_: 1 / 0)
    app.control.revoke("refused by the result backend")


def test_an_expired_task_is_revoked(worker):
    result = shop.echo.apply_async(countdown=0.1, expires=0.01)
    with pytest.raises(TaskRevokedError):
        get(result)
    job = ended(result)
    assert (job.status, job.row.reason) == ("cancelled", "its Celery task expired before it started")
    with pytest.raises(RotaError, match="has expired"):
        job.retry()


def test_revoked_and_expired_tasks_do_not_use_up_a_rate_limit(worker):
    app.control.revoke(revoked := str(uuid4()))
    shop.daily.apply_async(task_id=revoked)
    shop.daily.apply_async(expires=datetime(2020, 1, 1, tzinfo=UTC))
    first, second = shop.daily.delay(), shop.daily.delay()
    get(first)
    eventually(lambda: jobs_of(second)[0].status == "held")
    jobs_of(second)[0].cancel()


def test_revoke_with_terminate_stops_a_running_task(worker):
    result = shop.sleep.apply_async([600], {"event": "to be killed"}, compression="zlib")
    eventually(lambda: "to be killed" in events())
    active = {each["id"]: (each["args"], each["kwargs"]) for each in app.control.inspect().active()["one@shop"]}
    assert active[result.id] == ([600], {"event": "to be killed"})
    result.revoke(terminate=True)
    with pytest.raises(TaskRevokedError):
        get(result)
    eventually(lambda: f"revoked {result.id} True" in events())


def test_inspect_describes_the_worker(worker):
    inspect = app.control.inspect()
    assert inspect.ping() == {"one@shop": {"ok": "pong"}}
    assert app.control.ping(["other@shop"]) == []
    assert "shop.echo" in inspect.registered()["one@shop"]
    assert {each["name"] for each in inspect.active_queues()["one@shop"]} == {"celery", "mail", "native"}
    assert inspect.stats()["one@shop"]["pid"] == worker.pid


def test_a_queue_is_counted_and_purged():
    for countdown in (None, None, 3600):
        shop.echo.apply_async(queue="idle", countdown=countdown)
    with app.connection() as connection:
        assert connection.default_channel.queue_declare("idle", passive=True).message_count == 2
        assert connection.default_channel.queue_purge("idle") == 2
    assert sorted(job.status for job in native.jobs(queue="idle")) == ["cancelled", "cancelled", "scheduled"]


def test_native_tasks_and_limits_share_the_worker(worker):
    assert shop.double.enqueue(4).wait(120).result() == 8
    assert get(shop.limited.delay(tenant="a")) != worker.pid
    assert any("shop.limited" in each.name for each in native.limits())
    with pytest.raises(ConfigError, match="tenant"):
        get(shop.limited.delay("the key function finds no keyword"))


@pytest.mark.parametrize("options", [{"argsrepr": "(<text>,)"}, {"compression": "zlib"}])
def test_a_limit_is_not_computed_from_a_summary(worker, options):
    assert get(shop.metered.apply_async(["text"], kwargsrepr="hidden")) == "text"
    with pytest.raises(ConfigError, match="only a summary of its args"):
        get(shop.metered.apply_async(["text"], **options))


def test_beat_entries_run_and_crontabs_become_cron_expressions(worker):
    eventually(lambda: "tick" in events())
    assert beat.timing_of(app, "friday", app.conf.beat_schedule["friday"]).expression == "0 9 13 * *"
    assert beat.timing_of(app, "n", {"schedule": crontab(30, 7, "sun,mon")}).expression == "30 7 * * 0,1"
    assert beat.timing_of(app, "n", {"schedule": crontab("0-59", 7)}).expression == "0-59 7 * * *"
    with pytest.raises(ConfigError, match="'relative'"):
        beat.timing_of(app, "relative", {"schedule": 5, "relative": True})


def test_an_entry_checks_in_with_sentry(worker):
    native.named("rota.celery.beat").using(queue="celery").enqueue("yearly")
    eventually(lambda: {"check-in yearly in_progress", "check-in yearly ok"} <= set(events()))


@pytest.mark.parametrize("in_group", [False, True])
def test_on_message_gets_each_state_once(worker, in_group):
    def on_message(meta):
        seen.append(meta["status"])
        shop.note(event)

    seen = []
    call = shop.progress.s(event := f"seen {in_group}")
    result = (group([call]) if in_group else call).delay()
    assert result.get(timeout=120, interval=0.03, on_message=on_message) == ([event] if in_group else event)
    assert seen == ["PROGRESS", "SUCCESS"]


def test_results_expire_and_can_be_forgotten():
    brief = Celery(backend=app.conf.result_backend, set_as_current=False)
    brief.conf.result_expires = 0.1
    for each in (app, brief):
        each.backend.store_result(f"of-{id(each)}", 1, "STARTED")
    eventually(lambda: app.AsyncResult(f"of-{id(brief)}").state == "PENDING")
    kept = app.AsyncResult(f"of-{id(app)}")
    assert kept.state == "STARTED"
    kept.forget()
    assert kept.state == "PENDING"


@pytest.mark.parametrize(("chord_expires", "pauses"), [(None, [70, 40, 40]), (1000, [300, 300, 300])])
def test_a_nested_chord_outlasts_result_expires(tmp_path, monkeypatch, chord_expires, pauses):
    own = Celery(backend=f"rota+sqlite:///{tmp_path}/results.db", set_as_current=False)
    own.conf.update(
        result_expires=100, result_chord_expires=chord_expires, task_always_eager=True, task_store_eager_result=True
    )
    if not hasattr(own.backend, "chord_expires"):
        pytest.skip("before Celery 5.7, a chord must end within result_expires")
    clock = SimpleNamespace(now=time.time(), monotonic=time.monotonic)
    calls = []
    clock.time = lambda: clock.now
    clock.sleep = lambda _: pytest.fail("the chord waits for a part that has not ended")
    monkeypatch.setattr("rota.stores.sql.key_values.time", clock)
    monkeypatch.setattr("celery.backends.base.time", clock)

    @own.task(shared=False)
    def collect(results):
        calls.append(results)

    body = collect.s()
    first, *nested = (own.AsyncResult(id) for id in "abc")
    own.backend.apply_chord(("header", [first, own.GroupResult("nested", nested)]), body)
    for id, pause in zip("abc", pauses, strict=True):
        assert calls == []
        clock.now += pause
        own.backend.mark_as_done(id, id.upper(), request=Context(id=id, group="header", chord=dict(body, chord_size=2)))
    assert calls == [["A", ["B", "C"]]]


@pytest.fixture
def own(tmp_path):
    """An application with a result backend of its own, whose tasks run in place."""
    own = Celery(broker="memory://", backend=f"rota+sqlite:///{tmp_path}/results.db", set_as_current=False)
    own.conf.update(task_always_eager=True, task_store_eager_result=True)
    return own


def test_waiting_polls_early_and_ends_with_the_result(own, monkeypatch):
    pauses = []

    def sleep(seconds):
        pauses.append(seconds)
        if sum(pauses) >= 96:
            own.backend.mark_as_done("late", 1)

    def wait(id, timeout):
        pauses.clear()
        return own.AsyncResult(id).get(timeout, interval=32)

    clock = SimpleNamespace(sleep=lambda seconds: seconds and sleep(seconds), time=time.time, monotonic=time.monotonic)
    monkeypatch.setattr("rota.celery.results.time", clock)
    monkeypatch.setattr("celery.backends.base.time", clock)
    assert wait("late", None) == 1
    assert pauses == [1, 1, 2, 4, 8, 16, 32, 32]
    with pytest.raises(CeleryTimeoutError):
        wait("never", 5)
    assert pauses == [1, 1, 2, 1]
    pauses.clear()
    found = own.backend.get_many(iter(["late"]), on_interval=lambda: pauses.append("progress"))
    assert ([id for id, _ in found], pauses) == (["late"], ["progress"])


def test_only_the_last_part_of_a_chord_loads_the_ids_of_all(own, monkeypatch):
    calls, reads, mget = [], [], own.backend.mget
    monkeypatch.setattr(own.backend, "mget", lambda keys: reads.extend(keys) or mget(keys))

    @own.task(shared=False)
    def collect(results):
        calls.append(results)

    body = collect.s()
    own.backend.apply_chord(("header", [own.AsyncResult(id) for id in "abc"]), body)
    for id in "cab":
        own.backend.mark_as_done(id, id.upper(), request=Context(id=id, group="header", chord=dict(body)))
    assert calls == [["A", "B", "C"]]
    assert reads.count(own.backend.get_key_for_group("header")) == 1
    left = {key.partition("header")[2]: keep for key, _, keep in values_at(own.backend.url).dump() if "header" in key}
    assert left.keys() == {".ends", *(f".0.None.{id}" for id in "abc")}
    assert all(left.values()), "the records of counted parts expire"


@pytest.mark.parametrize(
    ("reports", "bodies"),
    [("+ab+ab", 2), ("+aab", 1), ("+abab", 1), ("+a+ab", 1), ("+aab+bba", 2), ("+aBb", 1)],
    ids=["sent twice", "repeated", "repeated after the end", "header sent again", "both", "last part lost"],
)
def test_a_chord_counts_each_part_once(own, monkeypatch, reports, bodies):
    """A plus sends the chord, a letter ends that part, and a capital is a part whose process dies once it is counted."""
    calls, errors = [], []
    monkeypatch.setattr(own.backend, "chord_error_from_stack", lambda *args, **kwargs: errors.append(args or kwargs))

    @own.task(shared=False)
    def collect(results):
        calls.append(results)

    body = collect.s()
    for id in reports:
        if id == "+":
            own.backend.apply_chord(("header", [own.AsyncResult(each) for each in "ab"]), body)
            continue
        with monkeypatch.context() as patch, suppress(SystemExit):
            if id.isupper():
                patch.setattr(own.backend, "restore_group", sys.exit)
            own.backend.mark_as_done(id.lower(), id.upper(), request=Context(id=id.lower(), group="header", chord=dict(body)))
    assert (calls, errors) == ([["A", "B"]] * bodies, [])


def test_results_and_counts_follow_a_move_of_the_store(tmp_path):
    own, old, new = app.conf.broker_url, f"sqlite:///{tmp_path}/old.db", f"sqlite:///{tmp_path}/new.db"
    values_at(old).set("revoked:gone", b"1.5", 600)
    assert [values_at(old).increment("parts") for _ in range(2)] == [1, 2]
    subprocess.run([*ROTA[:-1], "move", "--from", old, "--to", new], check=True)
    subprocess.run([*ROTA, "-A", "shop", "move", "--from", f"rota+{old}"], check=True)
    assert values_at(own.removeprefix("rota+")).increment("parts") == 3
    transfer.from_broker(Celery(broker=f"rota+{new}", set_as_current=False), own, [])
    assert values_at(new).increment("parts") == 4
    assert [(value, keep < 601) for key, value, keep in values_at(new).dump() if key == "revoked:gone"] == [(b"1.5", True)]


def test_unsupported_celery_features_are_refused_at_the_call():
    with pytest.raises(NotSupported, match="'pool_grow'"):
        app.control.pool_grow()
    with app.connection() as connection, pytest.raises(NotSupported, match="not a Celery task"):
        Producer(connection).publish({"hello": 1}, routing_key="celery")
    with pytest.raises(NotSupported, match="fanout"):
        shop.echo.apply_async(queue=Queue("all", Exchange("all", "fanout")))


def test_check_names_what_is_refused_and_what_differs():
    other = Celery(backend="rpc://", set_as_current=False)
    other.conf.update(worker_agent="my:Agent", worker_pool_restarts=True, broker_transport_options={"visibility_timeout": 1})
    other.steps["consumer"].add(ConsumerStep)
    other.steps["worker"].add(type("Scaler", (StartStopStep,), {"requires": ("celery.worker.components:Pool",)}))
    other.task(name="own", Request="builtins:dict", soft_time_limit=1, shared=False)(eventually)
    refused = "\n".join(checks.refusals(other, "my:Pool", with_beat=False))
    assert all(each in refused for each in ("my:Pool", "rpc://", "worker_agent", "bootstep", "own Request"))
    assert all(each in "\n".join(checks.differences(other)) for each in ("SIGHUP", "visibility_timeout", "Celery's Pool"))
    assert len(list(checks.pool_differences(other, "gevent", (4, 1)))) == 3


@pytest.mark.parametrize(
    ("known", "names"),
    [
        (features.SETTINGS, checks.setting_names()),
        (features.QUEUE_OPTIONS, dict(Queue.attrs)),
        (features.EXCHANGE_OPTIONS, dict(Exchange.attrs)),
        (features.TASK_OPTIONS, checks.task_option_names()),
        (features.FLAGS, [each.name for each in celerys_worker.params]),
        (features.SIGNALS, checks.signal_names()),
    ],
)
def test_every_feature_of_celery_is_listed_once(known, names):
    listed = [*known.supported.split(), *known.irrelevant.split(), *known.unused]
    assert {listed.count(name) for name in names} == {1}, [name for name in names if listed.count(name) != 1]


def test_check_names_unknown_settings_and_extensions(monkeypatch, tmp_path):
    monkeypatch.setitem(checks.DEFAULTS, "worker_novelty", None)
    monkeypatch.setattr(Task, "novelty", None, raising=False)
    (tmp_path / "redbeat.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    other = Celery(broker=app.conf.broker_url, set_as_current=False)
    other.conf.update(
        task_queues=[Queue("codes", queue_arguments={"x-message-ttl": 1, "x-novelty": 1, "x-queue-type": "quorum"})],
        task_routes={"routed": {"queue": Queue("short", max_length=1)}},
        broker_connection_retry_on_startup=True,
        worker_novelty=1,
    )
    other.task(name="new", base=Singleton, novelty=1, shared=False)(eventually)

    def named():
        found = (each.partition(" has no")[0].partition(" is not known")[0] for each in checks.differences(other))
        return [each.partition(" cannot")[0] for each in found if "shop.limited" not in each]

    unknown = ["worker_novelty", "max_length of the queue short", "x-message-ttl of the queue codes"]
    unknown += ["x-novelty of the queue codes", "the option novelty of new"]
    assert sorted(named()) == sorted([*unknown, "celery-singleton", "RedBeat"])
    other.conf.update(singleton_backend_url="unix:///none", redbeat_redis_url="unix:///none")
    assert named() == unknown


def test_check_takes_the_workers_flags():
    flags = "-P gevent --time-limit 9 --soft-time-limit 5 -O fair -B --scheduler my:Own"
    done = subprocess.run([*ROTA, "-A", "shop", "check", *flags.split()], capture_output=True, text=True, check=False)
    starts = [
        "refused: -B",
        "differs: the rate_limit",
        "differs: with the pool gevent, a soft",
        "differs: --optimization",
        "note:",
    ]
    assert [line[: len(start)] for line, start in zip(done.stdout.splitlines(), starts, strict=True)] == starts
    assert done.returncode == 1


@pytest.mark.parametrize(
    ("command", "status", "text"),
    [
        ((*ROTA, "-A", "shop", "check"), 0, "differs: the rate_limit of shop.limited"),
        ((*ROTA, "-A", "shop", "check", "--scheduler", "my:Own"), 0, "note: keep running `celery beat`"),
        ((*ROTA, "-A", "shop", "worker", "--detach"), 2, "use `celery worker --detach`"),
        (
            (sys.executable, "-m", "celery", "-A", "shop", "worker", "-B", "--scheduler", "my:Own"),
            1,
            "cannot use the scheduler",
        ),
    ],
)
def test_commands_print_the_expected_text_and_exit_status(command, status, text, tmp_path):
    environment = os.environ | {"PYTHONPATH": str(Path.cwd())}
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120, cwd=tmp_path, env=environment)
    assert text in done.stdout + done.stderr
    assert done.returncode == status
    assert status or "refused" not in done.stdout


def test_a_warm_shutdown_waits_for_the_task(worker):
    result = shop.wait_for.delay("worker_shutting_down")
    eventually(lambda: "waiting for worker_shutting_down" in events())
    worker.terminate()
    assert get(result) == "worker_shutting_down"
    assert worker.wait(120) == 0
    assert {"worker_process_init", "worker_process_shutdown", "worker_shutdown"} <= set(events())


def test_the_workers_flags_take_effect():
    Path("extra.py").write_text("import os, shop\n@shop.app.task\ndef pid():\n    return os.getpid()\n")
    flags = "-c 1 -Q flags,other -X other -I extra -n flags --max-tasks-per-child 1 --soft-time-limit 2 --pidfile pid -f log"
    with running(*ROTA, "-A", "shop", "worker", *flags.split()) as process:
        assert len({get(app.send_task("extra.pid", queue="flags")) for _ in range(2)}) == 2
        assert get(shop.sleep.apply_async([600], queue="flags")) == "soft"
        assert [each["name"] for each in app.control.inspect(["celery@flags"]).active_queues()["celery@flags"]] == ["flags"]
        assert int(Path("pid").read_text()) == process.pid


@pytest.mark.parametrize(("multiplier", "most"), [(1, 2), (3, 6)])
def test_the_workers_flags_cap_its_prefetch(multiplier, most):
    queue = f"prefetch{multiplier}"
    results = [shop.sleep.apply_async([0.002], queue=queue) for _ in range(60)]
    flags = f"-P threads -c 2 -Q {queue} --prefetch-multiplier {multiplier}"
    with running(*ROTA, "-A", "shop", "worker", *flags.split()):
        for result in results:
            get(result)
        rows = [job.wait(120).row for job in native.jobs(queue=queue, limit=1000)]
    assert len(rows) == len(results)
    assert max(sum(each.claimed_at <= row.claimed_at < each.finished_at for each in rows) for row in rows) <= most


def test_a_task_waits_while_no_process_can_import_the_application():
    spawning = "import rota.execution.isolation.fork_server as it; it.AVAILABLE = False; from rota.cli import main; main()"
    flags = "celery -A shop worker -c 1 -Q deploy --max-tasks-per-child 1"
    with running(sys.executable, "-c", spawning, *flags.split()):
        first = shop.wait_for.apply_async(["deploying"], queue="deploy")
        eventually(lambda: "waiting for deploying" in events())
        Path("broken").touch()
        try:
            shop.note("deploying")
            get(first)
            result = shop.record.apply_async(["deployed"], queue="deploy")
            eventually(lambda: result.ready() or jobs_of(result)[0].row.claim > 1)
        finally:
            Path("broken").unlink()
        get(result)
    assert events().count("deployed") == 1


@pytest.mark.parametrize("pool", ["threads", "solo"])
def test_other_pools_run_tasks_in_the_worker(pool):
    with running(*ROTA, "-A", "shop", "worker", "-P", pool, "-Q", pool) as process:
        assert get(shop.limited.apply_async(kwargs={"tenant": pool}, queue=pool)) == process.pid
        with pytest.raises(TimeLimitExceeded):
            get(shop.sleep.apply_async([600], queue=pool, time_limit=0.2, soft_time_limit=0.1))


def test_the_form_for_new_jobs_offers_no_celery_task():
    with Celery(set_as_current=False) as celery, Rota("memory://") as rota:

        @celery.task(name="of_celery", shared=False)
        def of_celery(): ...

        rota.task(name="of_rota")(lambda: None)
        Runner(celery, rota, rota.url, "host", isolated=False).declare()
        assert "of_celery" in rota.tasks
        assert [name for name, task in rota.tasks.items() if can_enqueue(task)] == ["of_rota"]


@pytest.fixture
def apart(tmp_path):
    """A Celery app and a Rota app on a store that no worker serves."""
    url = f"sqlite:///{tmp_path}/apart.db"
    with Rota(url) as rota, Celery("apart", broker=f"rota+{url}", set_as_current=False) as celery:
        yield SimpleNamespace(url=url, rota=rota, celery=celery)


def test_entries_with_long_names_that_start_alike_get_different_short_names():
    longest, first, second = (beat.timing_of(app, "n" * 100 + end, {"schedule": 5}).name for end in ("", "a", "b"))
    assert (longest, len(first), first != second) == ("n" * 100, 16, True)


def test_a_failed_start_up_is_reported_with_its_last_frames(apart, monkeypatch):
    monkeypatch.setattr("rota.celery.command._TRACE_FRAMES", 1)

    def connect():
        raise OSError("no database")

    monkeypatch.setattr(apart.celery.loader, "init_worker", lambda: connect())
    [problem] = command._start_up(apart.celery, [])
    assert (problem.count('File "'), "in connect" in problem, problem.endswith("OSError: no database")) == (1, True, True)


def test_a_purge_reaches_the_jobs_of_every_page(apart, monkeypatch):
    monkeypatch.setattr("rota.celery.control._PAGE", 2)
    cancel, pages = Control._cancel, []
    monkeypatch.setattr(Control, "_cancel", lambda control, ids: pages.append(len(ids)) or cancel(control, ids))
    for _ in range(5):
        apart.celery.send_task("echo", queue="idle")
    with apart.celery.connection() as connection:
        assert connection.default_channel.queue_purge("idle") == 5
    assert (pages, {job.status for job in apart.rota.jobs()}) == ([2, 2, 1], {"cancelled"})


@pytest.fixture
def reader(apart, monkeypatch):
    """A monitor of the store `apart`, in which no event expires."""
    monkeypatch.setattr(event_log, "_MONITOR_KEPT", 3_600)
    monkeypatch.setattr(event_log, "_BATCH_KEPT", 3_600)
    return event_log.Reader(apart.url)


def send_events(url, count):
    """Write so many numbered events in one flush."""
    sender = event_log.Sender(url)
    sender._has_thread = True  # so that no thread flushes earlier
    for number in range(count):
        sender.send({"number": number})
    sender.flush()


def test_a_full_buffer_drops_its_oldest_events(apart, reader, monkeypatch):
    monkeypatch.setattr("rota.celery.event_log._MAX_BUFFERED", 2)
    send_events(apart.url, 5)
    assert [event["number"] for event in iter(reader.next, None)] == [3, 4]


def test_events_keep_their_order_across_batches_and_pages(apart, reader, monkeypatch):
    monkeypatch.setattr("rota.celery.event_log._BATCH_SIZE", 2)
    monkeypatch.setattr("rota.celery.event_log._PAGE", 2)
    send_events(apart.url, 7)
    assert (reader.next(), len(reader._events)) == ({"number": 0}, 3)
    assert [event["number"] for event in iter(reader.next, None)] == [1, 2, 3, 4, 5, 6]


def test_only_the_newest_tasks_with_a_countdown_are_announced(apart, monkeypatch):
    monkeypatch.setattr("rota.celery.runner._MAX_ANNOUNCED", 2)
    announced = []
    monkeypatch.setattr("rota.celery.events.received", lambda request: announced.append(request.id))

    @apart.celery.task(name="later", shared=False)
    def later(): ...

    ids = [later.apply_async(countdown=3_600).id for _ in range(3)]
    runner = Runner(apart.celery, apart.rota, apart.url, "host", isolated=False)
    for _ in range(2):
        runner.announce_waiting(lambda _: True)
    assert announced == [ids[2], ids[1]]
