"""`rota worker`: real processes."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from cli.conftest import command, environment, run
from rota import Rota, State
from support import warm
from support.patience import PATIENCE

pytestmark = pytest.mark.slow

Enqueue = Callable[..., Any]


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    with Rota(url) as app:
        app.store  # the tables are made before a worker starts
        yield app


@contextmanager
def worker(folder: Path, url: str, *options: str) -> Iterator[subprocess.Popen[str]]:
    """A worker of the shop, which ends with the context if it has not before."""
    process = warm.Popen(
        command("worker", "--app", "shop:app", *options),
        cwd=folder,
        env=environment(ROTA_URL=url),
        stderr=subprocess.PIPE,
        text=True,
    )
    with process:
        try:
            yield process
        finally:
            if process.poll() is None:
                process.kill()


def stopped(process: subprocess.Popen[str], number: int = signal.SIGTERM) -> list[str]:
    """End a worker as a deploy does, and return what it logged."""
    process.send_signal(number)
    _, stderr = process.communicate(timeout=60)
    assert process.returncode == 0
    return stderr.splitlines()


@pytest.mark.all_stores
def test_jobs_are_run_and_reported_in_lines(folder: Path, url: str, app: Rota) -> None:
    greeted = app.send("shop.greet", "Ada")
    broken = app.named("shop.broken").using(max_attempts=2).enqueue()
    with worker(folder, url, "--name", "front") as process:
        assert greeted.wait(60).status is State.SUCCEEDED
        assert broken.wait(60).status is State.FAILED
        lines = stopped(process)
    text = "\n".join(lines)
    assert "worker front" in lines[0]
    assert f"shop: hello, Ada  [{greeted.id[-6:]}]" in text
    assert f"ran shop.greet  [{greeted.id[-6:]}, " in text
    assert "failed shop.broken on attempt 1: it broke" in text
    assert "attempt 2 of 2, no more attempts" in text
    assert "\x1b" not in text
    assert lines[-1].endswith("stopped")


def test_a_queue_whose_name_looks_like_a_weight_is_served(folder: Path, url: str, app: Rota) -> None:
    greeted = app.named("shop.greet").using(queue="shard=3").enqueue("Ada")
    with worker(folder, url, "--queues", "shard=3") as process:
        assert greeted.wait(60).status is State.SUCCEEDED
        assert any("'shard=3' is read as a queue's name" in line for line in stopped(process))


def test_an_app_that_sets_up_logging_of_its_own_hides_no_line(folder: Path, url: str, app: Rota) -> None:
    own = {
        "version": 1,  # and every logger that is there already is disabled
        "formatters": {"own": {"format": "shop says %(message)s"}},
        "handlers": {"own": {"class": "logging.StreamHandler", "formatter": "own"}},
        "root": {"handlers": ["own"], "level": "INFO"},
    }
    shop = folder / "shop.py"
    shop.write_text(f"import logging.config\nlogging.config.dictConfig({own})\n{shop.read_text()}")
    greeted = app.send("shop.greet", "Ada")
    with worker(folder, url, "--name", "front") as process:
        assert greeted.wait(60).status is State.SUCCEEDED
        lines = stopped(process)
    assert any("worker front" in line for line in lines)
    assert "shop says hello, Ada" in lines
    assert lines.count("shop says ran shop.greet") == 1
    assert lines[-1] == "shop says stopped"


def test_jobs_are_reported_in_json(folder: Path, url: str, app: Rota) -> None:
    greeted = app.send("shop.greet", "é\n")
    broken = app.named("shop.broken").using(max_attempts=1).enqueue()
    with worker(folder, url, "--log-format", "json") as process:
        greeted.wait(60)
        broken.wait(60)
        lines = [json.loads(line) for line in stopped(process)]
    outcomes = {line["id"]: line for line in lines if "event" in line}
    fields = {"at", "level", "message", "event", "id", "task", "queue", "attempt", "max_attempts", "took", "wait", "reason"}
    assert set(outcomes[greeted.id]) == fields
    assert outcomes[greeted.id]["event"] == "succeeded"
    assert (outcomes[broken.id]["event"], outcomes[broken.id]["reason"]) == ("failed", "it broke")
    shop_line = next(line for line in lines if line.get("logger") == "shop")
    assert (shop_line["id"], shop_line["task"], shop_line["attempt"], shop_line["message"]) == (
        greeted.id,
        "shop.greet",
        1,
        "hello, é\n",
    )


def test_only_named_queues_are_served(folder: Path, url: str, app: Rota) -> None:
    mail = app.named("shop.greet").using(queue="mail").enqueue("Ada")
    other = app.send("shop.greet", "Bob")
    with worker(folder, url, "--queues", " mail, reports,", "--log-level", "warning") as process:
        assert mail.wait(60).status is State.SUCCEEDED
        lines = stopped(process)
    assert other.refresh().status is State.QUEUED
    [warning] = lines  # of a name that may be misspelt, since neither a job nor a task has it
    assert warning[8:].startswith(" warning: no job is on queue 'reports', which this worker serves, and no task ")


@pytest.mark.all_stores
def test_ctrl_c_stops_without_a_traceback(folder: Path, url: str, app: Rota) -> None:
    running = app.send("shop.slow", PATIENCE)
    with worker(folder, url, "--shutdown-timeout", "30s") as process:
        until((folder / "begun").exists)
        lines = stopped(process, signal.SIGINT)  # the task function checks whether it should stop
    assert not any("Traceback" in line for line in lines)
    assert any(line.endswith("send SIGTERM after 5 s, to release them immediately") for line in lines)
    assert running.refresh().attempt <= 1


def test_a_broken_stderr_does_not_stop_the_worker(folder: Path, url: str, app: Rota) -> None:
    with worker(folder, url) as process:
        assert process.stderr is not None
        process.stderr.readline()
        process.stderr.close()
        for name in ("Ada", "Bob"):
            assert app.send("shop.greet", name).wait(60).status is State.SUCCEEDED
        process.terminate()
        assert process.wait(60) == 0


def test_an_unread_stderr_does_not_stop_the_worker(folder: Path, url: str, app: Rota) -> None:
    task = app.named("shop.greet")
    with worker(folder, url) as process:  # its lines are not read, and a pipe holds 64 kB of them
        jobs = task.enqueue_many([("Ada " * 20,)] * 1_500)
        assert jobs[-1].wait(60).status is State.SUCCEEDED
        process.terminate()
        process.communicate(timeout=60)
        assert process.returncode == 0


def test_a_closed_stderr_does_not_stop_the_worker(folder: Path, url: str, app: Rota) -> None:
    shell = f"exec {' '.join(command('worker', '--app', 'shop:app'))} 2>&-"
    with warm.Popen(["sh", "-c", shell], cwd=folder, env=environment(ROTA_URL=url)) as process:
        try:
            assert app.send("shop.greet", "Ada").wait(60).status is State.SUCCEEDED
        finally:
            process.terminate()
        assert process.wait(60) == 0


@pytest.mark.parametrize(
    ("options", "status"),
    [
        (("--concurrency", "0"), 2),
        (("--concurrency", "many"), 2),
        (("--concurrency", "video="), 2),
        (("--concurrency", "8,video=2"), 2),
        (("--concurrency", "video=9"), 2),
        (("--concurrency", "video=2", "--queues", "mail"), 1),
        (("--prefetch", "-1"), 2),
        (("--lease", "soon"), 2),
        (("--log-level", "loud"), 2),
        (("--lease", "0.1s"), 1),
        (("--poll", "0"), 1),
        (("--queues", ","), 1),
    ],
)
def test_an_invalid_setting_is_reported_in_one_line(tmp_path: Path, options: tuple[str, ...], status: int) -> None:
    (tmp_path / "shop.py").write_text("from rota import Rota\napp = Rota('memory://')\n")
    ended = run("worker", "--app", "shop:app", *options, cwd=tmp_path)
    assert ended.returncode == status
    assert "Traceback" not in ended.stderr
    assert options[0].strip("-").replace("-", "_") in ended.stderr.splitlines()[-1].replace("-", "_")


@pytest.mark.parametrize("supervised", [(), ("--processes", "1")], ids=["alone", "supervised"])
def test_a_queue_gets_its_own_slots(tmp_path: Path, supervised: tuple[str, ...]) -> None:
    (tmp_path / "shop.py").write_text("from rota import Rota\napp = Rota('sqlite:///jobs.db')\n")
    slots = ("--concurrency", "video=2", "--concurrency", "5", "--prefetch", "0")
    ended = run("worker", "--app", "shop:app", "--burst", *slots, *supervised, cwd=tmp_path)
    assert (ended.returncode, "with 5 slots, at most 2 for video;" in ended.stderr) == (0, True)


def test_the_worker_requires_an_app(tmp_path: Path) -> None:
    ended = run("worker", cwd=tmp_path, env=environment(ROTA_URL="sqlite:///jobs.db"))
    assert (ended.returncode, "--app module:attribute" in ended.stderr) == (2, True)


def until(holds: Callable[[], bool]) -> None:
    end = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.01)


def test_a_worker_does_not_import_what_it_does_not_use(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(
        "import sys\nfrom rota import Rota\napp = Rota('sqlite:///jobs.db')\n"
        "@app.task\ndef loaded() -> None:\n    print(*sys.modules)\n    sys.stdout.flush()\n    import os; os._exit(0)\n"
    )
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:
        app.send("shop.loaded")
    cold = subprocess.check_output(
        command("worker", "--app", "shop:app"), cwd=tmp_path, env=environment(), text=True, timeout=60
    )
    modules = set(cold.split())
    assert "rota.worker.worker" in modules
    assert not modules & {"rich", "asyncio", "psycopg", "rota.cli.demo", "rota.cli.commands.jobs.list"}
    assert not modules & {"rota.worker.supervisor", "importlib.metadata", "html"}


FORKED = """
import logging, os
from rota import Rota
app = Rota()
IMPORTED_BY = os.getpid()

