"""Finds what a Celery application uses that Rota refuses, or does differently."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from importlib.util import find_spec
from typing import Any

import click
from celery import Task, __version__, signals
from celery.app import routes
from celery.app.defaults import DEFAULTS
from celery.app.task import extract_exec_options
from celery.bin.worker import worker as celerys_worker
from celery.concurrency import ALIASES
from celery.utils.dispatch import Signal
from celery.utils.imports import symbol_by_name
from celery.worker.control import Panel
from click.core import ParameterSource
from kombu import Exchange, Queue

from rota import ConfigError
from rota._utils import alarm
from rota.celery import beat, bootsteps, features, greenlets
from rota.celery.control import is_custom
from rota.celery.settings import Settings, store_url
from rota.execution.isolation import fork_server

POOLS = ("prefork", "threads", "solo", "gevent", "eventlet")
_VERSIONS = ("5.5.", "5.6.", "5.7.")
_REFUSED_SETTINGS = {
    "worker_consumer": "Rota has no consumer class",
    "worker_agent": "Rota has no agent",
    "broker_use_ssl": "put the TLS options in the store's URL",
    "broker_transport": "the URL selects the transport",
}
_TRANSPORT_REMEDIES = {
    "queue_order_strategy": "queues take turns, so give their tasks priorities for a strict order",
    "timeout": "to limit how long tasks run, set task_time_limit",
}
_SIGNALS = {
    **dict.fromkeys(() if fork_server.AVAILABLE else ("celeryd_init", "worker_init"), "is also sent in each pool process"),
    "task_received": "is sent just before the task starts, and a pool process does not see changes to its request",
    "beat_init": "is sent by `rota celery beat`, but not with -B",
}


def refusals(celery: Any, pool: str, *, with_beat: bool, scheduler: str | None = None) -> Iterator[str]:
    """Yield the reasons why a worker cannot run this application."""
    conf = celery.conf
    if not __version__.startswith(_VERSIONS):
        yield f"Celery {__version__} is not supported: install 5.5, 5.6 or 5.7"
    if pool not in POOLS:
        yield f"the pool {pool} is not supported: use {', '.join(POOLS)}"
    if str(conf.result_backend).startswith("rpc"):
        yield "result_backend rpc:// needs a message broker: set it to the broker's URL"
    if conf.broker_read_url != conf.broker_write_url:
        yield "broker_read_url and broker_write_url differ: set only broker_url"
    yield from (f"{name} is set: {why}" for name, why in _REFUSED_SETTINGS.items() if _is_set(conf, name))
    yield from bootsteps.refusals(celery)
    for name, queue in celery.amqp.queues.items():
        if queue.exchange is not None and queue.exchange.type not in ("direct", "topic"):
            yield f"the queue {name} has an exchange of type {queue.exchange.type}: Rota has only direct and topic exchanges"
    for task in celery.tasks.values():
        yield from _task_refusals(task, conf, pool)
    if with_beat:
        yield from beat_refusals(celery, scheduler)


def beat_refusals(celery: Any, scheduler: str | None = None) -> Iterator[str]:
    if (scheduler := scheduler or celery.conf.beat_scheduler) != DEFAULTS["beat_scheduler"]:
        yield f"-B cannot use the scheduler {scheduler}: run `celery beat`"
        return
    for name, entry in beat.entries_of(celery).items():
        try:
            beat.timing_of(celery, name, entry)
        except ConfigError as error:
            yield str(error)


def differences(celery: Any) -> Iterator[str]:
    """Yield what the application uses that works differently, or has no effect."""
    conf = celery.conf
    for name in setting_names():
        if (how := features.SETTINGS.difference(name)) and _is_set(conf, name):
            yield f"{name} {how}"
    if _is_set(conf, "result_failure_expires") and store_url(conf.result_backend):
        yield "result_failure_expires has no effect: Rota's result backend keeps every result for result_expires"
    options = conf.broker_transport_options or {}
    for name in sorted(options.keys() - {*Settings.__struct_fields__, *(conf.task_publish_retry_policy or ())}):
        remedy = f": {_TRANSPORT_REMEDIES[name]}" if name in _TRANSPORT_REMEDIES else ""
        yield f"broker_transport_options[{name!r}] has no effect{remedy}"
    for queue in _queues(celery):
        yield from _queue_differences(queue)
    yield from bootsteps.differences(celery)
    yield from _add_on_differences(celery)
    for name in signal_names():
        if (how := _SIGNALS.get(name) or features.SIGNALS.difference(name)) and (found := _receivers(getattr(signals, name))):
            yield f"the signal {name} {how} ({', '.join(found)})"
    for name in filter(is_custom, Panel.meta):
        yield f"the control command {name} gets a state without a consumer"
    unsupported = {name: how for name in task_option_names() if (how := features.TASK_OPTIONS.difference(name))}
    for task in celery.tasks.values():
        for name, how in unsupported.items():
            if getattr(task, name, None) not in (getattr(Task, name, None), None):
                yield f"the option {name} of {task.name} {how}"
        if task.rate_limit and not conf.worker_disable_rate_limits:
            yield f"the rate_limit of {task.name} applies to all workers together, not to each"
    if "first_priority" not in options and any(task.priority for task in celery.tasks.values()):
        yield "the highest priority runs first: coming from Redis, set broker_transport_options['first_priority'] to 'lowest'"
    if store_url(conf.broker_url) is None:
        yield "broker_url is not Rota's yet: set one such as rota+postgresql://host/shop"


def pool_differences(celery: Any, pool: str, autoscale: Sequence[int] | None = None, *, patched: bool = False) -> Iterator[str]:
    """Yield what replaces the features of a pool. With `patched`, gevent will have patched the worker's process."""
    patched = patched or greenlets.are_threads()
    if pool == "gevent" and not patched:
        yield "the pool gevent runs as threads unless gevent has patched the process: pass --pool gevent to `celery worker`"
    if pool == "eventlet":
        yield (
            "with the pool eventlet, revoke cannot stop a running task, and one that does not yield for a minute makes the "
            "worker lose all its tasks: use --pool gevent"
        )
    if autoscale:
        yield f"--autoscale keeps {autoscale[1]} processes, starts up to {autoscale[0]} on demand, and does not scale down"
    conf = celery.conf
    tasks = celery.tasks.values()
    if pool != "prefork":
        if not patched and (conf.task_time_limit or any(task.time_limit for task in tasks)):
            how = "stops its task, unlike in Celery" if pool == "solo" else "fails its task but cannot stop its thread"
            yield f"with the pool {pool}, a time limit {how}"
        if conf.task_soft_time_limit or any(task.soft_time_limit for task in tasks):
            yield f"with the pool {pool}, a soft time limit has no effect, as in Celery: use --pool prefork"


