"""Inserts jobs: a small batch with one script, a large one with several scripts in one transaction."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Sequence
from itertools import chain

import redis
from msgspec import msgpack
from msgspec.structs import astuple

from rota._utils.clock import Micros
from rota.errors import StoreError
from rota.model import Inserted, NewJob
from rota.rules.dependencies import unknown_parent
from rota.stores.redis import records
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.connection import Connection
from rota.stores.redis.keys import store as keys
from rota.stores.redis.script_loader import command, load_command, script
from rota.stores.shared.chunks import chunked
from rota.stores.shared.collisions import IdCollision, check_repeats
from rota.stores.shared.headroom import may_use_headroom

SECONDS_PER_JOB = 0.0005
"""Extra reply timeout per job of a large batch, in seconds: twenty times what a job takes on an unloaded server."""
_SPOOL_BYTES = 64 * 1024 * 1024
"""Bytes of a large insert that are buffered in memory. Larger inserts are buffered in a temporary file."""
_ID_TAKEN = msgpack.encode(False)
"""The reply of a script for a single job if it added nothing: the id is taken, or the job is an item that is already due."""


def insert(client: Client, jobs: Iterable[NewJob], now: Micros | None) -> list[Inserted]:
    """`Store.insert`."""
    uses_headroom = may_use_headroom.get()
    if not uses_headroom and isinstance(jobs, list | tuple) and len(jobs) == 1 and _insert_plain(client, jobs[0], now):
        return [Inserted(jobs[0].id)]  # the common case
    chunks = chunked(jobs, MAX_PER_SCRIPT)
    first = next(chunks, None)
    if first is None:
        return []
    second = next(chunks, None)
    if second is not None:
        return _insert_many(client, chain([first, second], chunks), now)
    check_repeats(first, {})
    headers, individual_jobs, plain_groups = records.encode_jobs(first)
    dry_run = parents_checked = False
    reply = client.run(
        "insert", individual_jobs, plain_groups, dry_run, parents_checked, uses_headroom, now=now, packed=headers
    )
    match msgpack.decode(reply):
        case [-1, int(number), int(link)]:  # the indexes of a job and of its unknown parent
            raise unknown_parent(first[number].id, first[number].after[link].parent)
    return _results([job.id for job in first], reply)


def _insert_plain(client: Client, job: NewJob, now: Micros | None) -> bool:
    """Add one job by a script that is cheaper than the general one: the script for a plain job, or that for a batch's item.

    Return false, and add nothing, if the job needs the general script or if its id is taken.
    """
    if not records.is_plain(job):
        return _insert_item(client, job, now)
    values = (records.compact_id(job.id), job.task, job.queue, job.priority, job.run_at, job.delay)
    return client.run("insert_plain", *values, now=now, packed=records.plain_header(job)) != _ID_TAKEN


def _insert_item(client: Client, job: NewJob, now: Micros | None) -> bool:
    """Add an item of a batch by its own script.

    Return false, and add nothing, if the job is not an item, has options that a plain job lacks, is already due, or has an id
    that is taken.
    """
    if (group := records.plain_item_group(job)) is None:
        return False
    values = (records.compact_id(job.id), job.task, job.queue, job.run_at, job.delay, job.context, *astuple(group))
    return client.run("insert_item", *values, now=now, packed=records.plain_header(job)) != _ID_TAKEN


def _insert_many(client: Client, chunks: Iterable[Sequence[NewJob]], now: Micros | None) -> list[Inserted]:
    """Insert all chunks or none. Redis cannot roll back, so the ids of all chunks are checked before the first is sent."""
    from tempfile import SpooledTemporaryFile  # slow to import and rarely needed

    ids_by_chunk: list[list[str]] = []
    call_sizes: list[int] = []  # the bytes of each script call in the spool
    seen: dict[str, int] = {}  # the fingerprint of each job so far, by id
    link_count = 0
    with SpooledTemporaryFile(_SPOOL_BYTES) as spool:
        for chunk in chunks:
            if links := [link for job in chunk for link in job.after]:
                _check_parents(client, chunk, seen, now)
            check_repeats(chunk, seen)
            link_count += len(links)
            ids_by_chunk.append([job.id for job in chunk])
            headers, individual_jobs, plain_groups = records.encode_jobs(chunk)
            # An id that is already stored may be a harmless repeat of the same job, or a collision with another job. A dry run
            # raises for a collision.
            if _any_taken(client, ids_by_chunk[-1]):
                dry_run = True
                _check(client.run("insert", individual_jobs, plain_groups, dry_run, now=now, packed=headers))
            dry_run, parents_checked = False, True
            try:
                call = client.encode_call(
                    "insert", individual_jobs, plain_groups, dry_run, parents_checked, now=now, packed=headers
                )
                call_sizes.append(spool.write(call))
            except OSError as error:
                raise StoreError(
                    f"a large batch of jobs cannot be buffered in a temporary file ({error}), so nothing was enqueued: set "
                    "TMPDIR to a writable directory with free space, or enqueue smaller batches"
                ) from error

        def calls() -> Iterable[bytes]:
            spool.seek(0)
            return map(spool.read, call_sizes)

        replies = transaction(client, "insert", calls, extra_timeout=SECONDS_PER_JOB * (len(seen) + link_count))
    for reply in replies:  # another process may have taken an id since the check
        _check(reply, f"up to {MAX_PER_SCRIPT} jobs of this batch were not enqueued, and the others were")
    return [inserted for ids, reply in zip(ids_by_chunk, replies, strict=True) for inserted in _results(ids, reply)]


def _check_parents(client: Client, chunk: Sequence[NewJob], seen: Container[str], now: Micros | None) -> None:
    """Raise `JobNotFound` for a parent that is neither stored nor earlier in the insert. `seen` has the earlier chunks' ids."""
    earlier_in_chunk: set[str] = set()
    outside: dict[str, str] = {}  # the parents that must be stored already, each with one of its followers
    # A follower whose lasting key is held will not be added, and needs no parents. `key_for` is set for a lasting key.
    lasting_keys = [(job.task, job.key) for job in chunk if job.after and job.key is not None and job.key_for]
    held_keys = keys.held(client, lasting_keys, now) if lasting_keys else ()
    for job in chunk:
        is_duplicate = job.key_for and (job.task, job.key) in held_keys
        if not is_duplicate:
            for link in job.after:
                if link.parent not in earlier_in_chunk and link.parent not in seen:
                    outside[link.parent] = job.id
        earlier_in_chunk.add(job.id)
    prefix = client.key("job:")
    for batch in batched(outside):
        if client.send(b"EXISTS", *[prefix + records.compact_id(id).encode() for id in batch]) != len(batch):
            # Find out which parent is missing. If all of them have been stored in the meantime, the error names the first.
            parent = next((id for id in batch if not _any_taken(client, [id])), batch[0])
            raise unknown_parent(outside[parent], parent)


