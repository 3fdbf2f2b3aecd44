"""Async calls that wait for a lock take effect in their order, and a cancelled one is withdrawn."""

import asyncio
import json
import sqlite3
from contextlib import closing

import psycopg
import pytest

from rota import Rota
from rota.app import keys, lines
from rota.app.batcher import AsyncBatcher
from rota.stores.postgres import store as postgres
from rota.stores.sqlite import engine
from support.effects import conninfo_of
from support.workers import eventually


async def debounce(app, task, n, way):
    debounced = task.using(key="k", replace=True)
    if way == 0:
        await debounced.aenqueue(n)
    elif way == 1:
        await debounced.aenqueue_many([(n,)])
    else:
        async with app.together():
            await debounced.aenqueue(n)


ALL, FIRST, LAST = [2, 3, 5], [2], [5]
CALLS = {
    "plain": (lambda app, task, n: task.aenqueue(n), ALL),
    "key": (lambda app, task, n: task.using(key="k").aenqueue(n), FIRST),
    "key, many": (lambda app, task, n: task.using(key="k").aenqueue_many([(n,)]), FIRST),
    "debounce": (lambda app, task, n: debounce(app, task, n, 0), LAST),
    "debounce, many": (lambda app, task, n: debounce(app, task, n, 1), LAST),
    "debounce, single last": (lambda app, task, n: debounce(app, task, n, (n + 1) % 3), LAST),
    "debounce, together last": (lambda app, task, n: debounce(app, task, n, n % 3), LAST),
    "declared debounce, many": (lambda app, task, n: app.tasks["declared"].aenqueue_many([(n,)]), LAST),
    "sequence": (lambda app, task, n: task.using(sequence="s").aenqueue(n), ALL),
    "sequence, many": (lambda app, task, n: task.using(sequence="s").aenqueue_many([(n,)]), ALL),
    "post to key": (lambda app, task, n: task.using(key="k").apost("m", n), ALL),
    "post": (lambda app, task, n: app.jobs()[0].apost("m", n, id="once"), FIRST),
    "signal": (lambda app, task, n: app.jobs()[0].asignal("s", n), FIRST),
}


def record_calls(monkeypatch, owner, name, calls):
    function = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *args, **options: (calls.append(options), function(*args, **options))[1])
    return calls


async def until(condition):
    await asyncio.to_thread(eventually, condition)


class Scene:
    """Six calls, of which the first, the fourth and the last are cancelled."""

    def __init__(self, app, kind, monkeypatch):
        self.app, self.kind, self.ran, self.calls = app, kind, [], {}
        self.task = app.task(name="t")(lambda n=0: self.ran.append(n))
        app.task(name="declared", key=lambda n: "k", replace=True)(lambda n: self.ran.append(n))
        app.migrate()
        if kind in ("post", "signal"):
            self.task.enqueue()
        self.arrivals = []
        for name in ("insert", "debounce", "run"):
            record_calls(monkeypatch, AsyncBatcher, name, self.arrivals)

    def write(self, n):
        return CALLS[self.kind][0](self.app, self.task, n)

    async def start(self, is_blocked):
        for n in range(1, 7):
            self.arrivals.clear()
            self.calls[n] = asyncio.ensure_future(self.write(n))
            await until(lambda: any(not options or options.get("line") for options in self.arrivals))
            await until(is_blocked)

    def cancel(self):
        for n in (6, 4, 1):
            self.calls.pop(n).cancel()

    async def finish(self):
        await asyncio.wait_for(asyncio.gather(*self.calls.values()), 30)
        await self.app.aclose()  # waits for the threads of the cancelled calls

    def effects(self):
        if "post" not in self.kind and self.kind != "signal":
            self.app.drain()
            return self.ran
        [job] = self.app.jobs()
        links = self.app.store.links(job.id, 10) if self.kind == "signal" else self.app.store.unread_messages(job.id, 10)
        return [json.loads(link.result) for link in links]


@pytest.mark.parametrize("kind", [kind for kind in CALLS if kind != "plain"])
def test_calls_that_wait_for_a_row_lock(postgres_server, kind, monkeypatch):
    monkeypatch.setattr(postgres, "_BRIEF", "1ms")
    key_polls = record_calls(monkeypatch, keys, "retry_delay", [])
    line_polls = record_calls(monkeypatch, lines, "retry_delay", [])

    async def main():
        async with await psycopg.AsyncConnection.connect(conninfo_of(url)) as own:
            with app.within(own):
                await scene.write(0)
            await scene.start(lambda: key_polls or app.store._waiting.locked())
            scene.cancel()
            key_polls.clear()
            line_polls.clear()
            await until(lambda: len(key_polls) > 1 or line_polls)  # a try that began before the cancellation has ended
            await own.rollback()
        await scene.finish()

    with postgres_server.tables() as url, Rota(url) as app:
        scene = Scene(app, kind, monkeypatch)
        asyncio.run(main())
        assert scene.effects() == CALLS[kind][1]


@pytest.mark.parametrize("kind", ["plain", "debounce, single last", "sequence", "post to key"])
def test_calls_that_wait_for_sqlites_lock(tmp_path, kind, monkeypatch):
    monkeypatch.setattr(engine, "BRIEF_WAIT", 0)
    polls = record_calls(monkeypatch, engine, "check_not_withdrawn", [])
    waiting_threads = record_calls(monkeypatch, engine.lock_waits, "acquire", [])

    async def main():
        with closing(sqlite3.connect(tmp_path / "jobs.db")) as own:
            own.execute("begin immediate")
            await scene.start(lambda: polls)
            await until(lambda: kind not in ("sequence", "post to key") or len(waiting_threads) == 5)
            scene.cancel()
            polls.clear()
            await until(lambda: len(polls) > 1)
        await scene.finish()

    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:
        scene = Scene(app, kind, monkeypatch)
        asyncio.run(main())
        assert sorted(scene.effects()) == CALLS[kind][1]  # a sequence's calls wait in threads, which have no order
