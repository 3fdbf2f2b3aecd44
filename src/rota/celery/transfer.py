"""Transfers waiting tasks between another broker and Rota. Each is written before it is removed, so none is lost."""

from __future__ import annotations

import dbm
import pickle
import shelve
import zlib
from collections import Counter
from collections.abc import Container, Iterable, Sequence
from typing import Any

import msgspec
from celery import states
from kombu import Producer
from kombu.utils.encoding import ensure_bytes

from rota import ArgumentsError, ConfigError, State, Transition
from rota.admin.celery_jobs import keys_for, refuse_retries
from rota.celery.control import Control
from rota.celery.message import Message
from rota.celery.old_broker import broker_of, configured_queues
from rota.celery.publisher import enqueue, latest
from rota.celery.reporter import Reporter, state_of
from rota.celery.revocations import revocations_at
from rota.celery.settings import required_url, settings_of, store_url
from rota.celery.values import store_at, values_at
from rota.model.states import WAITING


class Moved(msgspec.Struct):
    done: Counter[str] = msgspec.field(default_factory=Counter)
    """How many messages went where."""
    left: Counter[str] = msgspec.field(default_factory=Counter)
    """How many are still on the old side, by place."""
    notes: list[str] = []


def from_broker(celery: Any, broker: str, queues: Sequence[str], state_files: Sequence[str] = ()) -> Moved:
    """Enqueue the broker's messages as jobs. `state_files` are the `--statedb` files of Celery's workers."""
    url = required_url(celery)
    moved = Moved()
    if (old := store_url(broker)) is not None:
        moved.done["results, revocations and retries copied; `rota move` copies the jobs"] = _copy_values(old, url)
        return moved
    if (configured := celery.conf.worker_state_db) and dbm.whichdb(configured):
        state_files = [*state_files, configured]
    revoked = _revoked_in(state_files)
    queues = queues or configured_queues(celery)
    with _connect(celery, broker) as connection:
        source = broker_of(celery, connection, queues)
        others = []
        source.prepare()
        for name in queues:
            for found in source.messages(name):
                try:
                    moved.done[_enqueue(celery, url, name, _message_of(celery, found), revoked)] += 1
                except (ArgumentsError, ConfigError, ValueError) as error:
                    others.append(found)
                    moved.notes.append(f"a message in {name} cannot be moved: {error}")
                else:
                    found.ack()
        for found in others:
            found.requeue()
        moved.left = +source.left()
    moved.notes = list(dict.fromkeys(filter(None, [*moved.notes, source.blind_spot])))
    return moved


def to_broker(celery: Any, broker: str, queues: Sequence[str]) -> Moved:
    """Publish the waiting Celery jobs to the broker, and cancel them."""
    url = required_url(celery)
    moved = Moved()
    control = Control(url, settings_of(celery.conf.broker_transport_options))
    store = store_at(url)
    if workers := control.workers():
        raise ConfigError(f"the worker {workers[0].name} could run a task that is being moved: stop Rota's workers first")
    with _connect(celery, broker) as connection:
        producer = Producer(connection.default_channel)
        for job, arguments in reversed(list(control.jobs(WAITING))):
            if queues and job.queue not in queues:
                continue
            message = latest(url, job.id, Message.of(arguments))
            if revocations_at(url).cover(message, job.created_at):
                job.cancel()
                continue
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
            refuse_retries(store, job.id, "its Celery task was moved to another broker")
            store.change(Transition.CANCEL, [job.id])  # `cancel` would revoke the task
            moved.done[f"moved to {job.queue}"] += 1
    Reporter(celery, url, "move", queues).report_due()  # no worker will
    for job, _ in control.jobs([*WAITING, State.RUNNING]):
        moved.left[f"{'with a lost worker' if job.status is State.RUNNING else 'waiting'} in {job.queue}"] += 1
    return moved


def _message_of(celery: Any, found: Any) -> Message:
    headers = {key: value for key, value in (found.headers or {}).items() if key != "compression"}  # kombu has undone it
    properties = {key: value for key, value in found.properties.items() if key != "application_headers"}
    properties["delivery_info"] = {key: found.delivery_info.get(key) for key in ("exchange", "routing_key")}
    message = Message(headers, properties, found.content_type, found.content_encoding, ensure_bytes(found.body))
    if found.errors or (task := message.as_protocol_2(celery.conf.accept_content)) is None:
        raise ValueError("it is not a task")
    return task


def _enqueue(celery: Any, url: str, queue: str, message: Message, revoked: Container[str]) -> str:
    """Return what became of the message. A revoked one is enqueued too, because discarding it ends its chain or chord."""
    backend = celery.tasks.get(message.task, celery).backend
    if is_revoked := message.id in revoked or state_of(backend, message.id) == states.REVOKED:
        revocations_at(url).add(keys_for(message.id, {}))
    enqueue(url, settings_of(celery.conf.broker_transport_options), queue, message, celery.conf.accept_content)
    return f"moved to {queue} as revoked" if is_revoked else f"moved to {queue}"


def _revoked_in(state_files: Iterable[str]) -> set[str]:
    """Return the revoked ids that Celery's workers have saved."""
    revoked: set[str] = set()
    for file in state_files:
        try:
            with shelve.open(file, "r") as saved:  # noqa: S301  # the user's own file, as Celery reads it
                revoked.update(pickle.loads(zlib.decompress(saved["zrevoked"])))  # noqa: S301
        except (*dbm.error, KeyError) as error:
            raise ConfigError(f"--statedb {file} cannot be read ({error}): pass the name that the worker was given") from None
    return revoked


def _copy_values(source: str, target: str) -> int:
    """Copy what the target lacks, so that a second run overwrites nothing newer. Return how many values that were."""
    values = values_at(target)
    copied = 0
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