def _any_taken(client: Client, ids: Sequence[str]) -> bool:
    prefix = client.key("job:")
    return bool(client.send(b"EXISTS", *[prefix + records.compact_id(id).encode() for id in ids]))


def transaction(client: Client, name: str, calls: Callable[[], Iterable[bytes]], extra_timeout: float) -> list[bytes]:
    """Run these calls of the named script in one MULTI/EXEC transaction. `calls` is called again after a redirect."""

    def execute(connection: Connection) -> list[bytes]:
        connection.request(load_command(script(name)))
        connection.request(command(b"MULTI"))
        try:
            for call in calls():
                connection.request(call)
        except BaseException:
            connection.close()  # discards the queued commands
            raise
        found = connection.request(command(b"EXEC"), extra_timeout=extra_timeout)
        assert isinstance(found, list)
        for reply in found:
            if isinstance(reply, redis.ResponseError):
                raise reply
        return found

    return client.connections.call(execute)


def _check(reply: bytes, outcome: str = "nothing was enqueued") -> None:
    """Raise `IdCollision` if the insert script returned an id."""
    if isinstance(id := msgpack.decode(reply), str):
        raise IdCollision(records.canonical_id(id), outcome)


def _results(ids: Sequence[str], reply: bytes) -> list[Inserted]:
    _check(reply)
    results = [Inserted(id) for id in ids]
    for number, holder in records.key_holders(reply):
        results[number] = Inserted(holder, existed=True)
    return results
