"""Cells that are edited and run again in a real Jupyter kernel never give a job the old code's result."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from jupyter_client.manager import start_new_kernel

pytestmark = pytest.mark.slow

Run = Callable[[str], list[dict[str, Any]]]
APP = "from rota import Rota\nfrom rota.worker import Worker\napp = Rota({!r})\n"
TASK = "@app.task(keep_result=True)\ndef price(n: int) -> int:\n    return n * {}\n"
START = "worker = app.beside(); worker.start()\n"
CHECK = "assert {{job.wait(60).result() for job in [price.enqueue(1) for _ in range(30)]}} == {{{}}}\n"


@pytest.fixture
def run(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Run]:
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path_factory.mktemp("ipython")))
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    with kernel() as (cell, _):
        yield cell


@contextmanager
def kernel() -> Iterator[tuple[Run, Callable[[], None]]]:
    """Yield two functions: one runs a cell, which must succeed, and returns its messages. The other restarts the kernel."""
    manager, client = start_new_kernel(startup_timeout=120)

    def cell(code: str) -> list[dict[str, Any]]:
        messages: list[dict[str, Any]] = []
        reply = client.execute_interactive(code, output_hook=messages.append, timeout=120)["content"]
        assert reply["status"] == "ok", "\n".join(reply["traceback"])
        return messages

    def restart() -> None:
        manager.restart_kernel(now=True)
        client.wait_for_ready(timeout=120)

    try:
        yield cell, restart
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)


def test_jobs_run_the_new_code_after_their_cells_are_run_again(run: Run, store_url: str) -> None:
    if store_url.startswith("memory:"):
        pytest.skip("two apps never share a memory store")
    app = APP.format(store_url)
    run(app + TASK.format(2) + START + CHECK.format(2) + "first = worker")
    run(f"other = Rota({store_url!r})\n@other.task\ndef mail() -> None: ...\nmailer = other.beside(queues=['mail'])")
    run("mailer.start()\napps = app, price")
    run(APP.format("memory://") + TASK.format(0) + "assert first.alive\napp, price = apps")
    run(TASK.format(3) + CHECK.format(3) + "assert first.alive")
    run(START + CHECK.format(3) + "assert first.alive")
    output = run(app + TASK.format(4) + "assert not (first.alive or worker.alive)\nWorker(app).start()\n" + CHECK.format(4))
    assert ".price was declared again" in "".join(message["content"].get("text", "") for message in output)
    run(app + TASK.format(5) + "await app.beside().astart()\n" + CHECK.format(5))
    run(app + TASK.format(6) + START + CHECK.format(6) + "assert mailer.alive")


@pytest.mark.full
def test_a_kernel_without_a_path_runs_only_its_own_jobs_even_after_a_restart(run: Run, shared_url: str) -> None:
    app = APP.format(shared_url)
    run(app + TASK.format(2) + START)
    with kernel() as (other, restart):
        other(app + TASK.format(3) + "price.enqueue(5)")
        run(CHECK.format(2))
        restart()
        other(app + TASK.format(3) + START + CHECK.format(3))
        other("[job] = [job for job in app.jobs(limit=100) if '5' in job.row.args]\nassert job.wait(60).result() == 15")


def test_map_displays_one_bar_and_updates_it(run: Run, store_url: str) -> None:
    run(APP.format(store_url) + TASK.format(2) + START)
    output = run("assert sum(price.map(range(50), progress=True)) == 2450")
    first, *updates = [message for message in output if "display_data" in message["msg_type"]]
    assert first["msg_type"] == "display_data"
    assert {message["msg_type"] for message in updates} == {"update_display_data"}
    assert updates[-1]["content"]["transient"] == first["content"]["transient"]
    assert '<progress value="50" max="50">' in updates[-1]["content"]["data"]["text/html"]
