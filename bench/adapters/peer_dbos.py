"""DBOS: workflows with steps, started from a queue. Only an agent's turns start in the client's process."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from functools import cache

import conversation
import durable
import script
import sqlalchemy
from dbos import DBOS, DBOSClient, EnqueueOptions

QUEUE = "bench"
UNFINISHED = sqlalchemy.text("select from dbos.workflow_status where status in ('ENQUEUED', 'PENDING') limit 1")


@DBOS.step()
def increment(n: int) -> int:
    return n + 1


@DBOS.step()
async def aincrement(n: int) -> int:
    return n + 1


@DBOS.step()
def pause() -> None:
    time.sleep(0.02)


@DBOS.step()
def ready() -> None:
    durable.mark()


@DBOS.step()
def reply(history: list[conversation.Message]) -> str:
    return conversation.reply(history)


@DBOS.step()
def save(chat: str, key: str, body: conversation.Message) -> None:
    conversation.save(chat, key, body)


@DBOS.step()
def ask(chat: str) -> conversation.Message:
    conversation.load(chat)
    for chunk in conversation.CHUNKS:
        DBOS.write_stream("reply", {"text": chunk})
        time.sleep(conversation.CHUNK_SECONDS)
    return conversation.message("assistant", "".join(conversation.CHUNKS))


def _count(steps: int) -> None:
    durable.mark()
    for n in range(steps):
        increment(n)
    durable.mark()


@DBOS.workflow()
def count(steps: int) -> None:
    _count(steps)


@DBOS.workflow()
async def acount(steps: int) -> None:
    durable.mark()
    for n in range(steps):
        await aincrement(n)
    durable.mark()


@DBOS.workflow()
def listen() -> None:
    ready()
    DBOS.recv("go")
    durable.mark()


@DBOS.workflow()
def count_and_stay(steps: int) -> None:
    _count(steps)
    while True:
        pause()


@DBOS.workflow()
def talk(turns: int) -> None:
    ready()
    history = []
    for _ in range(turns):
        history.append(conversation.message("user", DBOS.recv("turn")))
        history.append(conversation.message("assistant", reply(history)))


@DBOS.workflow()
def answer(chat: str, text: str) -> None:
    save(chat, DBOS.workflow_id, conversation.message("user", text))
    save(chat, f"{DBOS.workflow_id}-reply", ask(chat))
    DBOS.close_stream("reply")


def setup() -> None:
    _launch()
    DBOS.register_queue(QUEUE, polling_interval_sec=0.1)
    DBOS.destroy()


def work() -> None:
    _launch()
    threading.Event().wait()


def backlog(jobs: int, steps: int, is_async: int) -> None:
    workflow = "acount" if is_async else "count"
    _client()
    with _engine().connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        durable.backlog(lambda: _enqueue(workflow, jobs, steps), jobs, lambda: bool(connection.execute(UNFINISHED).all()))


def signals(jobs: int) -> None:
    durable.signals(lambda: _enqueue("listen", jobs), lambda id: _client().send(id, 1, "go"))


def replay(steps: int) -> None:
    durable.replay(
        lambda: _enqueue("count_and_stay", 1, steps)[0],
        _client().cancel_workflow,
        lambda id: _client().resume_workflow(id, queue_name=QUEUE),
    )


def features(steps: int, turns: int) -> None:
    """The steps are timed between the workflow's marks, which leaves out the queue's poll."""

    def time_steps(size: int) -> float:
        durable.forget_marks()
        _enqueue("count", 1, size)
        start, end = durable.marks(2)
        return end - start

    def time_turns(size: int) -> float:
        durable.forget_marks()
        [id] = _enqueue("talk", 1, size)
        return conversation.last_turns(lambda turn: _client().send(id, conversation.QUESTION, "turn"), size)

    for run, size in ((time_steps, steps), (time_turns, turns)):
        run(2)
        script.answer(small=run(size), large=run(10 * size))


def first_items(early: int, late: int) -> None:
    """The process that reads a turn's stream also runs its workflow, so no turn waits for a queue's poll."""

    def turn(chat: str) -> Iterator[object]:
        return DBOS.read_stream(DBOS.start_workflow(answer, chat, conversation.QUESTION).workflow_id, "reply")

    _launch()
    conversation.first_items(turn, early, late)
    DBOS.destroy(workflow_completion_timeout_sec=5)


def _launch() -> None:
    DBOS(
        config={
            "name": "bench",
            "system_database_url": script.url(),
            "log_level": "WARNING",
            "notification_coalesce_sec": 0.001,
            "db_engine_kwargs": {"pool_pre_ping": False},
        }
    )
    DBOS.launch()


def _enqueue(workflow: str, jobs: int, *arguments: int) -> list[str]:
    """Enqueue in one transaction, so that the worker finds the whole backlog."""
    options: EnqueueOptions = {"workflow_name": workflow, "queue_name": QUEUE}
    with _engine().begin() as connection:
        return [_client().enqueue_in_transaction(connection, options, *arguments).workflow_id for _ in range(jobs)]


@cache
def _engine() -> sqlalchemy.Engine:
    return sqlalchemy.create_engine(script.url().replace("postgresql:", "postgresql+psycopg:"))


@cache
def _client() -> DBOSClient:
    return DBOSClient(system_database_engine=_engine())
