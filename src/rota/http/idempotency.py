"""Makes a request with an `Idempotency-Key` enqueue its jobs once, however often and wherever it is repeated.

The store writes the request's key with its jobs, and adds none if it has the key. A lookup before that spares a repeat the
validation and the hooks, whose results may have changed since. A custom store without lasting keys uses `earlier_requests`.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from hashlib import sha256
from typing import NamedTuple

import msgspec
from msgspec import Raw
from msgspec.structs import replace

from rota.app import Rota
from rota.http import earlier_requests
from rota.http.problems import HttpError
from rota.model import FINAL, NewJob
from rota.model.lasting_keys import NO_TASK, LastingKey, RequestCall
from rota.stores.fallback import extended, implements

HEADER = "Idempotency-Key"
MAX_LENGTH = 255
_decode_exactly = json.JSONDecoder(parse_float=Raw, parse_int=Raw).decode


class Known(NamedTuple):
    """What the store has of some requests."""

    requests: dict[str, LastingKey]
    job_keys: set[str]
    """Those of their `earlier_names` that a job has."""


class IdempotentRequest:
    """A request for `count` jobs of a task. `body` must be valid JSON."""

    def __init__(self, app: Rota, user: str, task: str, header: str, body: bytes, count: int) -> None:
        if not 0 < len(header) <= MAX_LENGTH:
            raise _refusal(f"{HEADER} must have 1 to {MAX_LENGTH} characters")
        if app.eager:
            raise _refusal(f"this app is eager and stores nothing, so it cannot recognize a repeat: omit {HEADER}")
        self._app, self._task = app, task
        self.is_atomic = implements(app.store, "used_keys")
        """Whether the store writes the key with the jobs. Otherwise they need `confirm` after their insert."""
        if not self.is_atomic and not app._settings.kept.issuperset(FINAL):
            raise _refusal(f"this app does not keep all finished jobs, so it cannot recognize a repeat: omit {HEADER}")
        scope = _digest(json.dumps([user, header]).encode())
        self.key = _digest(f"{scope}{task}".encode())
        self.earlier_names = [(task, earlier_requests.job_key(scope, position)) for position in range(count)]
        """The unique keys that its jobs have if Rota 0.2 handled it, or if the store lacks lasting keys."""
        # The header is a salt: without it, a reader of the store could test guesses of the secret arguments.
        self._digest = _digest(msgspec.json.encode([header, _decode_exactly(body.decode())], order="sorted"))

    def earlier_jobs(self, known: Known) -> list[str] | None:
        """Return the ids that the first request with this key got, if there was one. Refuses another body."""
        if (found := known.requests.get(self.key)) is not None:
            if found.digest != self._digest:
                raise _other_body()
            return list(found.jobs)
        if self.is_atomic and known.job_keys.isdisjoint(key for _, key in self.earlier_names):
            return None
        return self.confirm(()) or None

    def confirm(self, own: Collection[str]) -> list[str]:
        """Return the ids of the first jobs with the `earlier_names`, and let them run. This request has inserted `own`."""
        keys = [key for _, key in self.earlier_names]
        ids = earlier_requests.complete(self._app, self._task, keys, self._digest, own)
        if ids is None:
            raise _other_body()
        if (ids or own) and len(ids) < len(keys):
            raise HttpError(409, f"this {HEADER} was used, but some of its jobs are no longer kept: nothing was enqueued")
        return ids

    def marked(self, jobs: list[NewJob]) -> list[NewJob]:
        """Return the jobs as the calls of this request."""
        if not self.is_atomic:
            return [self._pending(job, key) for job, (_, key) in zip(jobs, self.earlier_names, strict=True)]
        return [replace(job, request=RequestCall(self.key, self._digest, jobs[0].id, at)) for at, job in enumerate(jobs)]

    def _pending(self, job: NewJob, key: str) -> NewJob:
        if job.key is not None or job.key_waiting:
            raise _refusal(f"{HEADER} becomes the job's unique key: omit it, or the options key, key_until and replace")
        if job.after or job.sequence is not None:
            raise _refusal(f"a job with an {HEADER} cannot wait for other jobs: omit it, or the options after and sequence")
        return earlier_requests.pending(self._app, job, key, self._digest)


def look_up(app: Rota, requests: Sequence[IdempotentRequest]) -> Known:
    """Read what the store has of these requests, in two round trips."""
    if not any(each.is_atomic for each in requests):
        return Known({}, set())
    store = extended(app.store)
    stored = {found.key: found for found in store.find_keys([(NO_TASK, each.key) for each in requests])}
    names = [name for each in requests if each.key not in stored for name in each.earlier_names]
    return Known(stored, set(store.used_keys(names) if names else ()))


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()[:32]


def _other_body() -> HttpError:
    return _refusal(f"this {HEADER} was used with another body: send that body, or use a new key")


def _refusal(detail: str) -> HttpError:
    return HttpError(422, detail, parameter=HEADER)
