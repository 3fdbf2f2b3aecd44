"""Redacts the errors and keys that the store lists without their jobs, by reading those jobs."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from rota.admin.jobs import in_batches
from rota.model import Filter, State
from rota.model.queries import MAX_ERROR_LENGTH
from rota.rules.logs import CUT
from rota.stores.base import Store
from rota.stores.previews import previews
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED, Redactor

_PAGE, _MAX_PAGES = 100, 10
"""How a queue is read in search of a job with a fairness key."""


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
    """Redact a unique key by the newest job that has it, or else by the declaration of its task."""
    jobs = previews(store).find(Filter(task=task, key=key), 1) if key else []
    return JobSecrets(redactor, jobs[0], store).key(key) if jobs else redactor.unique_key(task, key)


def shown_fair_keys(
    store: Store, redactor: Redactor, queue: str, keys: Collection[str], tasks: Iterable[str]
) -> dict[str, str]:
    """Redact each fairness key by a recent due job that has it, or else by the declarations of the queue's `tasks`."""
    shown: dict[str, str] = {}
    before = None
    for _ in range(_MAX_PAGES):
        jobs = previews(store).find(Filter((State.QUEUED, State.HELD), queue), _PAGE, before)
        for job in jobs:
            if job.fair is not None and job.fair in keys and job.fair not in shown:
                shown[job.fair] = JobSecrets(redactor, job, store).key(job.fair)
        if len(shown) == len(keys) or len(jobs) < _PAGE:
            break
        before = jobs[-1].id
    is_secret = any(map(redactor.hides_fair_keys, tasks))
    return {key: REDACTED if is_secret else key for key in keys} | shown
