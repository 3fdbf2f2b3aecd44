"""Postgres: only a wait reads the socket, and a job wakes one idle worker. The rules are those of `wakeups.sql`."""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from functools import partial
from itertools import count
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest.mock import patch

from rota import State
from rota._utils.clock import machine_now
from rota.model import ClaimRequest, Completion, FinishResult, JobRow, Promoted, WorkerRow
from rota.stores.postgres import channel
from rota.stores.postgres.pipeline import STANDBY_SUFFIX
from simulation.network import Connection
from simulation.servers.base import NotifyingServer, ServerLink

_SHARED = "rota"
"""The notification channel of all workers."""
_FEW = 3
"""The number of timekeepers, and of workers on standby."""


class Notification(NamedTuple):
    channel: str


class Pipeline:
    """The part of `rota.stores.postgres.pipeline.Pipeline` that the channel uses. A transaction is a list of one function."""

    def __init__(self, link: PostgresLink) -> None:
        self.connection = Connection(link)
        self.socket = self.connection.socket
        self.pooled = link.ahead == 1
        self.listens_to: set[str] = set()
        self.notified = self.other_notified = False
        self._kernel = link.kernel
        self._expected = 0
        self._replies: deque[Any] = deque()

    @property
    def idle(self) -> bool:
        return not self._expected

    @property
    def quiet(self) -> bool:
        return not self.socket.readable

    def send(self, _queries: object, calls: Sequence[Callable[[], object]], _durable: bool) -> None:
        self.send_encoded(calls)

    def send_encoded(self, calls: Sequence[Callable[[], object]], name: str = "finish") -> None:
        [request] = calls
        self._expected += 1
        self.connection.send(request, name)

    def poll(self) -> Any:
        self._kernel.sleep(0)
        if not self._replies:
            return None
        self._expected -= 1
        return self._replies.popleft()

    def read(self, readable: bool = True) -> None:
        while readable:
            match self.connection.read():
                case Notification(name) if name.endswith(STANDBY_SUFFIX):
                    self.other_notified = True
                case Notification():
                    self.notified = True
                case reply:
                    self._replies.append(reply)
            readable = bool(self.socket.unread)

    def listen(self, command: str, channels: Sequence[str]) -> None:
        change = self.listens_to.update if command == "listen" else self.listens_to.difference_update
        self.send_encoded([lambda: change(channels) or []], command)
        while self.poll() is None:
            self.read()

    def check_deadline(self) -> float:
        return math.inf

    keep_alive = check_deadline

    def close(self) -> None:
        self.connection.close()


class Listener(channel.PostgresChannel):
    def _run(self, command: str, *channels: str) -> None:
        self._pipeline.listen(command, channels)

    def _receives_notifications(self, channel: str, notify: Callable[[str], object]) -> bool:
        return True


class PostgresChannel:
    """Takes the place of `SqlChannel` over the store's own connection, so that the link can observe each request."""

    hands_over = claims_plain = True

    def __init__(self, link: PostgresLink, real: Any, pipeline: Pipeline) -> None:
        self._request = partial(partial, link.run_request, real)
        pool = SimpleNamespace(connect=lambda **_: pipeline, errors=nullcontext(), pooler=False, pooler_detected=False)
        ranges = SimpleNamespace(update_for=lambda calls: None, adapt=lambda calls: calls)
        notify = (lambda _channel: None) if link.has_listen_url else None
        self._listener = Listener(pool, SimpleNamespace(channel=_SHARED), link.wake_channel, ranges, notify=notify)
        self.ahead, self.wakes_one = self._listener.ahead, self._listener.wakes_one
        self.answered: Callable[[], FinishResult | None] = self._listener.poll
        self.close = self._listener.close

    def post(self, worker: str, completions: Sequence[Completion], ask: ClaimRequest | None = None, now: Any = None) -> None:
        self._listener.send([self._request(worker, completions, ask, now)], durable=True)

    def wait(self, timeout: float, wakeup: Any, next_claim: ClaimRequest | None = None) -> bool:
        on_notify = [] if next_claim is None else [self._request(next_claim.worker, [], next_claim)]
        return self._listener.wait(timeout, wakeup, on_notify)


