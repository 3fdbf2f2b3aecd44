"""Flower, celery-exporter and `celery events` on a real worker."""

import json
import os
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from mill import URL, app, events, note, record, wait_for
from monitored_tasks import crash, divide, guarded, silent
from processes import eventually, get

from rota import Rota
from rota.celery import event_log
from rota.celery.values import values_at

STORE = URL.removeprefix("rota+")
CELERY = (sys.executable, "-m", "celery", "-A", "monitored_tasks")
FLOWER = (os.environ["MONITORS"], *CELERY[1:], "flower", "--address=127.0.0.1")


@contextmanager
def running(*command, **options):
    with subprocess.Popen(
        command, env=os.environ | {"FLOWER_UNAUTHENTICATED_API": "1", "PYTHONUNBUFFERED": "1"}, **options
    ) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def working(name, *flags):
    with running(*CELERY, "worker", "-c", "2", "-n", name, *flags, stdout=subprocess.DEVNULL) as process:
        eventually(lambda: app.control.ping([name]))
        yield process
        process.terminate()  # commands would wait for a killed one
        process.wait(60)


@contextmanager
def serving(*command):
    """Start a server, and yield a function that returns a page, or nothing while there is none."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]

    def fetch(path, data=None):
        with suppress(OSError), build_opener(ProxyHandler({})).open(Request(f"http://127.0.0.1:{port}{path}", data)) as page:
            return page.read().decode()
        return ""

    with running(*command, f"--port={port}"):
        yield fetch


def test_without_a_monitor_nothing_is_written():
    with working("alone@mill", "-E"):
        get(divide.delay(1, 1))
        app.control.inspect().clock()
    assert not [key for key, *_ in values_at(STORE).dump() if key.startswith("events:")]


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_flower_shows_and_controls_workers_and_tasks(pool):
    name = f"{pool}@mill"
    with serving(*FLOWER) as fetch, working(name, "-P", pool) as worker:

        def api(path):
            return json.loads(fetch(f"/api/{path}") or "{}")

        def task(result, state):
            eventually(lambda: api(f"task/info/{result.id}").get("state") == state)
            return api(f"task/info/{result.id}")

        eventually(lambda: api("workers?status=1").get(name))
        assert "divide" in api(f"workers?refresh=1&workername={name}")[name]["registered"]
        unseen = silent.delay()
        done = task(divide.delay(6, by=4, retries=1), "SUCCESS")
        assert (done["name"], done["args"], done["result"], done["retries"], done["worker"]) == (
            "divide",
            "(6,)",
            "1.5",
            1,
            name,
        )
        assert all(done[moment] for moment in ("received", "started", "retried", "succeeded", "runtime"))
        failed = task(divide.delay(1, 0), "FAILURE")
        assert ("ZeroDivisionError" in failed["exception"], "number / by" in failed["traceback"]) == (True, True)
        assert task(divide.apply_async([1, 1], expires=-1), "REVOKED")["name"] == "divide"
        assert unseen.id not in api("tasks")
        task(later := divide.apply_async([1, 1], countdown=600), "RECEIVED")
        assert 'id="task-revoke"' in fetch(f"/task/{later.id}")
        assert fetch(f"/api/task/revoke/{later.id}", b"")
        assert later.id in app.control.inspect([name]).revoked()[name]  # as in Celery, its event follows when it is due
        if pool == "prefork":
            assert "WorkerLostError" in task(crash.delay(), "FAILURE")["exception"]
            task(waiting := wait_for.delay("never"), "STARTED")
            assert fetch(f"/api/task/revoke/{waiting.id}?terminate=true", b"")
            task(waiting, "REVOKED")
        assert all(fetch(path) for path in ("/", "/tasks", f"/task/{done['uuid']}", f"/worker/{name}", "/metrics"))
        assert fetch(f"/api/worker/shutdown/{name}", b"")
        assert worker.wait(60) == 0
        eventually(lambda: api("workers?status=1")[name] is False)


def test_celery_exporter_and_celery_events_receive_events():
    exporter = (
        os.environ["MONITORS"],
        "-c",
        "import rota.celery, src.cli; src.cli.cli()",
        f"--broker-url={URL}",
        "--host=127.0.0.1",
    )
    app.conf.task_send_sent_event = True
    vars(app).pop("amqp", None)
    with (
        Path("dump.txt").open("w") as dump,
        running(*CELERY, "events", "--dump", stdout=dump),
        serving(*exporter) as fetch,
        working("counted@mill"),
    ):
        eventually(lambda: 'celery_worker_up{hostname="mill"} 1.0' in fetch("/metrics"))
        eventually(lambda: "heartbeat" in Path("dump.txt").read_text())
        get(divide.delay(1, 1))
        eventually(
            lambda: 'celery_task_succeeded_total{hostname="mill",name="divide",queue_name="celery"} 1.0' in fetch("/metrics")
        )
        eventually(lambda: all(f"task {kind}" in Path("dump.txt").read_text() for kind in ("sent", "progress", "succeeded")))


def test_a_receiver_gets_only_its_routing_key_and_passes_a_lost_batch(monkeypatch):
    monkeypatch.setattr(event_log, "_RENEW_INTERVAL", 0.1)
    seen = []

    def send(*_, **__):
        values_at(STORE).increment("events:count")  # as by a sender that dies before it writes
        with app.events.default_dispatcher() as dispatcher:
            for kind in ("worker-online", "task-one", "task-two"):
                dispatcher.send(kind)

    with app.connection() as connection:
        receiver = app.events.Receiver(connection, {"*": seen.append}, routing_key="task.#")
        receiver.on_consume_ready = send
        for _ in receiver.itercapture(timeout=60):  # `limit` would also count each second without an event
            if len(seen) == 2:
                break
    assert [event["type"] for event in seen] == ["task-one", "task-two"]


def test_only_running_tasks_are_active():
    results = [guarded.apply_async(queue="guard")] + [record.apply_async(["quick"], queue="guard") for _ in range(60)]
    results += [guarded.apply_async(queue="guard") for _ in range(3)]
    with running(*CELERY, "worker", "-c", "1", "-n", "one@mill", "-Q", "guard", stdout=subprocess.DEVNULL):
        assert [get(each) for each in (results[0], *results[-3:])] == [True] * 4


def test_beat_sends_while_no_slot_is_free():
    with running(*CELERY, "worker", "-c", "1", "-B", stdout=subprocess.DEVNULL), Rota(STORE) as jobs:
        Path("events.txt").write_text("")
        result = wait_for.delay("free")
        eventually(lambda: "waiting" in events())
        eventually(lambda: len(jobs.jobs(task="mill.record", status="queued")) >= 8)
        note("free")
        get(result)
        eventually(lambda: events().count("tick") >= 16)
    times = [
        job.run_at
        for job in Rota(STORE).jobs(task="mill.record", queue="celery", limit=1000)
        if job.run_at.microsecond % 250_000 == 0
    ]
    assert len(set(times)) == len(times) > 0
    app.control.purge()
