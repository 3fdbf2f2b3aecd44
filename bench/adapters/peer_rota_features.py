"""Rota's features through one interface, which `BENCH_INTERFACE` names: sync, async, http or django."""

from __future__ import annotations

import asyncio
import http.client
import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import conversation
import durable
import script

from rota import Job, Rota, Task, current_job

INTERFACE = os.environ["BENCH_INTERFACE"]

if INTERFACE == "django":
    os.environ["DJANGO_SETTINGS_MODULE"] = "django_site.settings"
    import django

    django.setup()
    from django.tasks import task

    from rota.django import app
else:
    app = Rota(script.url())
    task = app.task(keep_result=True)


def increment(n: int) -> int:
    return n + 1


@task
def echo(value: Any) -> Any:
    return value


@task
async def aecho(value: Any) -> Any:
    return value


@task
def steps(size: int) -> None:
    for n in range(size):
        current_job().step(f"increment-{n}", increment, n)


@task
async def asteps(size: int) -> None:
    for n in range(size):
        await current_job().astep(f"increment-{n}", increment, n)


@task
def waits(size: int) -> None:
    job = current_job()
    job.step("ready", durable.mark)
    for n in range(size):
        job.receive(f"signal-{n}", int)
        job.step(f"reply-{n}", durable.mark)


@task
async def awaits(size: int) -> None:
    job = current_job()
    await job.astep("ready", durable.mark)
    for n in range(size):
        await job.areceive(f"signal-{n}", int)
        await job.astep(f"reply-{n}", durable.mark)


@task
def messages(size: int) -> None:
    job = current_job()
    job.step("ready", durable.mark)
    history = []
    for n in range(size):
        history.append(conversation.message("user", job.receive_next("turn", str)))
        history.append(conversation.message("assistant", job.step(f"reply-{n}", conversation.reply, history)))


@task
async def amessages(size: int) -> None:
    job = current_job()
    await job.astep("ready", durable.mark)
    history = []
    for n in range(size):
        history.append(conversation.message("user", await job.areceive_next("turn", str)))
        history.append(conversation.message("assistant", await job.astep(f"reply-{n}", conversation.reply, history)))


@task
def gathers(size: int) -> None:
    current_job().gather("all", echo, [(n,) for n in range(size)])


@task
async def agathers(size: int) -> None:
    await current_job().agather("all", aecho, [(n,) for n in range(size)])


@app.batch(size=100, wait=0.01)
def index(numbers: list[int]) -> None: ...


@app.batch(size=100, wait=0.01)
async def aindex(numbers: list[int]) -> None: ...


class Sync:
    """Calls the tasks of this module by their names without a prefix. Jobs are known by their ids."""

    def enqueue(self, name: str, value: object, after: str | None = None) -> str:
        chosen = globals()[name]
        return (chosen if after is None else chosen.using(after=after)).enqueue(value).id

    def enqueue_items(self, size: int) -> list[str]:
        return [job.id for job in index.enqueue_many([(n,) for n in range(size)])]

    def signal(self, id: str, name: str) -> None:
        app.signal(id, name, 1)

    def post(self, id: str) -> None:
        _handle(id).post("turn", conversation.QUESTION)

    def stream(self, task: Task[..., Any], name: str, *arguments: object) -> Iterator[object]:
        """Enqueue a job, and yield the items of its stream."""
        return task.enqueue(*arguments).stream(name)

    def finish(self, id: str) -> None:
        """Wait for the job, and load it with its result."""
        job = app.get(id).wait()
        assert job.status == "succeeded", job.reason
        if job.row.result is not None:
            job.result()


class Async(Sync):
    def __init__(self) -> None:
        self._run = asyncio.Runner().run

    def enqueue(self, name: str, value: object, after: str | None = None) -> str:
        chosen = globals()[f"a{name}"]
        return self._run((chosen if after is None else chosen.using(after=after)).aenqueue(value)).id

    def enqueue_items(self, size: int) -> list[str]:
        return [job.id for job in self._run(aindex.aenqueue_many([(n,) for n in range(size)]))]

    def signal(self, id: str, name: str) -> None:
        self._run(app.asignal(id, name, 1))

    def post(self, id: str) -> None:
        self._run(_handle(id).apost("turn", conversation.QUESTION))

    def stream(self, task: Task[..., Any], name: str, *arguments: object) -> Iterator[object]:
        items = self._run(task.aenqueue(*arguments)).astream(name)

        async def next_item() -> object:
            return await anext(items, None)

        return iter(lambda: self._run(next_item()), None)

    def finish(self, id: str) -> None:
        job = self._run(self._run(app.aget(id)).await_())
        assert job.status == "succeeded", job.reason
        if job.row.result is not None:
            self._run(job.aresult())


