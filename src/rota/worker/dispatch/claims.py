"""The dispatcher's interface for claiming, and its form for workers that have no limits and take no turns."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from rota.model import ClaimRequest, FinishResult
from rota.stores.base import WorkerChannel
from rota.worker.dispatch.completer import Completer, EndedAttempt
from rota.worker.dispatch.fetcher import Fetcher, PendingRequest

Send = Callable[[WorkerChannel, str, list[EndedAttempt], ClaimRequest | None], None]
"""Posts a worker id's outcomes and a claim request on the channel."""


class Claims(Protocol):
    """A way to claim jobs. Used only by the dispatcher thread, which may switch to another way while requests are pending."""

    def exchange(self, channel: WorkerChannel, worker: str) -> None:
        """Send the buffered outcomes of this worker id, and claim if that is due."""

    def handle_reply(self, sent: PendingRequest, result: FinishResult) -> None:
        """Start the jobs that a request on the channel has claimed."""

    def request_on_notify(self) -> ClaimRequest | None:
        """Return the claim that the channel may send as soon as the store notifies this idle worker."""


class PlainClaims:
    """Claims in the same round trip that writes the outcomes."""

    def __init__(self, fetcher: Fetcher, completer: Completer, send: Send) -> None:
        self._fetcher = fetcher
        self._completer = completer
        self._send = send

    def exchange(self, channel: WorkerChannel, worker: str) -> None:
        outcomes = self._completer.buffered(worker)
        request = self._fetcher.claim_request(worker, finishing=bool(outcomes))
        if request is not None or outcomes:
            self._send(channel, worker, outcomes, request)

    def handle_reply(self, sent: PendingRequest, result: FinishResult) -> None:
        for rejected in self._fetcher.begin(result.claimed, sent.worker, {}):
            self._completer.add(rejected)

    def request_on_notify(self) -> ClaimRequest | None:
        return self._fetcher.request_on_notify()