def flag_differences(celery: Any) -> Iterator[str]:
    """Yield the flags of the running command that have no effect. The application's own reach its bootsteps."""
    if (command := click.get_current_context(silent=True)) is None:
        return
    own = {flag.name for flags in celery.user_options.values() for flag in flags}
    for flag in (each for each in celerys_worker.params if each.name not in own):
        is_given = command.get_parameter_source(flag.name) in (ParameterSource.COMMANDLINE, ParameterSource.ENVIRONMENT)
        if is_given and (how := features.FLAGS.difference(flag.name)):
            yield f"{max(flag.opts, key=len)} {how}"


def setting_names() -> list[str]:
    """Return the settings of the installed Celery, without those of its own result backends."""
    return [name for name in DEFAULTS if not name.startswith(features.BACKEND_NAMESPACES)]


def task_option_names() -> list[str]:
    attributes = (name for name, value in vars(Task).items() if not (name.startswith("_") or hasattr(value, "__get__")))
    return sorted({*attributes, *extract_exec_options(None), *(name for name, _ in Task.from_config)})


def signal_names() -> list[str]:
    return [name for name, value in vars(signals).items() if isinstance(value, Signal)]


def pool_name(pool: Any) -> str:
    path = pool if isinstance(pool, str) else f"{pool.__module__}:{pool.__name__}"
    path = ALIASES.get(path) or path
    return next((name for name in (*POOLS, *ALIASES) if ALIASES.get(name) == path), path)


