"""Celery's state after Rota's tools, lost workers and moves. It runs in an environment with Celery."""

import os
import pickle
import shelve
import subprocess
import sys
import time
import zlib
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

import pytest
import redis
from celery import Celery, chord, group
from celery.exceptions import WorkerLostError
from celery.utils.collections import LimitedSet
from kombu import Producer
from ledger import RESULTS, app, echo, hang, read, time_out, touch

from rota import MoveRefused, Rota, Transition
from rota.admin import celery_jobs, where
from rota.admin.bulk import change_all
from rota.celery import transfer
from rota.celery.reporter import Reporter
from rota.tasks.redaction.values import Redactor

URL, OLD = os.environ["SHOP_STORE"], os.environ["OLD_BROKER"]
ROTA = (sys.executable, "-m", "rota")
store = Rota(URL)


def eventually(check):
    deadline = time.monotonic() + 60
    while not (found := check()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return found


def job_of(result):
    return eventually(lambda: next((job for job in store.jobs(limit=1000) if f'"id":"{result.id}"' in job.row.args), None))


def reaches(result, state):
    eventually(result.ready)
    assert result.state == state


@contextmanager
def running(*flags, **variables):
    with subprocess.Popen([*ROTA, "celery", "-A", "ledger", "worker", *flags], env=os.environ | variables) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="module", autouse=True)
def tables():
    if RESULTS == "django-db":
        subprocess.run([sys.executable, "-m", "django", "migrate"], check=True)
        __import__("django").setup()
    app.AsyncResult("creates the database backend's tables").ready()


@pytest.fixture(scope="module")
def worker():
    with running("-c", "1"):
        yield


@contextmanager
def busy():
    """Occupy the only slot, with a task behind it that would occupy it next."""
    names = [uuid4().hex for _ in range(2)]
    results = [hang.delay(name) for name in names]
    eventually(Path(names[0]).exists)
    yield results[0]
    for result in reversed(results):
        job_of(result).cancel()
        reaches(result, "REVOKED")


def test_a_succeeded_part_of_a_chord_is_not_retried(worker):
    body = chord([echo.s(1), echo.s(1000).set(countdown=3600)], echo.s()).delay()
    first, last = (job_of(each) for each in body.parent.results)
    with pytest.raises(MoveRefused, match="has succeeded"):
        first.wait(60).retry()
    last.retry()
    eventually(body.ready)
    assert body.result == [1, 1000]


@pytest.mark.parametrize("in_chain", [False, True])
def test_a_failed_part_of_a_chord_is_not_retried(worker, in_chain):
    failing = read.si("missing").set(task_id=str(uuid4()))
    body = chord([failing | echo.s() if in_chain else failing, echo.s(2).set(countdown=3600)], echo.s()).delay()
    job = job_of(failing).wait(60)
    done = subprocess.run([*ROTA, "jobs", "retry", job.id, "--url", URL], capture_output=True, text=True, check=False)
    assert (done.returncode, "chord has counted it" in done.stderr) == (1, True), done.stderr
    steps = []
    assert change_all(store.store, Transition.RETRY, where("failed", task=read.name), (), None, Redactor(), steps.append) == []
    assert "chord has counted it" in steps[-1].refusals[0]
    job_of(body.parent.results[1]).retry()
    reaches(body, "FAILURE")


def test_a_failed_task_is_retried_and_continues_its_chain(worker):
    last = (read.s("late") | echo.s()).delay()
    job = job_of(last.parent).wait(60)
    Path("late").write_text("there")
    job.retry()
    eventually(lambda: app.AsyncResult(last.id).state == "SUCCESS")


@pytest.mark.parametrize("action", ["cancel", "delete"])
def test_a_removed_job_revokes_its_chain_while_the_worker_is_busy(worker, action):
    with busy():
        last = (echo.s("x" * 5000).set(queue="unserved") | group(echo.s(), echo.s()) | echo.s()).delay()
        first = last.parent.parent
        getattr(job_of(first), action)()
        reaches(first, "REVOKED")
        reaches(last, "REVOKED")
        eventually(Path(f"revoked-{first.id}-False").exists)
    eventually(lambda: not celery_jobs.notices(store.store)[1])


def test_a_cancelled_part_ends_its_chord_and_is_not_retried(worker):
    body = chord([echo.s(1), echo.s(2).set(countdown=3600)], echo.s()).delay()
    job = job_of(body.parent.results[1])
    job.cancel()
    reaches(body, "FAILURE")
    with pytest.raises(MoveRefused, match="chord"):
        job.retry()


