"""Transfers waiting tasks between another broker and Rota. Each is written before it is removed, so none is lost."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any

from kombu import Producer
from kombu.utils.encoding import ensure_bytes

from rota import ConfigError, State
from rota.celery.control import Control
from rota.celery.message import Message
from rota.celery.publisher import enqueue, latest
from rota.celery.revocations import revocations_at
from rota.celery.settings import required_url, settings_of, store_url
from rota.celery.values import values_at

_NOT_TASKS = "left, because they are not tasks of protocol 2"


def from_broker(celery: Any, broker: str, queues: Sequence[str]) -> Counter[str]:
    """Enqueue the broker's messages as jobs, and return how many went where."""
    url, settings = required_url(celery), settings_of(celery.conf.broker_transport_options)
    if (old := store_url(broker)) is not None:
        return Counter({"results, revocations and retries copied; `rota move` copies the jobs": _copy_values(old, url)})
    counts: Counter[str] = Counter()
    with _connect(celery, broker) as connection:
        others = []
        for name in queues or list(celery.amqp.queues):
            queue = celery.amqp.queues[name](connection.default_channel)
            queue.declare()
            while (found := queue.get()) is not None:
                if found.errors or not {"task", "id"} <= (found.headers or {}).keys():
                    others.append(found)
                    counts[f"in {name} {_NOT_TASKS}"] += 1
                    continue
                headers = {key: value for key, value in found.headers.items() if key != "compression"}  # kombu has undone it
                properties = {key: value for key, value in found.properties.items() if key != "application_headers"}
                properties["delivery_info"] = {key: found.delivery_info.get(key) for key in ("exchange", "routing_key")}
                content = found.content_type, found.content_encoding, ensure_bytes(found.body)
                enqueue(url, settings, name, Message(headers, properties, *content))
                found.ack()
                counts[f"moved to {name}"] += 1
        for found in others:
            found.requeue()
    return counts


def to_broker(celery: Any, broker: str, queues: Sequence[str]) -> Counter[str]:
    """Publish the waiting Celery jobs to the broker and cancel them, and return how many went where."""
    url = required_url(celery)
    control = Control(url, settings_of(celery.conf.broker_transport_options))
    if workers := control.workers():
        raise ConfigError(f"the worker {workers[0].name} could run a task that is being moved: stop Rota's workers first")
    counts: Counter[str] = Counter()
    with _connect(celery, broker) as connection:
        producer = Producer(connection.default_channel)
        for job, arguments in reversed(list(control.jobs([State.SCHEDULED, State.QUEUED, State.HELD]))):
            if queues and job.queue not in queues:
                continue
            message = latest(url, job.id, Message.of(arguments))
            if not revocations_at(url).cover(message, job.created_at):
                producer.publish(
                    message.body,
                    routing_key=job.queue,
                    declare=[celery.amqp.queues[job.queue]],
                    content_type=message.content_type,
                    content_encoding=message.encoding,
                    headers=message.headers,
                    priority=message.priority,
                    **{key: message.properties.get(key) for key in ("correlation_id", "reply_to")},
                )
                counts[f"moved to {job.queue}"] += 1
            job.cancel()
    return counts


def _copy_values(source: str, target: str) -> int:
    """Copy what the target lacks, so that a second run overwrites nothing newer. Return how many values that were."""
    values, copied = values_at(target), 0
    for key, value, keep in values_at(source).dump():
        if values.get([key]) == [None]:
            values.set(key, value, keep)
            copied += 1
    return copied


def _connect(celery: Any, broker: str) -> Any:
    if store_url(broker) is not None:
        raise ConfigError("the other broker is a Rota store too: use `rota move`, and then this command with --from")
    options = {**celery.conf.broker_transport_options, "confirm_publish": True}
    return celery.connection_for_write(broker, transport_options=options)
