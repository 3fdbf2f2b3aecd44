"""Reads the results of the jobs that a running job waited for (its parents), and puts them into its arguments."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice

from rota._utils.clock import SECOND
from rota.codec.pending import fill_payload, slots_of
from rota.errors import StoreUnavailable
from rota.model import AFTER, Claimed, Link
from rota.model.control import Abandon, Suspend
from rota.stores.base import WorkflowStore
from rota.tasks.enqueuer import Enqueuer

_PAGE = 500


def each_link(store: WorkflowStore, job: str, name: str, page_size: int = _PAGE) -> Iterator[Link]:
    """Yield a job's links of this name to its parents, in order, reading them in pages."""
    last = 0
    while True:
        page = store.links(job, page_size, name, (name, last))
        yield from page
        if len(page) < page_size:
            return
        last = page[-1].n


@contextmanager
def suspended_if_unavailable() -> Iterator[None]:
    """Run the job again shortly if the store is unavailable, so that an outage does not use up its attempts."""
    try:
        yield
    except StoreUnavailable as error:
        raise Suspend(SECOND, f"the store is unavailable: {error}") from error


def filled_arguments(client: Enqueuer, job: Claimed) -> str:
    """Return the job's payload with its parents' results. Raises `Abandon` if one is missing or they are too large."""
    if not (slots := slots_of(job.args)):
        return job.args
    needed = sum(slot.count or 1 for slot in slots)
    results: dict[int, str] = {}
    size = len(job.args.encode())
    with suspended_if_unavailable():
        for link in islice(each_link(client.workflow_store(), job.id, AFTER, min(needed, _PAGE)), needed):
            if link.result is None:
                why = link.reason or "it could not be stored, or its task may lack keep_result=True"
                raise Abandon(
                    f"{job.task} needs the output of job {link.parent}, which left no result: {why}; fix that, and retry that "
                    "job and then this one"
                )
            results[link.n] = link.result
            size += len(link.result.encode()) + 1
            if size > client.max_payload:
                raise Abandon(
                    f"the outputs that {job.task} receives exceed max_payload ({client.max_payload:,} bytes): raise it, or "
                    "wait with using(after=…) and read the results one by one from current_job().after()"
                )
    if len(results) < needed:
        raise Abandon(f"{job.task} needs the outputs of {needed:,} jobs, but is linked to {len(results):,}: enqueue it again")
    return fill_payload(job.args, results)
