"""SQLite: a request runs while `post` blocks, and every commit may end a wait."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Any

from rota import StoreUnavailable
from rota.model import ClaimRequest, Completion, FinishResult
from simulation.network import Link
from simulation.servers.base import Server, ServerLink


class SqliteChannel:
    """The store's own channel, with the link's delays and errors around each request."""

    def __init__(self, link: Link, real: Any) -> None:
        self._link = link
        self._real = real
        self._results: deque[FinishResult | StoreUnavailable] = deque()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def post(self, worker: str, completions: Sequence[Completion], ask: ClaimRequest | None = None, now: Any = None) -> None:
        try:
            result = self._link.round_trip("finish", lambda: self._link.run_request(self._real, worker, completions, ask, now))
        except StoreUnavailable as error:
            self._results.append(error)
        else:
            self._results.append(result)

    def answered(self) -> FinishResult | None:
        result = self._results.popleft() if self._results else None
        if isinstance(result, StoreUnavailable):
            raise result
        return result

    def wait(self, timeout: float, wakeup: Any, next_claim: ClaimRequest | None = None) -> bool:
        self._link.kernel.sleep(0)
        notified = self._real.wait(timeout, wakeup, next_claim)
        if notified and next_claim is not None:  # the claim has run
            args = (next_claim.worker, [], next_claim)
            self._results.append(self._link.observer(self._link, "finish", lambda *_: self._real.answered(), args))
        return notified


class SqliteLink(ServerLink):
    def open_channel(self) -> SqliteChannel:
        return SqliteChannel(self, self._call("open_channel", self._store.open_channel))


class SqliteServer(Server):
    link_type = SqliteLink
