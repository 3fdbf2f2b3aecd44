"""Control commands, `task_received` and protocol 1."""

import subprocess
import sys
import threading
from contextlib import contextmanager

import pytest
from celery import beat, chord
from celery.exceptions import TaskRevokedError
from mill import URL, app, events, note, record, wait_for
from processes import eventually, get
from remote_tasks import total

from rota import NotSupported
from rota.celery.control import Control
from rota.celery.settings import Settings
from rota.celery.values import values_at


@contextmanager
def working(name, queue):
    command = [sys.executable, "-m", "celery", "-A", "remote_tasks", "worker", "-c", "1", "-n", name, "-Q", queue]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: app.control.ping([name]))
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="module")
def worker():
    with working("one@mill", "celery") as process:
        yield process


def test_the_worker_describes_itself(worker):
    get(record.delay("counted"))
    inspect = app.control.inspect(timeout=60, limit=1)
    conf = inspect.conf()["one@mill"]
    report = inspect.report()["one@mill"]["ok"]
    stats = inspect.stats()["one@mill"]
    assert (conf["shop_name"], conf["payment_token"]) == ("mill", "********")
    assert "shop_name" in report
    assert "hunter2" not in report
    assert stats["total"] == {"mill.record": 1}
    assert len({worker.pid, *stats["pool"]["processes"]}) == 2
    assert int(stats["clock"]) < inspect.clock()["one@mill"]["clock"]
    assert "remote.total [owner=billing]" in inspect.registered("owner")["one@mill"]
    assert [each["exchange"]["name"] for each in inspect.active_queues()["one@mill"]] == ["celery"]


def test_an_applications_own_command_runs_in_the_worker(worker):
    assert app.control.broadcast("whoami", reply=True) == [{"one@mill": ["one@mill", worker.pid]}]
    [reply] = app.control.broadcast("whoami", {"fail": True}, reply=True)
    assert "consumer" in reply["one@mill"]["error"]
    with pytest.raises(NotSupported, match="pool_grow"):
        app.control.pool_grow()


def test_the_main_process_receives_each_try_but_no_revoked_task(worker):
    app.control.revoke(["never", "sent"])
    total.apply_async([[1]], task_id="never")
    assert get(total.apply_async([[1], 1], task_id="twice")) == 1
    seen = [each for each in events() if each.startswith(("received never", "received twice"))]
    assert seen == [f"received twice {retries} in {worker.pid}" for retries in (0, 1)]
    assert app.control.inspect(["one@mill"]).revoked()["one@mill"] == ["never", "sent"]


def test_protocol_1_messages_run(worker):
    old = type(app)(broker=URL, backend=URL, set_as_current=False, task_protocol=1, task_compression="zlib")
    add = old.signature("remote.total")
    assert get(chord([add.clone([[1, 2], 1]), add.clone([[4]])], add.clone(), app=old).delay()) == 7
    old.send_task("remote.total", [[5]], link=record.s())
    eventually(lambda: "5" in events())
    with pytest.raises(TaskRevokedError):
        get(old.send_task("remote.total", [[]], expires=0.01, countdown=0.05))


def test_shutdown_is_warm_and_only_for_the_addressed_worker(worker):
    with working("two@mill", "two") as other:
        result = wait_for.apply_async(["released"], queue="two", argsrepr="(hidden)")
        eventually(lambda: "waiting" in events())
        [active] = app.control.inspect(["two@mill"]).active(safe=True)["two@mill"]
        assert (active["args"], active["delivery_info"]["redelivered"]) == ("(hidden)", False)
        subprocess.run([sys.executable, "-m", "celery", "-A", "mill", "control", "shutdown", "-d", "two@mill"], check=True)
        app.control.inspect(["two@mill"]).clock()  # it has read its mailbox
        note("released")
        assert (get(result), other.wait(60)) == ("released", 0)
    assert get(total.delay([1])) == 1


def test_rota_quiets_resumes_and_stops_the_worker(worker):
    def ask(request):
        command = ["workers", request, "three@mill", "--wait", "--url", app.conf.broker_url.removeprefix("rota+")]
        subprocess.run([sys.executable, "-m", "rota", *command], check=True, timeout=90)

    with working("three@mill", "three") as other:
        ask("quiet")
        result = total.apply_async([[1]], queue="three")
        assert (app.control.inspect(["three@mill"]).active_queues(), result.state) == ({"three@mill": []}, "PENDING")
        ask("resume")
        assert get(result) == 1
        ask("quiet")
        ask("stop")
        assert other.wait(60) == 0


@pytest.mark.skipif(not hasattr(beat, "BeatPidbox"), reason="it is new in Celery 5.7")
def test_beat_replies_to_a_ping():
    service = beat.Service(app, 0.1, scheduler_cls="celery.beat:Scheduler", remote_control=True, hostname="clock@mill")
    app.conf.beat_schedule = {}
    assert app.control.ping(["clock@mill"]) == []
    (thread := threading.Thread(target=service.start)).start()
    try:
        eventually(lambda: app.control.ping(["clock@mill"]) == [{"clock@mill": {"ok": "pong"}}])
    finally:
        service.stop()
        thread.join()


def test_a_worker_of_an_older_release_is_described_from_the_store(worker):
    url = URL.removeprefix("rota+")
    [row] = Control(url, Settings()).workers()
    worker.kill()
    worker.wait()
    for mark in ("reports", "alive"):
        values_at(url).set(f"{mark}:{row.id}", b"yes", 600)
    assert app.control.inspect(["one@mill"]).stats()["one@mill"]["pid"] == worker.pid
    assert "SIGTERM" in app.control.shutdown(reply=True)[0]["one@mill"]["error"]
