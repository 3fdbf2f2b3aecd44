"""A connection on which Redis reports that jobs have finished."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import msgpack

from rota._utils.wakeup import Wakeup
from rota.stores.redis import records
from rota.stores.redis.client import Client, batched
from rota.stores.redis.connection import MESSAGES
from rota.stores.redis.script_loader import command

_decode_ids = msgpack.Decoder(list[str]).decode


class RedisWatch:
    """A `JobWatch` that subscribes to one channel per job.

    A message is published on a job's channel when the job finishes, but only if the job is marked as awaited. `add` therefore
    sets that mark, in the way that a follower marks its parent.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._subscriber = client.connections.connect()
        self._subscribed: set[str] = set()
        self._finished: list[str] = []

    def add(self, ids: Collection[str]) -> Collection[str]:
        """Watch these jobs, and return the ids of those that have already finished or do not exist."""
        new = set(ids) - self._subscribed
        self._subscribed |= new
        self._request(self._client.subscribe, new)
        replies = [self._client.run("watch", batch) for batch in batched(map(records.compact_id, ids))]
        return [records.canonical_id(id) for reply in replies for id in _decode_ids(reply)]

    def remove(self, ids: Collection[str]) -> None:
        self._subscribed.difference_update(ids)
        self._request(self._client.unsubscribe, ids)

    def wait(self, timeout: float, wakeup: Wakeup) -> Collection[str]:
        with self._client.connections.errors:
            timeout = min(timeout, self._subscriber.keep_alive())
            if not (self._finished or self._subscriber.ready):
                wakeup.wait(timeout, self._subscriber.socket)
            while self._subscriber.ready:
                self._read()
        finished, self._finished = self._finished, []
        return finished

    def close(self) -> None:
        self._subscriber.close()

    def _request(self, name: bytes, ids: Collection[str]) -> None:
        """Send the subscribe or unsubscribe command `name` for these jobs, and wait for each channel's confirmation."""
        with self._client.connections.errors:
            for batch in batched(ids):
                self._subscriber.send(command(name, *(self._client.key(f"ring:job:{records.compact_id(id)}") for id in batch)))
                for _ in batch:
                    # Read up to the next confirmation. `_read` records the messages that arrive before it.
                    while self._read() in MESSAGES:
                        pass

    def _read(self) -> bytes:
        """Read one message or confirmation, and return its kind. A channel's name ends with the id of its job."""
        kind, channel, _ = records.pubsub_message(self._subscriber.read())
        id = records.canonical_id(channel.rpartition(b":")[2].decode())
        if kind in MESSAGES:
            self._finished.append(id)
        elif kind == b"sunsubscribe" and id in self._subscribed:
            # This watch did not unsubscribe. A cluster node ended the subscription, because the store's slot has moved.
            raise self._client.subscription_ended()
        return kind