def test_a_terminated_task_does_not_wait_for_its_queue(worker):
    with busy() as result:
        result.revoke(terminate=True)
        reaches(result, "REVOKED")
        eventually(Path(f"revoked-{result.id}-True").exists)


def test_a_lost_task_is_reported_by_its_own_application_only(tmp_path):
    url = f"sqlite:///{tmp_path}/shared.db"
    with Celery(broker=f"rota+{url}", set_as_current=False) as sender, Rota(url) as rota:
        result = app.AsyncResult(sender.send_task(hang.name, ["lost"], queue="ledger").id)
        with running("-P", "threads", SHOP_STORE=url):
            eventually(Path("lost").exists)
        [job] = rota.jobs()
        rota.store.expire(job.row.worker)
        with running("-P", "threads", SHOP_STORE=url, NAME="other", RESULTS="rota+sqlite:///other.db"):
            eventually(lambda: celery_jobs.notices(rota.store)[1])
            with Celery("other", broker=f"rota+{url}", backend="rota+sqlite:///other.db", set_as_current=False) as other:
                assert hang.name in other.tasks
                Reporter(other, url, "other", ["other"]).report_due()
        with running("-P", "threads", "-Q", "elsewhere", SHOP_STORE=url):
            reaches(result, "FAILURE")
    assert isinstance(result.result, WorkerLostError)


def test_a_tasks_own_timeout_error_is_not_a_time_limit():
    with running("-P", "threads", "-Q", "threads") as process:
        result = time_out.apply_async(queue="threads")
        job_of(result).wait(60)
        process.terminate()  # it calls the failure hooks first
        process.wait(60)
    assert type(result.result) is TimeoutError


@pytest.fixture
def old():
    """The application before the move, with priority lists that it no longer configures."""
    redis.Redis.from_url(OLD).flushdb()
    with Celery(broker=OLD, set_as_current=False) as old:
        old.conf.update(task_default_queue="ledger", broker_transport_options={"priority_steps": list(range(10))})
        yield old


def move(*flags):
    done = subprocess.run([*ROTA, "celery", "-A", "ledger", "move", *flags], capture_output=True, text=True, check=False)
    assert "Traceback" not in done.stderr, done.stderr
    return done.returncode, done.stdout.splitlines()


def test_a_move_takes_everything_and_revives_nothing(worker, old):
    def send(name, **options):
        return app.AsyncResult(old.send_task(touch.name, [name], **options).id)

    wanted = [send("unacknowledged")]
    with old.connection() as killed:
        killed.default_channel.do_restore = False
        assert killed.default_channel.basic_get("ledger")
        killed.default_channel.qos._on_collect.cancel()
        killed.default_channel.qos._delivered.clear()
    wanted.append(send("urgent", priority=5))
    revoked = [send("revoked"), send("revoked")]
    app.backend.mark_as_revoked(revoked[0].id)
    with shelve.open("state") as saved:
        saved["zrevoked"] = zlib.compress(pickle.dumps(LimitedSet(data=[revoked[1].id])))
    send("routed", queue="routed")
    lines = ["2 moved to ledger", "2 moved to ledger as revoked", "1 moved to routed"]
    status, printed = move("--from", OLD, "--statedb", "state")
    assert (status, sorted(printed)) == (0, sorted(lines))
    assert [job_of(each).wait(60).status for each in wanted + revoked] == ["succeeded"] * 2 + ["cancelled"] * 2
    assert not Path("revoked").exists()


def test_a_move_fails_while_messages_are_left(old):
    old.send_task(touch.name, queue="forgotten", priority=7)
    with old.connection() as connection:
        Producer(connection).publish({"not": "a task"}, routing_key="ledger")
    assert move("--from", OLD) == (1, ["1 left in forgotten", "1 left in ledger"])


def test_a_move_back_revokes_only_what_was_revoked_and_counts_what_is_left(old, tmp_path):
    url = f"sqlite:///{tmp_path}/back.db"
    with Celery("ledger", broker=f"rota+{url}", backend=RESULTS, set_as_current=False) as celery, Rota(url) as rota:
        moved, cancelled = (celery.send_task(echo.name, [n]).id for n in range(2))
        newest, oldest = rota.jobs()
        newest.cancel()
        celery.send_task(echo.name, queue="other")
        result = transfer.to_broker(celery, OLD, ["celery"])
        assert (result.done, result.left) == ({"moved to celery": 1}, {"waiting in other": 1})
        assert [app.AsyncResult(id).state for id in (moved, cancelled)] == ["PENDING", "REVOKED"]
        with pytest.raises(MoveRefused, match="another broker"):
            oldest.retry()
