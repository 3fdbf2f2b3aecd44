"""Worker processes under a supervisor: how they start, share the jobs and shut down."""

from __future__ import annotations

import json
import re
import signal
import sys
from pathlib import Path

import psutil
import pytest

from rota import Rota, State
from support.execution_log import account, lines, starts
from support.freeze import freeze
from support.patience import PATIENCE
from support.workers import eventually
from worker.supervisor.conftest import Launcher

both = pytest.mark.parametrize("url", ["sqlite", "postgres"], indirect=True)


@both
@pytest.mark.slow
@pytest.mark.full(unless="sqlite")
def test_the_worker_processes_share_the_jobs_and_exit_together(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2", "--name", "front", "--concurrency", "2")
    pids = launcher.working(2)
    assert sorted(row.name for row in app.workers()) == ["front-1", "front-2"]
    assert sorted(pids) == sorted(process.pid for process in parent.processes())
    jobs = app.named("until").enqueue_many([(str(launcher.folder / "go"),)] * 4)
    eventually(lambda: starts(launcher.execution_log) == 4)
    assert {line.pid for line in lines(launcher.execution_log)} == set(pids)
    (launcher.folder / "go").touch()
    eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in jobs))
    assert parent.stopped() == 0
    assert app.workers() == []
    assert parent.log.rstrip().endswith("all workers have exited")
    assert account(app, [job.id for job in jobs], launcher.execution_log).repeated == {}


@pytest.mark.full
def test_a_job_of_an_unknown_task_is_released_repeatedly_and_blocks_no_other_job(launcher: Launcher, app: Rota) -> None:
    good = app.named("quick").enqueue()
    odd = app.send("no.such.task")
    more = app.named("quick").enqueue()
    parent = launcher.start("--processes", "2")
    assert {job.wait(PATIENCE).status for job in (good, more)} == {State.SUCCEEDED}
    eventually(lambda: odd.refresh().row.excused > 1 and odd.status is State.SCHEDULED)
    assert odd.attempt == 0
    parent.wait_for_log("released no.such.task")
    assert parent.stopped() == 0


@pytest.mark.slow
def test_the_supervisor_runs_none_of_the_apps_code_and_stays_small(launcher: Launcher) -> None:
    parent = launcher.start("--processes", "1", cold=True)
    launcher.working(1)
    assert parent.pid not in launcher.loaded()
    assert not any(".db" in file.path for file in psutil.Process(parent.pid).open_files())
    assert psutil.Process(parent.pid).memory_info().rss < 45_000_000


@pytest.mark.slow
def test_the_supervisor_logs_json_when_its_workers_do(launcher: Launcher) -> None:
    parent = launcher.start("--processes", "1", "--log-format", "json")
    launcher.working(1)
    assert parent.stopped() == 0
    records = [json.loads(line) for line in parent.log.splitlines()]
    first = next(line for line in records if line["message"].startswith("supervisor (pid"))
    assert {"at", "level", "message", "logger"} == set(first)
    hello = next(line for line in records if line["message"].startswith("worker "))
    assert f"(pid {hello['pid']}) on " in hello["message"]
    assert hello["process"] == str(hello["pid"])  # for lack of a name
    assert records[-1]["message"] == "all workers have exited"


@pytest.mark.slow
def test_each_log_line_names_the_process_that_wrote_it(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--processes", "2", "--name", "front")
    launcher.working(2)
    called = {"front-1", "front-2"}
    jobs = app.named("quick").enqueue_many([()] * 5)
    eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in jobs))
    assert parent.stopped() == 0
    for pattern in (r"worker .* serves all queues", r"ran quick  \[", "stopping: 0 running", "stopped"):
        found = set(re.findall(rf"^\d\d:\d\d:\d\d \[(.+?)\] {pattern}", parent.log, re.MULTILINE))
        assert found
        assert found == called or (found < called and pattern.startswith("ran"))
    assert f" [{parent.pid}]" not in parent.log


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.slow
@pytest.mark.full(unless="15")
def test_running_jobs_may_finish_within_the_shutdown_timeout(launcher: Launcher, app: Rota, number: int) -> None:
    job = app.named("until").enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "2")
    eventually(lambda: starts(launcher.execution_log) == 1)
    parent.send(number)
    parent.wait_for_log(r"stopping: 1 running")
    (launcher.folder / "go").touch()
    assert parent.wait() == 0
    assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 1)


@pytest.mark.slow
def test_a_signal_to_the_whole_group_counts_once(launcher: Launcher, app: Rota) -> None:
    """As a terminal sends Ctrl+C: the children have it from the terminal and from the supervisor."""
    job = app.named("until").enqueue(str(launcher.folder / "go"))
    parent = launcher.start("--processes", "2")
    launcher.working(2)
    eventually(lambda: starts(launcher.execution_log) == 1)
    for process in (psutil.Process(parent.pid), *parent.processes()):
        process.send_signal(signal.SIGINT)
    parent.wait_for_log(r"stopping: \d running", times=2)
    (launcher.folder / "go").touch()
    assert parent.wait() == 0
    assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 1)
    assert "Traceback" not in parent.log


@pytest.mark.full
def test_a_job_due_in_an_hour_does_not_delay_the_shutdown(launcher: Launcher, app: Rota) -> None:
    job = app.named("quick").using(delay=3600).enqueue()
    parent = launcher.start("--processes", "2", "--shutdown-timeout", "10m")
    launcher.working(2)
    assert parent.stopped() == 0
    assert job.refresh().status is State.SCHEDULED


