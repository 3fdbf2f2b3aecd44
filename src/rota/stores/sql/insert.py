"""Inserts jobs, and resolves conflicts on their ids and unique keys.

A function that returns `Queries` is a generator: it yields each query and receives the query's rows. The same code can
therefore run on the store's connection and on the caller's. The parameter `lock` is true in the caller's transaction.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain, groupby

from rota._utils.clock import Micros
from rota.errors import NotSupported
from rota.model import Inserted, NewJob
from rota.stores.base.dialect import Queries, QueryCall
from rota.stores.shared.chunks import MAX_CHARACTERS, MAX_JOBS, chunked, has_options, is_linked
from rota.stores.shared.collisions import IdCollision, check_repeats, identity
from rota.stores.sql import rows
from rota.stores.sql.batches.items import insert_item_call
from rota.stores.sql.database import RunQuery, run_queries
from rota.stores.sql.dependencies.links import Linker
from rota.stores.sql.keys import lasting
from rota.stores.sql.keys.debounce import follow_predecessor_queries, replace_queries
from rota.stores.sql.keys.locks import wait_for_lock


def insert_one_call(job: NewJob, now: Micros | None, *, callers: bool) -> QueryCall | None:
    """Return the one query that inserts a plain job or a batch's item, or `None` if the job's options need more queries.

    The query returns a row if the job was added. `callers` is true in the caller's transaction.
    """
    if not has_options(job):
        return "insert_one", rows.job_params(job, now)
    return insert_item_call(job, now, callers=callers)


def fits_one_statement(jobs: Sequence[NewJob], max_jobs: int = MAX_JOBS) -> bool:
    """Return whether one statement can insert these jobs with no lookup.

    That requires between one and `max_jobs` jobs, none with a key or options, whose arguments fit in `MAX_CHARACTERS`.
    """
    sizes = [len(job.args) for job in jobs[:max_jobs] if job.key is None and not has_options(job)]
    # `sizes` is shorter than `jobs` if there are too many jobs, or if one of them has a key or options.
    return 0 < len(sizes) == len(jobs) and sum(sizes) <= MAX_CHARACTERS


def all_inserted(jobs: Iterable[NewJob]) -> list[Inserted]:
    """Return the results for jobs that were all inserted."""
    return [Inserted(job.id) for job in jobs]


def add(run: RunQuery, jobs: Sequence[NewJob], now: Micros | None) -> list[Inserted]:
    """Insert jobs and their links. Jobs without options take one statement, plus a lookup if an id or a key is taken."""
    if not any(map(has_options, jobs)):
        return run_queries(run, add_queries(jobs, now))
    linker = Linker(now)
    return linker.link(run, add_detached(run, list(linker.detach(jobs)), now))


def add_requests(run: RunQuery, jobs: Sequence[NewJob], now: Micros | None) -> list[Inserted]:
    """Insert jobs, some of which belong to requests with an idempotency key.

    The keys of all requests are reserved first, before the jobs are split into chunks.
    """

    def add_all(free: Sequence[NewJob]) -> list[Inserted]:
        linker = Linker(now)
        ordered = sorted(linker.detach(free), key=key_order)
        results = [each for chunk in chunked(ordered) for each in add_detached(run, chunk, now)]
        return linker.link(run, restore_order(free, ordered, results))

    return lasting.add_requests(run, jobs, now, add_all)


def add_detached(run: RunQuery, jobs: Sequence[NewJob], now: Micros | None) -> list[Inserted]:
    """Like `add`, for jobs whose links the calling function has already taken off with its own `Linker`."""
    return run_queries(run, _add_with_options(jobs, now, lock=False))


def resolve_skipped(run: RunQuery, jobs: Sequence[NewJob], now: Micros | None) -> list[Inserted]:
    """Return the results for jobs that an insert skipped; see `resolve_skipped_queries`."""
    return run_queries(run, resolve_skipped_queries(jobs, now))


def insert_queries(jobs: Iterable[NewJob], now: Micros | None) -> Queries[list[Inserted]]:
    """Insert all jobs or none inside the caller's transaction, which may commit even if this raises.

    A new job with `key_waiting` may find a waiting job that already has its key. That waiting job cannot be claimed until the
    caller's transaction ends, so it sees the transaction's changes when it runs.
    """
    chunks = chunked(jobs)
    first = next(chunks, [])
    second = next(chunks, None)
    if any(job.request for job in first):
        raise NotSupported("a request with an Idempotency-Key cannot join your transaction: serve the API outside of it")
    # A job that one query can insert is all or nothing by itself.
    is_one_job = second is None and len(first) == 1
    call = insert_one_call(first[0], now, callers=True) if is_one_job else None
    if call:
        added = yield call
        if added:
            return all_inserted(first)
        return (yield from resolve_skipped_queries(first, now, lock=True))
    linker = Linker(now)
    # One chunk without links is also all or nothing by itself.
    if second is None and not any(map(is_linked, first)):
        inserted = yield from _insert_chunk_queries(list(linker.detach(first)), now)
        yield from linker.queries(inserted, callers=True)
        return inserted
    # Anything else needs a savepoint. `mark` sets it, `back_to_mark` rolls back to it, and `unmark` releases it.
    yield "mark", {}
    try:
        results: list[Inserted] = []
        for chunk in chain([first, second or []], chunks):
            results += yield from _insert_chunk_queries(list(linker.detach(chunk)), now)
        yield from linker.queries(results, callers=True)
    except Exception:
        yield "back_to_mark", {}
        raise
    yield "unmark", {}
    return results


def _insert_chunk_queries(jobs: Sequence[NewJob], now: Micros | None) -> Queries[list[Inserted]]:
    """Insert one chunk in the caller's transaction, and return the results in the order of `jobs`."""
    if len(jobs) == 1 and not has_options(jobs[0]):
        added = yield "insert_one", rows.job_params(jobs[0], now)
        if added:
            return [Inserted(jobs[0].id)]
        return (yield from resolve_skipped_queries(jobs, now, lock=True))
    if not jobs:
        return []
    ordered = sorted(jobs, key=key_order)
    results = yield from _add_with_options(ordered, now, lock=True)
    return restore_order(jobs, ordered, results)


