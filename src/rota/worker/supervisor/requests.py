"""Lets a supervised worker obey a request that was made while its predecessor was dead or it was starting."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rota.rules.queues.pauses import EVERY
from rota.stores.base import Store
from rota.stores.shared.supervisor_requests import last_request
from rota.worker.supervisor.pipe import SupervisorPipe


class MissedRequests:
    """Compares the stored requests with the last one that the worker's slot has seen. The methods raise `StoreUnavailable`."""

    _store: Store

    def __init__(self, pipe: SupervisorPipe, obey: Callable[[str], None]) -> None:
        self._pipe = pipe
        self._obey = obey
        self._names = {EVERY, *filter(None, [pipe.supervisor, pipe.name])}

    @contextmanager
    def joining(self, store: Store) -> Iterator[None]:
        """Surround the worker's registration. Requests from before the supervisor's first worker are not meant for it."""
        self._store = store
        if self._pipe.seen is None:
            self._mark_seen()
        yield
        if (last := last_request(store, self._names)) is not None and last.at > (self._pipe.seen or 0):
            self._obey(last.request)

    def requested(self, request: str) -> None:
        """Tell the supervisor of a request, so that an earlier one cannot undo it for the next worker."""
        self._pipe.requested(request)
        self._mark_seen()

    def _mark_seen(self) -> None:
        self._pipe.note_seen(0 if (last := last_request(self._store, self._names)) is None else last.at)
