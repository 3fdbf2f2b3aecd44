"""The kombu transport of `rota+…` URLs. Only monitors consume from it: the worker claims jobs from the store itself."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext
from queue import Empty
from typing import Any

from kombu import Producer, serialization
from kombu.transport import virtual
from kombu.utils import json
from kombu.utils.encoding import ensure_bytes
from kombu.utils.url import maybe_sanitize_url

from rota import NotSupported, StoreUnavailable, __version__
from rota.celery import event_log
from rota.celery.apps import apps_at
from rota.celery.control import NO_CONSUMERS, Control
from rota.celery.message import Message
from rota.celery.publisher import publish
from rota.celery.redis_use import Client
from rota.celery.settings import PREFIX, client, settings_of
from rota.stores import open_store

_CONTROL = ".pidbox"
"""The end of the names of the exchanges and queues for control commands and their replies."""
_replies: dict[str, deque[dict[str, Any]]] = {}
"""Unread replies by queue, of which each thread has one. Celery reads them on another connection than it sends on."""


class Channel(virtual.Channel):  # type: ignore[misc]
    """Turns task messages into jobs, and replies to control commands on behalf of the workers."""

    supports_fanout = True
    do_restore = False

    def __init__(self, connection: Any, **options: Any) -> None:
        super().__init__(connection, **options)
        self._url: str = connection.client.hostname or ""
        self._settings = settings_of(connection.client.transport_options)
        self._control = Control(self._url, self._settings)
        self.monitors: dict[str, tuple[event_log.Reader, list[str]]] = {}
        """The queues that are bound to the events, each with its routing keys."""

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        headers = message["headers"]
        properties = message["properties"]
        body = ensure_bytes(message["body"])
        content = message["content-type"], message["content-encoding"]
        if exchange.endswith(_CONTROL) and exchange.startswith("reply."):
            self._inplace_augment_message(message, exchange, routing_key)
            _replies.setdefault(f"{routing_key}.{exchange}", deque()).append(message)
        elif exchange.endswith(_CONTROL):
            command = serialization.loads(body, *content, accept=[content[0]])  # this process has just serialized it
            for reply in self._control.run(command):
                ticket = {"ticket": command["ticket"], "clock": 0}
                Producer(self).publish(reply, serializer=_serializer(content[0]), headers=ticket, **command["reply_to"])
        elif "task" not in headers and self._has_events(exchange):
            events = serialization.loads(body, *content, accept=[content[0]])
            if not isinstance(events, list):
                events = [events]
            for event in events:
                event_log.sender_at(self._url).send(event)
        else:
            # This process has just serialized the body, so it may read it.
            if (task := Message(headers, properties, *content, body).as_protocol_2([content[0]])) is None:
                raise NotSupported(
                    f"the message to {exchange or routing_key!r} is not a Celery task, and Rota carries nothing else: "
                    "keep a broker for other kombu messages, and do not use rpc:// results"
                )
            properties["delivery_info"].update(exchange=exchange, routing_key=routing_key)
            for queue in self._route(exchange, routing_key, task.task):
                publish(self._url, self._settings, queue, task)

    def _route(self, exchange: str, routing_key: str, task: str) -> list[str]:
        """Return the queues of a message. Bindings are not stored, so they come from the application's `task_queues`."""
        if not exchange:
            return [routing_key]
        for queue in (each for app in apps_at(self._url) for each in app.amqp.queues.values()):
            if exchange in {each.exchange.name for each in (queue, *queue.bindings) if each.exchange is not None}:
                if queue.exchange is not None and queue.exchange.type == "fanout":
                    raise NotSupported(f"{task} is sent to the broadcast exchange {exchange!r}: Rota has no broadcast queues")
                queue(self).declare()
        if not (queues := list(self._lookup(exchange, routing_key))):
            raise NotSupported(
                f"no queue is bound to the exchange {exchange!r} with the routing key {routing_key!r}, so {task} would be "
                "lost: add the queue to task_queues in this process"
            )
        return queues

    def exchange_declare(self, exchange: str | None = None, type: str = "direct", *args: Any, **options: Any) -> None:
        if type not in ("direct", "topic", None) and not str(exchange).endswith(_CONTROL) and not self._has_events(exchange):
            raise NotSupported(f"the exchange {exchange!r} is of type {type}: Rota has only direct and topic exchanges")
        super().exchange_declare(exchange, type, *args, **options)

    def queue_bind(self, queue: str, exchange: str | None = None, routing_key: str = "", *args: Any, **options: Any) -> None:
        if not self._has_events(exchange):
            super().queue_bind(queue, exchange, routing_key, *args, **options)
        elif queue not in self.monitors:
            self.monitors[queue] = event_log.Reader(self._url), [routing_key]
        else:
            self.monitors[queue][1].append(routing_key)

    def _has_events(self, exchange: str | None) -> bool:
        return any(exchange == app.conf.event_exchange for app in apps_at(self._url))

    def _next_event(self, queue: str) -> dict[str, Any]:
        reader, patterns = self.monitors[queue]
        while (event := reader.next()) is not None:
            if _is_bound(key := event["type"].replace("-", "."), patterns):
                message: dict[str, Any] = self.prepare_message(json.dumps(event), None, "application/json", "utf-8")
                self._inplace_augment_message(message, "", key)
                return message
        raise Empty

    @property
    def client(self) -> Client:
        return Client(self._control.size)

    def conn_or_acquire(self, client: object = None) -> AbstractContextManager[Client]:
        return nullcontext(self.client)

    def queue_declare(self, queue: str = "", passive: bool = False, **_: Any) -> _Declared:
        return _Declared(queue, self._control)

    def basic_consume(self, queue: str, *args: Any, **options: Any) -> Any:
        if queue not in self.monitors and not (queue.endswith(_CONTROL) and ".reply." in queue):
            raise NotSupported(NO_CONSUMERS)
        return super().basic_consume(queue, *args, **options)

    def _get(self, queue: str, timeout: float | None = None) -> Any:
        if queue in self.monitors:
            return self._next_event(queue)
        if not queue.endswith(_CONTROL):
            raise NotSupported(NO_CONSUMERS)
        if not (replies := _replies.get(queue)):
            raise Empty
        return replies.popleft()

    def after_reply_message_received(self, queue: str) -> None:
        _replies.pop(queue, None)

    def _purge(self, queue: str) -> int:
        return 0 if queue.endswith(_CONTROL) or queue in self.monitors else self._control.purge(queue)

    def _queue_bind(self, *_: Any) -> None: ...


