"""Celery's own `worker` command on a Rota URL: its pool, bootsteps and process signals."""

import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import mill
import pytest
from celery.contrib.testing.worker import start_worker
from celery.exceptions import TaskRevokedError
from mill import app, events, note


def eventually(check):
    deadline = time.monotonic() + 60
    while not check():
        assert time.monotonic() < deadline, [each for each in events() if each not in ("timer", "heartbeat")]
        time.sleep(0.1)


def get(result):
    return result.get(timeout=60, interval=0.1)


@contextmanager
def working(*flags, command=("-m", "celery", "-A", "mill", "worker"), **variables):
    Path("events.txt").unlink(missing_ok=True)
    with subprocess.Popen([sys.executable, *command, *flags], env=os.environ | variables, stdout=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: "ready" in events() or process.poll() is not None)
            yield process
        finally:
            process.kill()


def test_a_worker_forks_its_pool_and_runs_bootsteps_heartbeats_and_beat():
    with working("-c", "2", "-B", "--heartbeat-interval", "1") as process:
        eventually(lambda: {"timer", "heartbeat"} <= set(events()) and events().count("tick") >= 4)
        seen = set()
        eventually(lambda: seen.update(tuple(get(each)) for each in [mill.where.delay(), mill.where.delay()]) or len(seen) > 1)
        assert seen == {(process.pid, 0), (process.pid, 1)}
        process.terminate()
        assert process.wait(60) == 0
        assert {"1 joined on rota", "no longer ready", "step stopped"} <= set(events())
    app.control.purge()


def test_queues_take_turns_and_worker_main_starts_the_worker():
    sent = [mill.record.apply_async([queue], queue=queue) for queue in ["bulk"] * 20 + ["mail"]]
    with working(command=("-c", "import mill; mill.app.worker_main('worker -Q bulk,mail --autoscale 1,0'.split())")):
        get(sent[-2]), get(sent[-1])
    assert [each for each in events() if each in ("bulk", "mail")].index("mail") < 5


def test_revoke_sends_its_signal():
    with working("-c", "1", "-Q", "revoked"):
        for turn, name in enumerate(("SIGTERM", "SIGUSR1", "SIGKILL"), 1):
            result = mill.wait_for.apply_async(["never"], queue="revoked")
            eventually(lambda turn=turn: events().count("waiting") == turn)
            result.revoke(terminate=True, signal=name)
            if name == "SIGUSR1":
                eventually(lambda: events().count("finally") == 2)
            else:
                with pytest.raises(TaskRevokedError):
                    get(result)
        assert [each for each in events() if each in ("soft", "finally")] == ["finally", "soft", "finally"]


@pytest.mark.parametrize(
    ("names", "variables", "finishes", "status"),
    [
        (["SIGTERM Warm", "SIGTERM Warm"], {}, True, 0),
        (["SIGINT Warm", "SIGINT Cold"], {}, False, 1),
        (["SIGTERM Cold"], {"REMAP_SIGTERM": "SIGQUIT"}, False, 1),
        (["SIGQUIT Cold"], {"SOFT": "60"}, True, 1),
    ],
)
def test_a_signal_stops_the_worker_as_in_celery(names, variables, finishes, status, request):
    with working("-c", "1", "-Q", request.node.callspec.id, **variables) as process:
        result = mill.wait_for.apply_async(["go"], queue=request.node.callspec.id)
        eventually(lambda: "waiting" in events())
        for count, name in enumerate(names, 1):
            process.send_signal(signal.Signals[name.split()[0]])
            eventually(lambda count=count: [each for each in events() if each.startswith("SIG")] == names[:count])
        if finishes:
            note("go")
        assert (process.wait(60), result.state) == (status, "SUCCESS" if finishes else "FAILURE")


def test_sighup_restarts_the_worker_and_a_dead_one_soon_stops_replying():
    program = (str(Path(sys.executable).with_name("celery")), "-A", "mill", "worker")
    with working("-c", "1", "-n", "restarted@mill", command=program) as process:
        process.send_signal(signal.SIGUSR1)
        process.send_signal(signal.SIGHUP)
        eventually(lambda: events().count("ready") == 2)
        assert app.control.ping(["restarted@mill"])
    killed = time.monotonic()
    eventually(lambda: not app.control.ping(["restarted@mill"]))
    assert time.monotonic() - killed < 30  # the lease is a minute


def test_the_worker_of_celerys_pytest_fixtures_runs_tasks():
    with start_worker(app, perform_ping_check=False, queues=["pytest"]) as worker:
        assert get(mill.wait_for.apply_async(["waiting"], queue="pytest")) == "waiting"

        @app.task(name="late")
        def late():
            return "declared in the test"

        worker.reload()
        assert get(late.apply_async(queue="pytest")) == "declared in the test"


def test_a_process_that_hangs_at_its_start_holds_up_no_other_and_each_has_its_log():
    with working("-c", "2", "-Q", "hang", "-l", "info", "-f", "pool%I.log", HANG="1"):
        assert get(mill.where.apply_async(queue="hang"))[1] == 0
    assert "succeeded" in Path("pool-1.log").read_text()


def test_the_worker_exits_if_the_process_that_forks_its_pool_dies():
    with working("-c", "1", "-Q", "orphans") as process:
        [server] = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        os.kill(int(server), signal.SIGKILL)
        assert process.wait(60) == 1
