"""A running worker follows what a later cell declares."""

import os
import sys
import threading
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from rota import Rota
from rota._utils.ids import new_id
from rota.worker import Worker
from support.workers import eventually

TASK = "@app.task(keep_result=True, {})\ndef process(n: int) -> int:\n    return n\n"


@pytest.fixture
def app(store_url: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Rota]:
    monkeypatch.setitem(sys.modules, "__main__", SimpleNamespace())
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    with Rota(store_url) as app:
        yield app


def cell(app: Rota, code: str) -> Any:
    """Run the code as a notebook does, and return its `process`."""
    names = {"__name__": "__main__", "app": app}
    exec(compile(code, "<cell>", "exec"), names)
    return names.get("process")


@pytest.mark.all_stores
def test_a_rate_limit_that_is_declared_later_is_enforced(app: Rota) -> None:
    process = cell(app, TASK.format(""))
    with app.beside() as worker:
        assert list(process.map([1])) == [1]
        cell(app, TASK.format("rate='1/h'")).enqueue_many([(2,), (3,), (4,)])
        eventually(lambda: sorted(job.status for job in app.jobs()) == ["held", "held", "succeeded", "succeeded"])
        assert worker.alive


def test_later_tasks_and_resources_are_known_and_a_broken_task_stops_nothing(app: Rota) -> None:
    with app.beside():
        eventually(app.store.workers)
        cell(app, "@app.task\ndef broken(value: 'Undefined') -> None: ...")
        read = app.task(name="read", keep_result=True)(lambda: model.get())
        eventually(lambda: [worker.tasks for worker in app.store.workers()] == [["__main__.broken", "read"]])
        model = app.resource(lambda: (yield "loaded"))
        assert read.enqueue().wait(30).result() == "loaded"
    assert app.store.workers() == []


def test_running_jobs_keep_their_slots_when_a_task_is_declared(app: Rota) -> None:
    started = []
    ends = [threading.Event() for _ in range(4)]

    @app.task(keep_result=True)
    def block(n: int) -> bool:
        started.append(n)
        return ends[n].wait(30)

    with app.beside(concurrency=2, poll=0.05):
        jobs = [block.enqueue(0)]
        eventually(lambda: started)
        assert list(cell(app, TASK.format("")).map([1], timeout=30)) == [1]
        jobs += block.enqueue_many([(1,), (2,), (3,)])
        eventually(lambda: 1 in started)
        ends[1].set()
        eventually(lambda: len(started) >= 3)
        assert len(started) == 3
        ends[0].set()
        eventually(lambda: len(started) == 4)
        for end in ends:
            end.set()
        assert [job.wait(30).result() for job in jobs] == [True] * 4
    assert sorted(started) == [0, 1, 2, 3]


def test_a_plain_worker_warns_of_a_later_limit(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    worker = Worker(app)
    worker.start()
    try:
        eventually(app.store.workers)
        cell(app, TASK.format(""))
        assert "only at its start" not in caplog.text
        cell(app, TASK.format("concurrency=1"))
        assert "only at its start" in caplog.text
    finally:
        worker.stop()


def test_a_notebooks_tasks_are_named_after_its_path(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    names = []
    for path in ("/new/sales 2030.ipynb", "/new/sales 2030.ipynb", "/old/sales 2030.ipynb", "console-1"):
        monkeypatch.setenv("JPY_SESSION_NAME", path)
        names.append(cell(app, TASK.format("")).name)
    assert (names[0].startswith("sales_2030_"), len(set(names)), names[1:4:2]) == (True, 3, [names[0], "__main__.process"])
    monkeypatch.setitem(sys.modules, "__main__", SimpleNamespace(__vsc_ipynb_file__="/new/sales 2030.ipynb"))
    assert cell(app, TASK.format("")).name == names[0]


def test_a_name_that_another_kernel_has_is_reported(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    process = cell(app, TASK.format(""))
    with app.beside():
        assert (list(process.map([1])), "also has a task" in caplog.text) == ([1], False)
        [row] = app.store.workers()
    app.store.join(replace(row, id=new_id(), name="other", pid=os.getpid() + 1), None)
    with app.beside():
        eventually(lambda: "the worker other also has a task named __main__.process" in caplog.text)