class _Declared:
    """The reply to a queue's declaration. Every producer declares its queues, so the jobs are counted only on request."""

    def __init__(self, queue: str, control: Control) -> None:
        self.queue = queue
        self._control = control

    @property
    def message_count(self) -> int:
        return self._control.size(self.queue)

    @property
    def consumer_count(self) -> int:
        return sum(each.serves(self.queue) for each in self._control.workers())

    def __iter__(self) -> Iterator[Any]:
        return iter((self.queue, self.message_count, self.consumer_count))

    def __getitem__(self, index: int) -> Any:
        return tuple(self)[index]


class Transport(virtual.Transport):  # type: ignore[misc]
    Channel = Channel
    can_parse_url = True
    polling_interval = event_log.INTERVAL
    driver_type = driver_name = "rota"
    connection_errors = (*virtual.Transport.connection_errors, StoreUnavailable)

    def establish_connection(self) -> Any:
        settings = settings_of(self.client.transport_options)
        if settings.transaction is None:  # the caller's transaction may hold a pooler's last connection
            client(self.client.hostname or "", settings.max_payload).workers()  # health checks rely on an error here
        return super().establish_connection()

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        """Only a monitor waits. The replies to a control command are all there once it is published."""
        super().drain_events(connection, timeout=timeout if any(each.monitors for each in self.channels) else 0)

    def as_uri(self, uri: str | None, include_password: bool = False, mask: str = "**") -> str:
        if not (uri and self.client.uri_prefix):
            raise NotImplementedError  # kombu's default applies
        if include_password:
            return PREFIX + uri
        try:
            return str(maybe_sanitize_url(PREFIX + uri))
        except ValueError:  # Celery cannot parse several hosts with ports
            return PREFIX + open_store(uri).url

    def driver_version(self) -> str:
        return __version__


def _maybe_declare(producer: Any, entity: Any, *args: Any, **options: Any) -> Any:
    """Look a declaration up in kombu's cache first. kombu itself copies the queue and its exchange twice for each message."""
    channel = producer.channel
    is_ours = entity and isinstance(channel, Channel) and channel.connection is not None
    if is_ours and entity.can_cache_declaration and hash(entity) in channel.connection.client.declared_entities:
        return False
    return _kombus_maybe_declare(producer, entity, *args, **options)


_kombus_maybe_declare, Producer.maybe_declare = Producer.maybe_declare, _maybe_declare


def _is_bound(key: str, patterns: list[str]) -> bool:
    """Match a routing key as a topic exchange does."""
    words = {"*": r"\.[^.]+", "#": r"(\.[^.]+)*"}
    return any(
        re.fullmatch("".join(words.get(each) or re.escape(f".{each}") for each in pattern.split(".")), f".{key}")
        for pattern in patterns
    )


def _serializer(content_type: str) -> str:
    return str(serialization.registry.type_to_name[content_type])
