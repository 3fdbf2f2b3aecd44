"""Revoked ids and stamps. They are kept in the store, where a worker looks for them before it starts a task."""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from datetime import datetime
from functools import cache

import msgspec

from rota.admin.celery_jobs import REVOCATION_COVERS, covers, keys_for
from rota.celery.message import Message
from rota.celery.values import values_at

_KEPT = 366 * 86400.0
"""Seconds for which a revocation is kept for the jobs that were waiting."""
_IN_USE = "revocations"
"""The key that exists while any revocation does."""
_RECENT = "recently-revoked"
"""The key with the number of the latest call of `revoke`. With a call's number, it has that call's ids."""
_PAGE = 500
_TRUSTED_FOR = 0.05
"""Seconds for which a process trusts that there is no revocation at all, which spares most tasks a round trip."""


def keys_of(message: Message) -> list[str]:
    return keys_for(message.id, message.headers.get("stamps") or {})


class Revocations:
    def __init__(self, url: str) -> None:
        self._url = url
        self._none_until = -math.inf

    def add(self, keys: Sequence[str]) -> None:
        """Store revocations. Every check that begins after this returns sees them."""
        values = values_at(self._url)
        [since] = values.get([_IN_USE])
        values.set(_IN_USE, since or str(time.time()).encode(), _KEPT)
        for key in keys:
            values.set(key, str(time.time()).encode(), _KEPT)
        if since is None or time.time() < float(since) + 1:
            time.sleep(_TRUSTED_FOR)

    def add_recent(self, ids: Sequence[str]) -> None:
        values = values_at(self._url)
        number = values.increment(f"{_RECENT}:count")
        values.set(f"{_RECENT}:{number}", msgspec.json.encode(ids), REVOCATION_COVERS)
        values.set(_RECENT, b"%d" % number, REVOCATION_COVERS)  # a count cannot be read without changing it

    def recent(self) -> list[str]:
        """Return the ids that were revoked in the last three hours."""
        values = values_at(self._url)
        ids = set[str]()
        newest = int(values.get([_RECENT])[0] or 0) + _PAGE // 2  # a slower sender may have stored its number last
        for last in range(newest, 0, -_PAGE):
            calls = values.get([f"{_RECENT}:{number}" for number in range(last, max(0, last - _PAGE), -1)])
            if not any(calls):
                break
            ids.update(id for call in calls if call for id in msgspec.json.decode(call))
        return sorted(ids)

    def may_exist(self) -> bool:
        """Return false while it is known that no task at all is revoked. It spares the reading of a message."""
        return time.monotonic() >= self._none_until

    def cover(self, message: Message, enqueued_at: datetime) -> bool:
        """Return whether the task is revoked."""
        if (now := time.monotonic()) < self._none_until:
            return False
        in_use, *found = values_at(self._url).get([_IN_USE, *keys_of(message)])
        if in_use is None:
            self._none_until = now + _TRUSTED_FOR
        return any(covers(each, enqueued_at.timestamp()) for each in found)


@cache
def revocations_at(url: str) -> Revocations:
    return Revocations(url)
