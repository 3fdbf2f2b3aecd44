"""Bulk inserts with COPY."""

from __future__ import annotations

import re
from functools import lru_cache

from psycopg import errors

from rota._utils.clock import Micros
from rota.model import NewJob
from rota.stores.postgres.session import Session
from rota.stores.shared.chunks import BASIC_FIELDS, MAX_CHARACTERS, Peekable, chunked, has_only
from rota.stores.sql.insert import add, resolve_skipped

_MAX_COPY_JOBS = 20_000
"""Maximum number of jobs in one COPY. At its end the client waits for the server to catch up."""
_WRITE_BATCH = 250
"""Jobs per write. Small, so that the server processes one batch while the client builds the next."""

_SPECIAL = re.compile(r"[\\\t\n\r]")
_ESCAPED = {"\\": "\\\\", "\t": "\\t", "\n": "\\n", "\r": "\\r"}


can_copy = has_only(*BASIC_FIELDS, "key_waiting", "context")
"""Returns whether COPY can insert a job."""


def copy(session: Session, jobs: Peekable, now: Micros) -> list[NewJob]:
    """Insert the next jobs that COPY can handle. Return every job that was read, including any that was stored already.

    Runs in a transaction, which must be rolled back if this raises `IdCollision`.
    """
    taken: list[NewJob] = []
    try:
        with session.transaction():
            _stream(session, jobs, taken, now)
    except errors.UniqueViolation:  # COPY cannot skip existing rows, but `add` can
        for chunk in chunked(taken):
            add(session.run, chunk, now)
        return taken
    # COPY does not check `rota_history`, so it may have added a finished job again. Find and delete such duplicates. This must
    # follow the COPY, because the COPY waits for any transaction that is finishing one of these jobs.
    newest_finished = session.run("newest_finished", {})
    # Ids sort by time, so jobs that are newer than every finished job need no lookup.
    if newest_finished and newest_finished[0][0] >= min(job.id for job in taken):
        finished_ids = {row[0] for row in session.run("finished", {"ids": [job.id for job in taken]})}
        if finished_ids:
            session.run("delete_waiting", {"ids": list(finished_ids)})
            resolve_skipped(session.run, [job for job in taken if job.id in finished_ids], now)
    return taken


def _stream(session: Session, jobs: Peekable, taken: list[NewJob], now: Micros) -> None:
    """Run one COPY. Each job is appended to `taken` as it is read, so that the caller has it even if the COPY fails."""
    size = 0
    lines: list[str] = []
    job = jobs.head
    with session.driver().cursor() as cursor, cursor.copy(session.queries["copy"].text) as stream:
        while job is not None and can_copy(job) and len(taken) < _MAX_COPY_JOBS and size < MAX_CHARACTERS:
            taken.append(job)
            size += len(job.args)
            context = "\\N" if job.context is None else _escape(job.context)
            due = now + job.delay if job.run_at is None else job.run_at
            common = _common_columns(job.task, job.queue, job.priority, due, job.max_attempts, job.key_waiting, now)
            lines.append(f"{job.id}\t{_escape(job.args)}\t{context}\t{common}")
            if len(lines) == _WRITE_BATCH:
                stream.write("".join(lines))
                lines.clear()
            job = next(jobs.rest, None)
        jobs.head = job
        stream.write("".join(lines))


@lru_cache
def _common_columns(
    task: str, queue: str, priority: int, due: Micros, max_attempts: int, key_waiting: bool, now: Micros
) -> str:
    """Return the last columns of a row in COPY's text format, which the jobs of one call usually share."""
    state = "scheduled" if due > now else "queued"
    waiting = "t" if key_waiting else "f"
    # The order is that of the query `copy`. `\N` is null, here for the key.
    return f"{_escape(task)}\t{_escape(queue)}\t{priority}\t{due}\t{state}\t{max_attempts}\t\\N\t{waiting}\t{now}\n"


def _escape(text: str) -> str:
    if _SPECIAL.search(text) is None:
        return text
    return _SPECIAL.sub(lambda found: _ESCAPED[found[0]], text)
