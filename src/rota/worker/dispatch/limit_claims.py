"""Claiming for apps that declare rate limits or concurrency limits."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from rota.model import Claimed, ClaimRequest, Permits
from rota.stores.base import Store, WorkerChannel
from rota.tasks.app_protocol import App
from rota.tasks.limits import LimitRegistry
from rota.worker.dispatch.completer import EndedAttempt
from rota.worker.dispatch.fetcher import Fetcher
from rota.worker.dispatch.poller import Poller
from rota.worker.slots import Slots


class LimitClaims:
    """Orders completions and claims so that a claim can use the permits that finished jobs return.

    Used only by the dispatcher thread, which provides three operations. `send` posts outcomes and a claim request on the
    channel. `write` stores outcomes synchronously and returns whether they freed a permit. `begin` starts admitted jobs.
    """

    def __init__(
        self,
        app: App,
        store: Store,
        slots: Slots,
        fetcher: Fetcher,
        poller: Poller,
        *,
        send: Callable[[WorkerChannel, str, list[EndedAttempt], ClaimRequest | None], None],
        write: Callable[[str, list[EndedAttempt]], bool],
        begin: Callable[[list[Claimed], str, Mapping[str, Permits]], None],
    ) -> None:
        self._app = app
        self._store = store
        self._slots = slots
        self._fetcher = fetcher
        self._poller = poller
        self._send = send
        self._write = write
        self._begin = begin

    def exchange(self, channel: WorkerChannel, worker: str, outcomes: list[EndedAttempt], limits: LimitRegistry) -> None:
        """Write outcomes, which frees their permits, and then claim."""
        finishing = bool(outcomes)
        fetcher = self._fetcher
        if outcomes:
            if fetcher.limit_prefetch.may_prefetch(limits):
                self._send(channel, worker, outcomes, None)
            elif self._write(worker, outcomes):
                self._poller.should_claim = True
        if (request := fetcher.claim_request(worker, finishing)) is None:
            return
        request = fetcher.limit_prefetch.restrict(request, limits)
        admission = self._store.admit(request, limits, self._app.now())
        self._begin(admission.claimed, worker, admission.places)
        fetcher.limit_prefetch.observe_admission(admission, self._slots.load + fetcher.unrecorded())
        self._poller.after_admission(request, admission)
