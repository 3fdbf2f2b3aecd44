"""The clients' loops for conversations, with a stand-in model and a transcript. Only the standard library is used."""

from __future__ import annotations

import json
import os
import sqlite3
import time
from collections.abc import Callable, Iterable
from contextlib import closing
from pathlib import Path
from statistics import median

import durable
import script

Message = dict[str, str]
QUESTION = "When will my order arrive, and can I still change its address?"
CHUNKS = ["word " * 8] * 5
"""The stand-in model's reply. Its first chunk comes at once."""
CHUNK_SECONDS = 0.005
_LAST_TURNS = 5
_PAUSE = 0.02
"""Seconds in which the job begins its next wait."""


def message(role: str, content: str) -> Message:
    return {"role": role, "content": content}


def reply(history: list[Message]) -> str:
    """The step of a conversation that is one job."""
    durable.mark()
    return "".join(CHUNKS)


def last_turns(send: Callable[[int], object], turns: int) -> float:
    """Return the median nanoseconds of the last turns, from the call to the job's mark. The job also marks its start."""
    durable.marks(1)
    took = []
    for turn in range(turns):
        time.sleep(_PAUSE)
        start = time.monotonic_ns()
        send(turn)
        took.append(durable.marks(turn + 2)[-1] - start)
    return median(took[-_LAST_TURNS:])


def first_items(turn: Callable[[str], Iterable[object]], early: int, late: int) -> None:
    """Answer with the nanoseconds to the first item, at two turns of a chat. `turn` starts one and returns its stream."""
    for chat, turns in (("warm-up", _LAST_TURNS), ("timed", late)):
        took = []
        for _ in range(turns):
            time.sleep(_PAUSE)
            start = time.monotonic_ns()
            arrivals = [time.monotonic_ns() for _ in turn(chat)]
            assert len(arrivals) == len(CHUNKS)
            took.append(arrivals[0] - start)
        assert len(load(chat)) == 2 * turns
    script.answer(small=median(took[:early][-_LAST_TURNS:]), large=median(took[-_LAST_TURNS:]))


def save(chat: str, key: str, body: Message) -> None:
    with _connect() as db, db:
        db.execute(
            "insert into messages (chat, key, body) values (?, ?, ?) "
            "on conflict (chat, key) do update set body = excluded.body",
            (chat, key, json.dumps(body)),
        )


def load(chat: str) -> list[Message]:
    with _connect() as db:
        return [json.loads(body) for [body] in db.execute("select body from messages where chat = ? order by n", [chat])]


def _connect() -> closing[sqlite3.Connection]:
    db = sqlite3.connect(Path(os.environ["BENCH_TALLY"], "chats.db"), timeout=30)
    db.execute("create table if not exists messages (n integer primary key, chat, key, body, unique (chat, key))")
    return closing(db)