def _queues(celery: Any) -> list[Any]:
    """Return the declared queues, and those that only a task or a route holds."""
    held = [getattr(task, "queue", None) for task in celery.tasks.values()]
    for router in (each for each in routes.prepare(celery.conf.task_routes) if isinstance(each, routes.MapRoute)):
        held += [each.get("queue") for each in (*router.map.values(), *router.patterns.values()) if isinstance(each, Mapping)]
    return list(({each.name: each for each in held if isinstance(each, Queue)} | dict(celery.amqp.queues)).values())


def _queue_differences(queue: Any) -> Iterator[str]:
    used = [(name, features.QUEUE_OPTIONS) for name, _ in Queue.attrs if getattr(queue, name)]
    arguments = [queue.queue_arguments, queue.binding_arguments, queue.consumer_arguments]
    arguments += [each.arguments for each in queue.bindings]
    for exchange in (each.exchange for each in (queue, *queue.bindings) if each.exchange is not None):
        used += [(name, features.EXCHANGE_OPTIONS) for name, _ in Exchange.attrs if getattr(exchange, name)]
        arguments.append(exchange.arguments)
    used += [(name, features.ARGUMENTS) for each in arguments for name in each or ()]
    lines = (f"{name} of the queue {queue.name} {how}" for name, known in used if (how := known.difference(name)))
    yield from dict.fromkeys(lines)


def _add_on_differences(celery: Any) -> Iterator[str]:
    """Yield the add-ons that take the broker's URL for that of a Redis server."""
    conf = celery.conf
    packages = {kind.__module__.partition(".")[0] for task in celery.tasks.values() for kind in task.__class__.__mro__}
    has_own = conf.get("singleton_backend_url") or conf.get("singleton_backend_class")
    if "celery_singleton" in packages and not (has_own or str(conf.result_backend).startswith("redis://")):
        yield "celery-singleton cannot keep its locks at a rota+ URL: set singleton_backend_url to a Redis server"
    if not conf.get("redbeat_redis_url") and not conf.get("REDBEAT_REDIS_URL") and find_spec("redbeat"):
        yield "RedBeat cannot keep its schedule at a rota+ URL: set redbeat_redis_url to a Redis server"


def _task_refusals(task: Any, conf: Any, pool: str) -> Iterator[str]:
    for name in ("Request", "Strategy"):
        if symbol_by_name(getattr(task, name)) is not symbol_by_name(getattr(Task, name)):
            yield f"task {task.name} has its own {name}, which needs Celery's own worker"
    if getattr(task, "retry_on_worker_lost", False):
        yield f"task {task.name} has retry_on_worker_lost: use acks_late with reject_on_worker_lost"
    if pool == "prefork" and (task.soft_time_limit or conf.task_soft_time_limit) and not alarm.AVAILABLE:
        yield f"task {task.name} has a soft time limit, which needs POSIX signals"


def _is_set(conf: Any, name: str) -> bool:
    return name in DEFAULTS and conf.get(name) not in (DEFAULTS[name], None, features.AS_ON_ROTA.get(name))


def _receivers(signal: Any) -> list[str]:
    """Return the names of a signal's receivers, without Celery's and Rota's own."""
    live = (each() if type(each).__module__ == "weakref" else each for _, each in signal.receivers)
    names = (f"{getattr(each, '__module__', '')}.{getattr(each, '__qualname__', each)}" for each in live if each is not None)
    return sorted({name for name in names if not name.startswith(("celery.", "rota.celery."))})
