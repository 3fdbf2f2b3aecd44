"""Embedded workers in real programs and servers, each in its own process."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest

from rota import Rota, State
from support.patience import PATIENCE
from support.workers import eventually
from worker.embedded.programs import Programs

HERE = Path(__file__).parent
UVICORN = ("-m", "uvicorn", "--port", "0", "--app-dir", str(HERE))


def was_released(app: Rota, id: str) -> bool:
    job = app.get(id)
    return (job.status, job.attempt) == (State.QUEUED, 0)


on_sqlite = pytest.mark.parametrize("programs", ["sqlite"], indirect=True)
"""For what does not depend on the store."""


@on_sqlite
@pytest.mark.parametrize(
    ("words", "by_rota", "logged"),
    [
        ((), ["rota: ran deliver", "rota: failed deliver on attempt 1: nobody lives there"], []),
        (
            ("configured",),
            [],
            ["logged: ran deliver", "logged: failed deliver on attempt 1: nobody lives there"],
        ),
        (("warnings",), [], ["logged: failed deliver on attempt 1: nobody lives there"]),
    ],
)
@pytest.mark.slow
def test_outcomes_are_reported_once(programs: Programs, words: tuple[str, ...], by_rota: list[str], logged: list[str]) -> None:
    with Rota(programs.url) as app:
        app.named("deliver").using(queue="mail").enqueue("Ada")
        app.named("deliver").using(queue="mail").enqueue("nobody")
        program = programs.script("embedded_script.py", *words)
        assert program.ended() == 0
    assert "threads left: []" in program.output
    assert sorted(program.lines()) == sorted(by_rota)
    assert sorted(line for line in program.output.splitlines() if line.startswith(("logged: ran", "logged: failed"))) == sorted(
        logged
    )


@on_sqlite
@pytest.mark.parametrize("word", ["stay", "async"])
@pytest.mark.parametrize(("number", "status"), [(signal.SIGTERM, 143), (signal.SIGINT, -signal.SIGINT)])
@pytest.mark.slow
@pytest.mark.full(unless="143|async")
def test_a_terminated_script_releases_its_running_jobs(
    programs: Programs, word: str, number: signal.Signals, status: int
) -> None:
    with Rota(programs.url) as app:
        id = app.named("linger").using(queue="mail").enqueue(60).id
        program = programs.script("embedded_script.py", word)
        program.wait_for_output("a job has begun")
        program.send(number)
        assert program.ended() == status
        assert was_released(app, id)
        assert app.workers() == []


@on_sqlite
@pytest.mark.slow
def test_sigterm_gives_an_async_job_on_the_programs_loop_its_shutdown_timeout(programs: Programs) -> None:
    with Rota(programs.url) as app:
        job = app.named("charge").using(queue="mail").enqueue()
        program = programs.script("embedded_script.py", "async", "patient")
        program.wait_for_output("a charge has begun")
        program.send(signal.SIGTERM)
        assert program.ended() == 143
        assert job.refresh().status is State.SUCCEEDED


@on_sqlite
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.slow
def test_a_second_signal_releases_the_jobs_at_once(programs: Programs, number: signal.Signals) -> None:
    with Rota(programs.url) as app:
        id = app.named("linger").using(queue="mail").enqueue(600).id
        program = programs.script("embedded_script.py", "patient")
        program.wait_for_output("a job has begun")
        program.send(number)
        program.wait_for_output("a job was asked to stop")
        assert program.process.poll() is None
        program.send(signal.SIGINT)
        assert program.ended() == -signal.SIGINT
        assert was_released(app, id)


@pytest.mark.all_stores
@pytest.mark.slow
def test_a_fork_has_no_worker_and_logs_how_to_start_one(programs: Programs) -> None:
    program = programs.script("embedded_fork.py", "start")
    assert program.ended() == 0
    assert "in the child: False" in program.output
    assert "started in the child" in program.output
    assert "in the parent: True succeeded" in program.output
    (line,) = [line for line in program.lines() if "fork" in line]
    assert f"stays in process {program.process.pid}" in line
    assert "call start() here too" in line


@pytest.mark.parametrize(
    ("programs", "number"), [("sqlite", signal.SIGINT), ("postgres", signal.SIGTERM)], indirect=["programs"]
)
@pytest.mark.slow
@pytest.mark.full(unless="postgres")
def test_an_asgi_server_shuts_down_its_worker_and_releases_the_jobs(programs: Programs, number: signal.Signals) -> None:
    with Rota(programs.url) as app:
        server = programs.python(*UVICORN, "embedded_asgi:web")
        assert server.get("/") == "welcome"
        assert app.get(server.get("/send")).wait(PATIENCE).status is State.SUCCEEDED
        server.wait_for_output("rota: ran deliver")
        id = server.get("/dawdle")
        server.wait_for_output("a job has begun")
        server.send(number)
        server.ended()
        assert "Application shutdown complete" in server.output
        assert was_released(app, id)
        assert app.workers() == []


@on_sqlite
@pytest.mark.slow
def test_a_plain_asgi_app_without_lifespan_support_runs_a_worker(programs: Programs) -> None:
    with Rota(programs.url) as app:
        server = programs.python(*UVICORN, "embedded_asgi:plain")
        assert app.get(server.get("/")).wait(PATIENCE).status is State.SUCCEEDED
        server.send(signal.SIGTERM)
        server.ended()
        assert app.workers() == []


@pytest.mark.all_stores
@pytest.mark.slow
def test_a_forking_wsgi_server_has_a_worker_in_each_process(programs: Programs) -> None:
    with Rota(programs.url) as app:
        server = programs.python("-m", "gunicorn", "-c", str(HERE / "embedded_gunicorn.py"))
        eventually(lambda: len(app.workers()) == 2)
        assert server.process.pid not in [row.pid for row in app.workers()]
        assert app.get(server.get("/")).wait(PATIENCE).status is State.SUCCEEDED
        server.wait_for_output("rota: ran deliver")
        id = server.get("/dawdle")
        server.wait_for_output("a job has begun")
        server.send(signal.SIGTERM)
        assert server.ended() == 0
        assert was_released(app, id)
        assert app.workers() == []


@on_sqlite
@pytest.mark.all_stores
@pytest.mark.slow
def test_a_simple_wsgi_server_starts_the_worker_at_the_first_request(programs: Programs) -> None:
    with Rota(programs.url) as app:
        server = programs.script("embedded_wsgi.py")
        server.wait_for_output("port=")
        assert app.workers() == []
        assert app.get(server.get("/")).wait(PATIENCE).status is State.SUCCEEDED
        id = server.get("/dawdle")
        server.wait_for_output("served 2")
        server.wait_for_output("a job has begun")
        server.send(signal.SIGTERM)
        assert server.ended() == 143
        assert was_released(app, id)


@on_sqlite
@pytest.mark.parametrize("form", ["block", "astart"])
@pytest.mark.slow
def test_a_main_coroutine_that_returns_during_the_shutdown_still_exits_with_143(programs: Programs, form: str) -> None:
    with Rota(programs.url) as app:
        app.named("charge").using(queue="mail").enqueue()
        program = programs.script("returning_script.py", form)
        program.wait_for_output("a charge has begun")
        program.send(signal.SIGTERM)
        assert program.ended() == 143


@on_sqlite
@pytest.mark.parametrize("names", [["listen"], ["listen", "charge"]])
@pytest.mark.slow
def test_sigterm_runs_the_programs_cleanup_before_it_waits_for_sync_jobs(programs: Programs, names: list[str]) -> None:
    with Rota(programs.url) as app:
        jobs = [app.named(name).using(queue="mail").enqueue() for name in names]
        program = programs.script("cleanup_script.py")
        program.wait_for_output("the program is ready")
        program.wait_for_output("a listener has begun")
        if "charge" in names:
            program.wait_for_output("a charge has begun")
        program.send(signal.SIGTERM)
        assert program.ended() == 143
        assert {job.refresh().status for job in jobs} == {State.SUCCEEDED}


@on_sqlite
@pytest.mark.slow
def test_a_shutdown_waits_for_the_timed_out_thread_of_a_sequence(programs: Programs, tmp_path) -> None:
    command = "rota worker --app hung_script:app --processes 1 --shutdown-timeout 600"
    with Rota(programs.url) as app:
        job = app.named("save").using(sequence="document", max_attempts=1).enqueue(str(tmp_path))
        program = programs.python("-m", *command.split())
        program.wait_for_output("Its job stays running")
        program.send(signal.SIGTERM)
        (tmp_path / "stopping").touch()
        assert (program.ended(), job.refresh().status) == (0, State.FAILED)
        assert (tmp_path / "written").exists()


@on_sqlite
@pytest.mark.slow
def test_sigterm_leaves_no_task_on_the_programs_loop(programs: Programs) -> None:
    with Rota(programs.url) as app:
        app.named("charge").using(queue="mail").enqueue()
        program = programs.script("awaiting_script.py")
        program.wait_for_output("the program is ready")
        program.wait_for_output("a charge has begun")
        program.send(signal.SIGTERM)
        assert program.ended() == 143
