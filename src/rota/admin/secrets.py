"""Redacts the errors and keys that the store lists without their jobs, by reading those jobs."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice

from rota._utils.clock import Micros
from rota._utils.ids import derived_id
from rota.admin.jobs import in_batches
from rota.model import Filter, JobRow, State
from rota.model.queries import MAX_ERROR_LENGTH
from rota.rules.logs import CUT
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED, Redactor

_PAGE, _MAX_PAGES = 100, 10
"""How a queue is read in search of a job with a fairness key."""
_MAX_SCANNED, _MAX_SAMPLED = 200, 10
"""How many jobs a sample examines, and how many it reads.

No store has an index by task, and after the first 200 jobs a scan of Redis may read a whole backlog's ids.
"""


def secrets_by_id(store: Store, redactor: Redactor, ids: Iterable[str]) -> Iterator[tuple[str, JobSecrets]]:
    """Yield the secrets of those of these jobs that are still stored."""
    for batch in in_batches(list(ids)):
        yield from ((job.id, JobSecrets(redactor, job, store)) for job in previews(store).get(batch))


def shown_errors(store: Store, redactor: Redactor, errors: Mapping[str, str]) -> dict[str, str]:
    """Redact the `error` of each `FailedJob`, by id. The secrets of a job that was just deleted are unknown."""
    shown = {id: error and str(REDACTED) for id, error in errors.items()}
    for id, secrets in secrets_by_id(store, redactor, (id for id, error in errors.items() if error)):
        mark = CUT if len(errors[id]) >= MAX_ERROR_LENGTH else ""  # it may end within a secret
        shown[id] = secrets.text(errors[id] + mark).removesuffix(mark)
    return shown


def shown_unique_key(store: Store, redactor: Redactor, task: str | None, key: str | None) -> str | None:
    """Redact a unique key by the newest job that has it, or else by `hides_unique_keys`."""
    if not key:
        return key
    if jobs := previews(store).find(Filter(task=task, key=key), 1):
        return JobSecrets(redactor, jobs[0], store).key(key)
    return REDACTED if hides_unique_keys(store, redactor, task) else redactor.unique_key(task, key)


def hides_unique_keys(store: Store, redactor: Redactor, task: str | None) -> bool:
    """Return whether the key of one of a task's recent jobs is secret. Its keys whose jobs are gone are then hidden too."""
    jobs = recent_jobs(store, task) if task and redactor.hides else []
    return any(JobSecrets(redactor, job, store).hides_key(job.given_key) for job in jobs)


def shown_fair_keys(
    store: Store, redactor: Redactor, queue: str, keys: Collection[str], tasks: Iterable[str]
) -> dict[str, str]:
    """Redact each fairness key by a recent due job that has it.

    The other keys are hidden if one of the queue's `tasks` declares a secret key, or one of its oldest due jobs has one.
    """
    store = previews(store)
    due = Filter((State.QUEUED, State.HELD), queue)
    shown: dict[str, str] = {}
    before = None
    for _ in range(_MAX_PAGES):
        jobs = store.find(due, _PAGE, before)
        for job in jobs:
            if job.fair is not None and job.fair in keys and job.fair not in shown:
                shown[job.fair] = JobSecrets(redactor, job, store).key(job.fair)
        if len(shown) == len(keys) or len(jobs) < _PAGE:
            break
        before = jobs[-1].id
    if len(shown) == len(keys):
        return shown
    oldest = _sample(store, store.scan_from(due, None, oldest_first=True))
    shown = {job.fair: JobSecrets(redactor, job, store).key(job.fair) for job in oldest if job.fair} | shown
    is_secret = any(map(redactor.hides_fair_keys, tasks)) or any(each is REDACTED for each in shown.values())
    return {key: shown.get(key, REDACTED if is_secret else key) for key in keys}


def recent_jobs(store: Store, task: str, at: Micros = 0) -> list[JobRow]:
    """Return previews of a few jobs of a task: those enqueued shortly before `at`, or else the newest. It may find none."""
    which = Filter(task=task)
    jobs = _sample(store, store.scan(which, derived_id(at, "", 0))) if at else []
    return jobs or _sample(store, store.scan(which))


def _sample(store: Store, scan: Iterator[tuple[str, bool]]) -> list[JobRow]:
    ids = list(islice((id for id, matches in islice(scan, _MAX_SCANNED) if matches), _MAX_SAMPLED))
    return previews(store).get(ids) if ids else []