class PostgresLink(ServerLink):
    """A link whose `ahead` is 1 goes through a pooler."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.capabilities = self._store.capabilities | {"selective_wakeups"}
        self.wake_channel = f"{_SHARED}_{next(self.server.numbers)}"
        self.has_listen_url = True
        """Whether notifications pass its pooler, which is then in session mode."""

    @property
    def is_addressable(self) -> bool:
        return self.ahead > 1 or self.has_listen_url

    def open_channel(self) -> PostgresChannel:
        real = self._call("open_channel", self._store.open_channel)
        self.server.pipelines.append(pipeline := Pipeline(self))
        return PostgresChannel(self, real, pipeline)

    def set_idle(self, worker: str, asleep: bool) -> None:
        self._call("set_idle", partial(self.server.set_idle, self), worker, asleep)

    def set_idle_until_needed(self, worker: str, poll: int) -> None:
        self.set_idle(worker, True)

    def promote(self, limit: int, now: int | None = None) -> Promoted:
        return self._call("promote", partial(self.server.promote, self), limit, now)

    def promote_for_others(self, limit: int, now: int | None = None) -> Promoted:
        return self._call("promote", partial(self.server.promote, None), limit, now)

    def open_transactions(self) -> frozenset[int]:
        return self._call("open_transactions", frozenset)


class PostgresServer(NotifyingServer):
    link_type = PostgresLink

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.numbers = count()
        self.pipelines: list[Pipeline] = []
        self._claimant: PostgresLink | None = None

    @contextmanager
    def installed(self) -> Iterator[None]:
        with super().installed(), patch.object(channel, "encode_calls", lambda _queries, calls, durable: calls):
            yield

    def set_idle(self, link: Any, worker: str, asleep: bool) -> None:
        """A worker that becomes busy passes its wake-up on."""
        super().set_idle(link, worker, asleep)
        if not asleep and self.idle:
            rows = [row for row in self.store.workers() if row.id == worker]
            self._wake(Counter(queue for queue in self.store.queues() for row in rows if _serves(row, queue)))

    def promote(self, claimant: PostgresLink | None, limit: int, now: int | None) -> Promoted:
        """Wake one worker fewer if the `claimant` is idle, since that claims next."""
        self.publish()
        promoted = self.store.promote(limit, now)
        self._claimant = claimant
        self.publish()
        self._claimant = None
        return promoted

    def wake_all(self) -> None:
        if self.idle_workers():
            self._notify(_SHARED)

    def wake_for(self, jobs: list[JobRow]) -> None:
        due = Counter(job.queue for job in jobs if job.state is State.QUEUED)
        self._wake(due, has_timer=any(job.state is State.SCHEDULED for job in jobs))

    def _wake(self, due: Counter[str], has_timer: bool = False) -> None:
        """Wake a worker for each due job, by queue."""
        leased = [row for row in reversed(self.idle_workers()) if row.lease_until > machine_now()]
        if not leased:
            self.wake_all()
        newest = [(row, self.idle[row.id]) for row in leased if self.idle[row.id].is_addressable]
        channels = [link.wake_channel for _, link in newest[:_FEW]] if has_timer else []
        for queue, jobs in due.items():
            serving = [link for row, link in newest if _serves(row, queue)]
            needed = min(jobs - (self._claimant in serving), len(serving))
            channels += [link.wake_channel for link in self.kernel.random.sample(serving, needed)]
            if 0 < needed < len(serving):
                channels += [link.wake_channel + STANDBY_SUFFIX for link in serving[:_FEW]]
        for name in dict.fromkeys(channels):
            self._notify(name)

    def _notify(self, name: str) -> None:
        for pipeline in self.pipelines:
            if pipeline.connection.is_open and name in pipeline.listens_to:
                pipeline.connection.push(Notification(name))


def _serves(worker: WorkerRow, queue: str) -> bool:
    return queue not in worker.excluded if worker.queues is None else queue in worker.queues