class Http(Sync):
    def __init__(self, port: int) -> None:
        self._connection = http.client.HTTPConnection("127.0.0.1", port)

    def enqueue(self, name: str, value: object, after: str | None = None) -> str:
        return self._call("POST", f"tasks/{__name__}.{name}/jobs", {"args": [value], "options": {"after": after}})["id"]

    def enqueue_items(self, size: int) -> list[str]:
        return [job["id"] for job in self._call("POST", f"tasks/{__name__}.index/jobs", [{"args": [n]} for n in range(size)])]

    def signal(self, id: str, name: str) -> None:
        self._call("POST", f"jobs/{id}/signals/{name}", 1)

    def post(self, id: str) -> None:
        self._call("POST", f"jobs/{id}/messages/turn", conversation.QUESTION)

    def stream(self, task: Task[..., Any], name: str, *arguments: object) -> Iterator[object]:
        id = self._call("POST", f"tasks/{task.name}/jobs", {"args": arguments})["id"]
        self._connection.request("GET", f"/v1/jobs/{id}/events")
        return (line for line in self._connection.getresponse() if line.strip() == b"event: item")

    def finish(self, id: str) -> None:
        job = self._call("GET", f"jobs/{id}?wait=30")
        assert job["status"] == "succeeded", job["reason"]

    def _call(self, method: str, path: str, body: object = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        self._connection.request(method, f"/v1/{path}", data, {"Content-Type": "application/json"})
        response = self._connection.getresponse()
        text = response.read()
        assert response.status < 300, text
        return json.loads(text)


def setup() -> None:
    if INTERFACE == "django":
        _manage("migrate", "--verbosity", "0")
    app.store.open()


def work(module: str = __name__) -> None:
    if INTERFACE == "django":
        _manage("rota", "worker", "--log-level", "warning")
    else:
        os.execv(sys.executable, [sys.executable, "-m", "rota", "worker", "--app", f"{module}:app", "--log-level", "warning"])


def serve(descriptor: int) -> None:
    import uvicorn

    from rota.http import Api, Grant

    async def authorize(request: object) -> Grant:
        return Grant("bench")

    config = uvicorn.Config(Api(app, authorize=authorize), log_level="warning")
    uvicorn.Server(config).run([socket.socket(fileno=descriptor)])


def features(*sizes: int) -> None:
    """Answer with each feature's nanoseconds at its size and at ten times that, after a small run that warms it up."""
    with connect() as client:
        for run, size in zip(_features(client), sizes, strict=True):
            run(2)
            script.answer(small=run(size), large=run(10 * size))


def _features(client: Sync) -> list[Callable[[int], float]]:
    """Return a function for each of `bench.features.FEATURES`."""

    def timed(enqueue: Callable[[int], str]) -> Callable[[int], float]:
        def run(size: int) -> float:
            start = time.monotonic_ns()
            client.finish(enqueue(size))
            return time.monotonic_ns() - start

        return run

    def talk(name: str, send: Callable[[str, int], None]) -> Callable[[int], float]:
        def run(size: int) -> float:
            durable.forget_marks()
            id = client.enqueue(name, size)
            took = conversation.last_turns(lambda turn: send(id, turn), size)
            client.finish(id)
            return took

        return run

    def chain(size: int) -> str:
        id = client.enqueue("echo", 0)
        for n in range(1, size):
            id = client.enqueue("echo", n, after=id)
        return id

    def payload(size: int) -> str:
        return client.enqueue("echo", [{"id": n, "name": f"customer {n}", "total": n / 4} for n in range(size)])

    return [
        timed(lambda size: client.enqueue("steps", size)),
        talk("waits", lambda id, turn: client.signal(id, f"signal-{turn}")),
        timed(lambda size: client.enqueue("gathers", size)),
        talk("messages", lambda id, turn: client.post(id)),
        timed(chain),
        timed(lambda size: client.enqueue_items(size)[-1]),
        timed(payload),
    ]


@contextmanager
def connect(module: str = __name__) -> Iterator[Sync]:
    """Yield the interface's client. The HTTP API serves the tasks of `module`."""
    if INTERFACE != "http":
        yield Async() if INTERFACE == "async" else Sync()
        return
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, script.__file__, module, "serve", str(listener.fileno())]
        with subprocess.Popen(command, pass_fds=[listener.fileno()]) as server:
            try:
                yield Http(listener.getsockname()[1])
            finally:
                server.terminate()


@cache
def _handle(id: str) -> Job[Any]:
    return app.get(id)


def _manage(*arguments: str) -> None:
    from django.core.management import call_command

    call_command(*arguments)