@app.task(name="where", isolated=True, keep_result=True)
def where() -> list[int]:
    logging.getLogger("shop").warning("a line from the task")
    return [IMPORTED_BY, os.getpid(), len(app.jobs())]

@app.task(name="hang", isolated=True, timeout=0.2, max_attempts=1)
def hang() -> None:
    __import__("time").sleep(60)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="other systems spawn")
@pytest.mark.parametrize(
    "start", ["", "__import__('threading').Thread(target=__import__('time').sleep, args=[600], daemon=True).start()"]
)
def test_fork_shares_the_imported_app_unless_that_has_started_a_thread(tmp_path: Path, start: str) -> None:
    url = f"sqlite:///{tmp_path}/jobs.db"
    (tmp_path / "forked.py").write_text(FORKED.replace("Rota()", f"Rota({url!r})") + start)
    with Rota(url) as app:
        hung = app.named("hang").using(max_attempts=1).enqueue()
        job = app.send("where")
        command = [sys.executable, "-m", "rota", "worker", "--app", "forked:app", "--burst", "--fork", "--concurrency", "1"]
        with warm.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as worker:
            log = worker.communicate(timeout=60)[1]
        imported_by, pid, jobs = job.result()
        assert (imported_by, jobs, hung.refresh().status) == (pid if start else worker.pid, 2, "failed")
    assert (log.count("a line from the task"), "--fork is ignored" in log) == (1, bool(start))
