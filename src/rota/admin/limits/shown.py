"""Hides the keys of limits that are made from secrets, by reading a few jobs of each limit."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from rota.admin.secrets import recent_jobs, secrets_by_id
from rota.errors import ArgumentsError
from rota.model import LimitRow
from rota.rules.limits.status import LimitStatus
from rota.stores.base import Store
from rota.stores.previews import previews, whole_call
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.texts import has_url_secret
from rota.tasks.redaction.values import REDACTED, Redactor

_MAX_READ = 10
"""The most partitions of one limit of which a job is read."""

_Partition = LimitStatus | LimitRow


def shown_limits(
    store: Store, registry: LimitRegistry | None, redactor: Redactor, partitions: Sequence[LimitStatus]
) -> list[LimitStatus]:
    """Return the partitions, in order, with the placeholder for each key that `hidden_keys` hides."""
    by_limit = defaultdict(list)
    for each in partitions:
        by_limit[each.name].append(each)
    hidden = {name: hidden_keys(store, registry, redactor, name, own) for name, own in by_limit.items()}
    return [replace(each, key=REDACTED) if each.key in hidden[each.name] else each for each in partitions]


def hidden_keys(
    store: Store, registry: LimitRegistry | None, redactor: Redactor, limit: str, partitions: Sequence[_Partition]
) -> set[str]:
    """Return the keys to hide among those of these partitions of one limit.

    All are hidden if the limit's declaration shows a secret. Otherwise a job with the key decides. A key for which no job was
    read is hidden if another key of the limit is secret, because one function makes them all.
    """
    keyed = [each for each in partitions if each.key]
    keys = {each.key for each in keyed}
    if not keys or not redactor.hides:
        return set()
    if redactor.hides_keys(limit):
        return keys
    store = previews(store)
    is_secret = _by_own_jobs(store, redactor, limit, keyed)
    if unread := [each for each in keyed if each.key not in is_secret]:
        is_secret = _by_recent_jobs(store, registry, redactor, limit, unread) | is_secret
    has_secret_key = any(is_secret.values())
    return {key for key in keys if is_secret.get(key, has_secret_key) or has_url_secret(redactor, key)}


def _by_own_jobs(store: Store, redactor: Redactor, limit: str, partitions: Sequence[_Partition]) -> dict[str, bool]:
    """Return whether a key is secret, for the first partitions that have a held or a running job."""
    keys: dict[str, str] = {}  # by job id
    for each in [each for each in partitions if each.held or each.running][:_MAX_READ]:
        find = store.held_jobs if each.held else store.permit_holders
        keys |= dict.fromkeys(find(limit, each.key, 1), each.key)
    return {keys[id]: secrets.hides_key(keys[id]) for id, secrets in secrets_by_id(store, redactor, keys)}


def _by_recent_jobs(
    store: Store, registry: LimitRegistry | None, redactor: Redactor, limit: str, partitions: Sequence[_Partition]
) -> dict[str, bool]:
    """Return whether a key is secret, for the keys of the limit's recent jobs. A rate's partition outlasts its jobs."""
    declaring = [] if registry is None else registry.tasks_of(limit)
    named = limit.partition(" of ")[2].partition(" by ")[0]  # by default, a limit's name has that of its task
    last_start = max(each.started_at or 0 for each in partitions)
    jobs = [job for task in declaring or filter(None, [named]) for job in recent_jobs(store, task, last_start)]
    secrets = [JobSecrets(redactor, job, store) for job in jobs]
    if not any(each.found for each in secrets):
        return {}
    if registry is None or not declaring:  # a job's key is unknown, so look for its secrets in the listed keys
        return {each.key: True for each in partitions[:_MAX_READ] if any(job.hides_key(each.key) for job in secrets)}
    is_secret: dict[str, bool] = {}
    for job, own in zip(jobs, secrets, strict=True):
        whole = whole_call(store, job)
        with suppress(ArgumentsError):  # a job without a valid key is in no partition
            for each in registry.partitions(job.task, whole.args, whole.context):
                if each.limit == limit:
                    is_secret[each.key] = is_secret.get(each.key) or own.hides_key(each.key)
    return is_secret
