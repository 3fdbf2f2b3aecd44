"""Finds what another broker holds besides the messages that a consumer would get."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import Any

from kombu.pidbox import Mailbox
from kombu.utils.encoding import bytes_to_str

from rota import ConfigError

_DELAY_QUEUES = [f"celery_delayed_{level}" for level in range(28)]
"""Where countdowns wait on RabbitMQ with quorum queues."""


class Broker:
    """Any of kombu's brokers."""

    blind_spot: str | None = "this broker cannot list its queues or unacknowledged messages: check that it has no others"
    """What `left` may miss."""

    def __init__(self, celery: Any, connection: Any, queues: Collection[str]) -> None:
        self._celery = celery
        self._connection = connection
        self._channel = connection.default_channel
        self._queues = queues

    def prepare(self) -> None:
        """Make all messages of the queues available. Raises `ConfigError` if a worker still consumes from them."""

    def messages(self, name: str) -> Iterator[Any]:
        queue = self._celery.amqp.queues[name](self._channel)
        queue.declare()
        return iter(queue.get, None)

    def left(self) -> Counter[str]:
        """Count the messages that the broker still holds, by queue or key."""
        return Counter({f"in {name}": self._channel.queue_declare(name).message_count for name in self._queues})


class RabbitMQ(Broker):
    """It requeues a dead worker's messages by itself, so only a consumer can hide any."""

    blind_spot = "RabbitMQ cannot list its queues here: check with `rabbitmqctl list_queues` that no other has messages"

    def prepare(self) -> None:
        for name in self._queues:
            if (declared := self._declared(name)) and declared.consumer_count:
                raise ConfigError(f"the queue {name} has a consumer, which may hold messages: stop Celery's workers first")

    def messages(self, name: str) -> Iterator[Any]:
        if self._declared(name):
            yield from iter(self._celery.amqp.queues[name](self._channel).get, None)

    def left(self) -> Counter[str]:
        self._channel.basic_qos(0, 0, False)  # its reply follows the acknowledgements and rejections
        self.prepare()
        names = dict.fromkeys((*self._queues, *configured_queues(self._celery), *_DELAY_QUEUES))
        return Counter({f"in {name}": declared.message_count for name in names if (declared := self._declared(name))})

    def _declared(self, name: str) -> Any:
        """Return a queue's counts, or `None` if it does not exist. Declaring it with other arguments would be an error."""
        with self._connection.channel() as channel:  # an error closes the channel
            try:
                return channel.queue_declare(name, passive=True)
            except self._connection.channel_errors as error:
                if error.reply_code != 404:
                    raise
        return None


class Redis(Broker):
    """A queue is a list for each priority, and a hash has the unacknowledged messages of all queues."""

    blind_spot = None

    def prepare(self) -> None:
        conf = self._celery.conf
        mailbox = Mailbox(conf.control_exchange, "fanout", accept=conf.accept_content, serializer=conf.task_serializer)
        replies = mailbox(self._connection).multi_call("active_queues", timeout=1)
        for worker, queues in (pair for reply in replies for pair in reply.items()):
            if any(queue["name"] in self._queues for queue in queues):
                raise ConfigError(f"the worker {worker} may hold messages: stop Celery's workers first")
        # The senders may have had other `priority_steps`.
        self._channel.priority_steps = sorted({*self._channel.priority_steps, *(step for _, step, _ in self._lists())})
        for tag, queues in list(self._unacknowledged()):
            if queues and all(queue in self._queues for queue in queues):
                self._channel.qos.restore_by_tag(tag)

    def messages(self, name: str) -> Iterator[Any]:
        return iter(self._celery.amqp.queues[name](self._channel).get, None)

    def left(self) -> Counter[str]:
        left = Counter(f"unacknowledged in {', '.join(queues) or 'no queue'}" for _, queues in self._unacknowledged())
        for queue, _, length in self._lists():
            left[f"in {queue}"] += length
        return left

    def _unacknowledged(self) -> Iterator[tuple[str, list[str]]]:
        with self._client() as client:
            for tag, stored in dict(client.hscan_iter(self._channel.global_keyprefix + self._channel.unacked_key)).items():
                _, exchange, routing_key = json.loads(stored)
                yield bytes_to_str(tag), list(self._channel._lookup(exchange, routing_key))

    def _lists(self) -> Iterator[tuple[str, int, int]]:
        """Yield the queue, priority and length of each list that belongs to the queues or ends with a task."""
        prefix = self._channel.global_keyprefix.encode()
        with self._client() as client:
            for key in {key for key in client.scan_iter(count=1000, _type="list") if key.startswith(prefix)}:
                name = key.removeprefix(prefix).decode(errors="replace")
                queue, separator, step = name.rpartition(self._channel.sep)
                if name in self._queues or not (separator and step.isdecimal()):
                    queue, step = name, "0"
                if queue in self._queues or _is_task(client.lindex(key, -1)):
                    yield queue, int(step), client.llen(key)

    def _client(self) -> Any:
        """Return a client that adds no prefix: kombu's adds it to only some commands."""
        options = {"global_keyprefix": ""} if self._channel.global_keyprefix else {}
        return self._channel.Client(connection_pool=self._channel.pool, **options)


def broker_of(celery: Any, connection: Any, queues: Collection[str]) -> Broker:
    return {"amqp": RabbitMQ, "redis": Redis}.get(connection.transport.driver_type, Broker)(celery, connection, queues)


def configured_queues(celery: Any) -> list[str]:
    """Return the queues that the application's settings and tasks name."""
    routes = [route for router in celery.amqp.routes for route in getattr(router, "map", {}).values()]
    routes += [route for router in celery.amqp.routes for route in getattr(router, "patterns", {}).values()]
    named = [route.get("queue") if isinstance(route, dict) else route for route in routes]
    named += [getattr(task, "queue", None) for task in celery.tasks.values()]
    names: list[str] = [str(getattr(each, "name", each)) for each in named if each]
    return list(dict.fromkeys([*celery.amqp.queues, *names]))


def _is_task(stored: bytes | None) -> bool:
    """Return whether this is one of kombu's messages, other than an event or a reply to a control command."""
    with suppress(ValueError, TypeError, KeyError):
        message = json.loads(stored or b"")
        return "task" in message["headers"] or ("body" in message and not message["properties"]["delivery_info"]["exchange"])
    return False
