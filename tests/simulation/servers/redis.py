"""Redis: replies and notifications have a connection each, and `insert_plain.lua` delivers a job to an idle worker."""

from __future__ import annotations

import math
import pickle
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from functools import partial
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from rota import State, StoreUnavailable
from rota._utils.clock import machine_now
from rota.model import ClaimRequest, Completion, Filter, FinishResult, JobRow, NewJob
from rota.stores.redis import channel, records
from rota.stores.redis.channel import Offer
from simulation.network import Connection
from simulation.servers.base import NotifyingServer, ServerLink

_MAX_OFFER_AGE = 10.0


class RedisConnection(Connection):
    """The part of the store's `Connection` that its channel uses. A command is a function, or a channel's name."""

    def __init__(self, link: RedisLink) -> None:
        super().__init__(link)
        self.subscriptions: set[str] = set()
        link.server.connections.append(self)

    @property
    def ready(self) -> bool:
        if self.socket.broken and not self.socket.unread:
            raise StoreUnavailable("the connection was lost")
        return self.socket.readable

    def send(self, request: Callable[[], object] | str, call: str = "finish") -> None:
        if isinstance(request, str):
            super().send(lambda: self.subscriptions.add(request) or (b"subscribe", request.encode(), 1), "subscribe")
        else:
            super().send(request, call)

    def request(self, _load_script: bytes) -> None:
        pass

    def keep_alive(self) -> float:
        self._link.kernel.sleep(0)
        return math.inf


class Client:
    """The part of `rota.stores.redis.client.Client` that the channel uses."""

    subscribe = b"SUBSCRIBE"

    def __init__(self, link: RedisLink, real: Any) -> None:
        self.connections = SimpleNamespace(connect=partial(RedisConnection, link), errors=nullcontext())
        self._link = link
        self._real = real

    def key(self, name: str) -> str:
        return name

    def encode_call(self, script: str, *arguments: Any, now: int | None = None) -> Callable[[], object]:
        if script == "offer":
            return partial(self._link.server.offer, self._link, *arguments)
        return partial(self._finish_and_claim, now, *arguments)

    def run(self, script: str, *arguments: Any) -> object:
        return self._link.round_trip("offer" if script == "offer" else "finish", self.encode_call(script, *arguments))

    def _finish_and_claim(
        self, now: int | None, worker: str, completions: Sequence[Completion], ask: ClaimRequest | None, offer: Any = False
    ) -> FinishResult:
        server = self._link.server
        if offer is False:
            server.offers.pop(worker, None)
        elif offer is not True:
            server.offer(self._link, worker, *offer)
        return self._link.run_request(self._real, worker, completions, ask, now)


class RedisLink(ServerLink):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.ahead = channel.RedisChannel.ahead

    def open_channel(self) -> channel.RedisChannel:
        opened = channel.RedisChannel(Client(self, self._call("open_channel", self._store.open_channel)))
        opened.ahead = self.ahead
        return opened

    def set_idle(self, worker: str, asleep: bool) -> None:
        self._call("set_idle", partial(self.server.set_idle, self), worker, asleep)


class RedisServer(NotifyingServer):
    link_type = RedisLink

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.connections: list[RedisConnection] = []
        self.offers: dict[str, tuple[RedisLink, Offer, float]] = {}
        """Each worker's link, offer and the time of the offer."""
        self._plain_id: str | None = None
        """The job of the last insert, if that had a single plain one."""

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Make the channel pass values in place of their encodings."""

        def insert(jobs: Sequence[NewJob], now: int | None = None) -> Any:
            self._plain_id = jobs[0].id if len(jobs := list(jobs)) == 1 and records.is_plain(jobs[0]) else None
            return insert_jobs(jobs, now)

        insert_jobs = self.store.insert
        codecs = {
            "command": lambda _subscribe, name: name,
            "finish_arguments": lambda *arguments: arguments,
            "finish_result": lambda _completions, reply: reply,
            "records": SimpleNamespace(pubsub_message=tuple, delivered_job=pickle.loads),
        }
        with super().installed(), patch.multiple(channel, **codecs), patch.object(self.store, "insert", insert):
            yield

    def offer(self, link: RedisLink, worker: str, *terms: Any) -> None:
        self.offers[worker] = link, Offer(worker, *terms), self.kernel.now

    def wake_all(self) -> None:
        if self.idle_workers():
            self._publish_to("ring", b"")

    def wake_for(self, jobs: list[JobRow]) -> None:
        plain_id, self._plain_id = self._plain_id, None
        if [job.id for job in jobs] != [plain_id] or not self._deliver(jobs[0]):
            self.wake_all()

    def _deliver(self, job: JobRow) -> bool:
        """Claim the job for a worker that has offered to run it, unless other jobs wait in its queue."""
        if not self.offers or self.store.find(Filter((State.QUEUED,), queue=job.queue), 2) != [job]:
            return False
        leased = {row.id for row in self.store.workers() if row.lease_until > machine_now()}
        for link, offer, at in self.kernel.random.sample(list(self.offers.values()), len(self.offers)):
            if offer.worker in leased and self.kernel.now - at <= _MAX_OFFER_AGE and self._covers(offer, job):
                del self.offers[offer.worker]
                if self._subscribers(name := f"ring:{offer.worker}"):
                    result = link.observer(link, "deliver", self._claim, (offer, job))
                    [claimed] = result.claimed
                    link.counts["deliveries"] += 1
                    self._publish_to(name, pickle.dumps((claimed, result.permits.get(job.id, ()))))
                    return True
        return False

    def _covers(self, offer: Offer, job: JobRow) -> bool:
        if job.queue not in offer.queues:
            return False
        if job.task not in (offer.limited or ()):
            return True
        if job.task not in (offer.deliverable or ()):
            return False
        name, size = offer.deliverable[job.task]
        rows = [row for row in self.store.partitions() if row.name == name]
        is_open = not any(row.held or (row.closed_until or 0) > machine_now() for row in rows)
        return is_open and sum(row.running for row in rows) < size // 2  # as for a prefetched job

    def _claim(self, offer: Offer, job: JobRow) -> FinishResult:
        request = ClaimRequest(offer.worker, (job.queue,), 1, slots=1)
        if job.task not in (offer.limited or ()):
            return FinishResult(frozenset(), self.store.claim(request))
        admission = self.store.admit(request, self.app._core.limit_registry)
        return FinishResult(frozenset(), admission.claimed, admission.permits)

    def _subscribers(self, name: str) -> list[RedisConnection]:
        return [each for each in self.connections if each.is_open and name in each.subscriptions]

    def _publish_to(self, name: str, message: bytes) -> None:
        for subscriber in self._subscribers(name):
            subscriber.push((b"message", name.encode(), message))