@pytest.mark.slow
def test_a_second_signal_releases_the_jobs_at_once(launcher: Launcher, app: Rota) -> None:
    jobs = app.named("until").enqueue_many([(str(launcher.folder / "never"),)] * 2)
    parent = launcher.start("--processes", "2", "--concurrency", "1", "--shutdown-timeout", "10m")
    eventually(lambda: starts(launcher.execution_log) == 2)
    parent.send(signal.SIGTERM)
    parent.wait_for_log("stopping 2 workers")
    parent.send(signal.SIGINT)
    assert parent.wait() == 0
    assert [(job.refresh().status, job.attempt) for job in jobs] == [(State.QUEUED, 0)] * 2


IMPATIENT = """
import logging
import sys

from rota.worker.supervisor import SupervisorConfig, Supervisor

logging.basicConfig(level="INFO")
plan = SupervisorConfig([sys.executable, "-m", "rota", *sys.argv[1:]], processes=2, shutdown_timeout=0, grace=3)
sys.exit(Supervisor(plan).run())
"""


@pytest.mark.slow
def test_a_process_that_does_not_end_in_time_is_killed(launcher: Launcher, app: Rota) -> None:
    (launcher.folder / "impatient.py").write_text(IMPATIENT)
    parent = launcher.start(module="impatient")
    [first, _] = launcher.working(2)
    freeze(first, launcher.url)  # so that the other can end
    assert parent.stopped() == 1
    assert f"(pid {first}) did not exit in time and is killed" in parent.log
    assert parent.log.count("did not exit in time") == 1


LATE = """
import logging
import sys

from rota.worker.supervisor import SupervisorConfig, Supervisor

logging.basicConfig(level="INFO")
sys.exit(Supervisor(SupervisorConfig(["./begin", *sys.argv[1:]])).run())
"""


@pytest.mark.slow
def test_a_worker_process_that_cannot_be_started_is_tried_again(launcher: Launcher, app: Rota) -> None:
    """As while a deploy has taken away the interpreter, or where there are too many processes."""
    (launcher.folder / "late.py").write_text(LATE)
    parent = launcher.start(module="late")
    parent.wait_for_log("worker 1 could not be started; next try in 1 s: .*No such file or directory")
    (launcher.folder / "begun").write_text(f'#!/bin/sh\nexec {sys.executable} -m rota "$@"\n')
    (launcher.folder / "begun").chmod(0o755)
    (launcher.folder / "begun").rename(launcher.folder / "begin")
    launcher.working(1)
    assert parent.stopped() == 0


@pytest.mark.slow
def test_children_do_not_outlive_a_supervisor_that_is_killed(launcher: Launcher, app: Rota) -> None:
    job = app.named("until").enqueue(str(launcher.folder / "never"))
    parent = launcher.start("--processes", "2", "--shutdown-timeout", "0.2s")
    launcher.working(2)
    eventually(lambda: starts(launcher.execution_log) == 1)
    children = parent.processes()
    parent.send(signal.SIGKILL)
    assert psutil.wait_procs(children, timeout=30)[1] == []
    assert parent.log.count("the supervisor is gone: this worker stops") == 2
    assert app.workers() == []
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


@pytest.mark.slow
def test_a_process_that_is_still_loading_ends_with_its_supervisor(launcher: Launcher, tmp_path: Path) -> None:
    (tmp_path / "slow.py").write_text("import os, time\nfrom pathlib import Path\nPath('begun').touch()\ntime.sleep(3600)\n")
    parent = launcher.start("--processes", "1", app="slow:app")
    eventually((tmp_path / "begun").exists)
    children = parent.processes()
    parent.send(signal.SIGKILL)
    assert psutil.wait_procs(children, timeout=30)[1] == []


@pytest.mark.slow
def test_a_stop_does_not_wait_for_a_process_that_is_still_loading(launcher: Launcher, tmp_path: Path) -> None:
    (tmp_path / "slow.py").write_text("import os, time\nfrom pathlib import Path\nPath('begun').touch()\ntime.sleep(3600)\n")
    parent = launcher.start("--processes", "1", app="slow:app")
    eventually((tmp_path / "begun").exists)
    assert parent.stopped() == 0
    assert "Traceback" not in parent.log


@pytest.mark.slow
def test_programs_that_jobs_start_are_no_children_of_the_supervisor(launcher: Launcher, app: Rota, tmp_path: Path) -> None:
    report = tmp_path / "report"
    (tmp_path / "probe.py").write_text(
        "import os, subprocess, sys\nfrom rota import Rota\napp = Rota(os.environ['SHOP_URL'])\n"
        "@app.task(name='probe')\ndef probe(path: str) -> None:\n"
        '    code = \'import os; print(os.environ.get("ROTA_SUPERVISED"), sorted(os.listdir("/proc/self/fd")))\'\n'
        "    output = subprocess.run([sys.executable, '-c', code], capture_output=True, text=True, check=True).stdout\n"
        "    open(path, 'w').write(output)\n"
    )
    parent = launcher.start("--processes", "1", app="probe:app")
    assert app.named("probe").enqueue(str(report)).wait(60).status is State.SUCCEEDED
    assert report.read_text() == "None ['0', '1', '2', '3']\n"
    assert parent.stopped() == 0
