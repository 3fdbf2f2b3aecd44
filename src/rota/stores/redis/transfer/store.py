"""The transfer lock and job export and import in Redis, for `rota move`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import AttemptRow, ExportedJob, Start, TaskRow, TransferLock
from rota.rules.dependencies import parent_ids
from rota.stores.redis import records
from rota.stores.redis.client import MAX_PER_SCRIPT, Client
from rota.stores.redis.dependencies import links as workflows
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.logs import store as logs
from rota.stores.redis.records import JobReply
from rota.stores.shared import transfer_lock

_MAX_REPLY_BYTES = 8 * 1024 * 1024
"""Maximum bytes of jobs exported per call. A single larger job is still exported."""

_lock_text = msgpack.Decoder(str | None).decode
_dumped = msgpack.Decoder(
    tuple[str | None, list[tuple[JobReply, list[records.AttemptFields], str | None, list[logs.StoredLog]]]]
).decode
_loaded = msgpack.Decoder(int | str | None).decode


class RedisTransfer(RedisFeature):
    def acquire_transfer_lock(self, lock: TransferLock) -> None:
        # While the store is locked, scripts that write fail with the message `refusal`.
        refusal = transfer_lock.error_text(lock)
        text = transfer_lock.to_json(lock)
        existing = _lock_text(self._ready().run("transfer_lock", lock.id, lock.run, refusal, text, lock.done, lock.takes_over))
        transfer_lock.check_acquirable(None if existing is None else transfer_lock.from_json(existing), lock)

    def release_transfer_lock(self, lock: TransferLock) -> bool:
        return msgpack.decode(self._ready().run("transfer_unlock", transfer_lock.to_json(lock)), type=bool)

    def transfer_lock(self) -> TransferLock | None:
        return current_lock(self._ready())

    def dump(self, after: str | None, limit: int) -> list[ExportedJob]:
        client = self._ready()
        start = None if after is None else records.compact_id(after)
        # A page whose jobs are all missing is empty although more jobs may follow. `start` then says where to continue.
        while True:
            start, dumped = _dumped(client.run("dump", start, min(limit, MAX_PER_SCRIPT), _MAX_REPLY_BYTES))
            if dumped or start is None:
                return [_exported(client, *each) for each in dumped]

    def load(self, lock_id: str, jobs: Sequence[ExportedJob], now: Micros | None = None) -> int:
        client = self._ready()
        transfer_lock.check_held(current_lock(client), lock_id)
        # `lock_id` is the id of the transfer lock. The reply is the number of new jobs, the id of a job that holds a unique key
        # which a new job needs, or `None` if the store does not have that lock.
        reply: int | str | None = _loaded(client.run("load", lock_id, [_encode_job(job) for job in jobs], now=now))
        if isinstance(reply, str):
            holder = records.canonical_id(reply)
            raise StoreError(
                f"a job cannot be imported because its unique key is held by job {holder} of the same task: cancel or delete "
                "one of the two"
            )
        if reply is None:
            raise StoreError("this store is not sealed for importing jobs: another `rota move` may have completed the transfer")
        return reply

    def declarations(self) -> list[TaskRow]:
        return records.tasks(self._ready().run("declarations", None))


def current_lock(client: Client) -> TransferLock | None:
    """`Store.transfer_lock`."""
    found = client.send(b"HGET", client.key("seal"), b"text")
    return transfer_lock.from_json(found.decode()) if isinstance(found, bytes) else None


def _exported(
    client: Client, reply: JobReply, attempts: Sequence[records.AttemptFields], causes: str | None, stored: list[logs.StoredLog]
) -> ExportedJob:
    """Build an exported job from its entry in the reply of `dump.lua`. `stored` has the job's logs."""
    job = records.row(reply)
    permits = tuple(sorted((name, key) for name, key in reply.fields.permits or reply.permits or ()))
    unknown_releases = 0 if job.state.final else reply.fields.unknown_releases or 0
    links = workflows.exported_links(client, job.id) if reply.fields.linked else ()
    ticket = None if job.sequence is None else workflows.ticket(client, job.id, job.sequence)
    kept = workflows.kept_outcomes(client, parent_ids(links))
    claim = reply.fields.start_claim
    start = None if claim is None else Start(job.id, claim, bool(reply.fields.at_most_once))
    own_logs = tuple(logs.rows(job.id, stored))
    return ExportedJob(
        job, tuple(records.attempt_rows(attempts, causes)), unknown_releases, permits, links, ticket, kept, start, own_logs
    )


def _encode_job(exported: ExportedJob) -> tuple[object, ...]:
    """Return [id, fields, attempts, links, ticket, kept, uses signals, logs]."""
    job, start = exported.job, exported.start
    values: dict[str, Any] = {}
    for name in records.STORED:
        value = getattr(job, name)
        values[name] = None if value is False else value
    values |= {
        "plain": False,
        "unknown_releases": exported.unknown_releases or None,
        "partition": job.held_by,
        "permits": exported.permits or None,
        "exact": records.exact_digits(job.due),
        "linked": bool(exported.links) or None,
        "cancelled_by": job.cancelled_by and records.compact_id(job.cancelled_by),
    }
    if start is not None:
        values |= {"start_claim": start.claim, "at_most_once": start.at_most_once or None}
    return (
        records.compact_id(job.id),
        records.Fields(**values),
        [_attempt(each) for each in exported.attempts],
        workflows.encode_links(exported),
        exported.ticket,
        [(records.compact_id(each.id), each.task, each.state, each.result, each.reason) for each in exported.kept],
        [(log.claim, log.attempt, log.data) for log in exported.logs],
    )


def _attempt(attempt: AttemptRow) -> tuple[object, ...]:
    failure = attempt.failure
    values = (None, None, None) if failure is None else (failure.type, failure.message, failure.trace)
    head = (attempt.claim, attempt.attempt, attempt.worker, attempt.ended_at, attempt.outcome, attempt.took)
    return (*head, *values, attempt.cause)