def _add_with_options(jobs: Sequence[NewJob], now: Micros | None, *, lock: bool) -> Queries[list[Inserted]]:
    """Insert jobs that may have lasting keys (`key_for`) or be debounced."""
    if not any(map(has_options, jobs)):
        return (yield from add_queries(jobs, now, lock=lock))
    if any(job.key_for is not None for job in jobs):
        return (yield from lasting.add_queries(jobs, now, lambda free: _add_in_groups(free, now, lock)))
    return (yield from _add_in_groups(jobs, now, lock))


def _add_in_groups(jobs: Sequence[NewJob], now: Micros | None, lock: bool) -> Queries[list[Inserted]]:
    """Insert consecutive ordinary jobs in one statement, and merge consecutive debounced calls with the same key."""
    results: list[Inserted] = []
    for debounce_key, group in groupby(jobs, _debounce_key):
        first, *rest = group
        if debounce_key is None:
            results += yield from add_queries([first, *rest], now, lock=lock)
            continue
        results.append((yield from _debounce(first, calls=1, now=now, lock=lock)))
        # Each call overwrites the one before it, so only the last of the remaining calls needs to be written.
        if rest:
            last = yield from _debounce(rest[-1], calls=len(rest), now=now, lock=lock)
            results += [Inserted(last.id, existed=True)] * len(rest)
    return results


def _debounce_key(job: NewJob) -> tuple[str, str | None] | None:
    return (job.task, job.key) if job.replace else None


def _debounce(job: NewJob, calls: int, now: Micros | None, lock: bool) -> Queries[Inserted]:
    """Overwrite the waiting job that has this job's key, or else insert the job.

    `job` is the last of `calls` consecutive calls with that key.
    """
    while True:
        holder = yield from replace_queries(job, calls, now, callers=lock)
        if holder is not None:
            return Inserted(holder, existed=True)
        [inserted] = yield from add_queries([job], now)
        # If the job existed, a concurrent call took the key first. The next pass of the loop overwrites that call's job.
        if not inserted.existed:
            yield from follow_predecessor_queries(job, now, callers=lock)
            return inserted


def add_queries(jobs: Sequence[NewJob], now: Micros | None, *, lock: bool = False) -> Queries[list[Inserted]]:
    """Insert jobs in one statement, and look up the jobs that the statement skipped.

    The calling function deals with links, lasting keys and debouncing. `lock` is as in `resolve_skipped_queries`.
    """
    [[added, added_ids, *_]] = yield rows.insert_call(jobs, now)
    if added == len(jobs):
        return all_inserted(jobs)
    try:
        return (yield from resolve_skipped_queries(jobs, now, lock=lock))
    except IdCollision:
        # The caller's transaction may still commit. So delete the jobs that were added, to make the insert all or nothing. A
        # savepoint would cost every insert of several jobs two more round trips.
        if added:
            yield "undo_insert", {"many": added, "jobs": added_ids}
        raise


def resolve_skipped_queries(jobs: Sequence[NewJob], now: Micros | None, *, lock: bool = False) -> Queries[list[Inserted]]:
    """Return the result for each job, after an insert has skipped some of the jobs because their id or their key was taken.

    Raises `IdCollision` if an id belongs to a different job. If the conflicting job is gone by now, the skipped job is
    inserted after all.

    If `lock` is true and a skipped job has `key_waiting`, the existing job with that key is locked, so no worker can claim it.
    """
    check_repeats(jobs, {})
    stored = yield "compare", {"jobs": rows.as_json([(job.id, *identity(job)) for job in jobs])}
    results: dict[str, Inserted] = {}
    for id, same in stored:
        if not same:
            raise IdCollision(id)
        results[id] = Inserted(id)  # this insert, or an earlier try of it, has stored the job
    missing = []
    for job in jobs:
        if job.id in results:
            continue
        holders = []
        key = {"task": job.task, "key": job.key}
        if job.key is not None and lock and job.key_waiting:
            holders = (yield "try_lock_holder", key) or (yield from wait_for_lock("lock_holder", key))
        elif job.key is not None:
            holders = yield "holder", key
        if holders:
            results[job.id] = Inserted(holders[0][0], existed=True)
        else:
            missing.append(job)
    if missing:
        inserted = yield from add_queries(missing, now, lock=lock)
        results.update(zip((job.id for job in missing), inserted, strict=True))
    return [results[job.id] for job in jobs]


def key_order(job: NewJob) -> tuple[str, str]:
    """The sort key for the jobs of an insert. Taking unique keys in one order keeps concurrent inserts from deadlocking."""
    return job.key or "", job.task


def restore_order(jobs: Sequence[NewJob], ordered: Sequence[NewJob], results: Sequence[Inserted]) -> list[Inserted]:
    """Rearrange `results`, which are in the order of `ordered`, into the order of `jobs`."""
    found = dict(zip((job.id for job in ordered), results, strict=True))
    return [found[job.id] for job in jobs]
