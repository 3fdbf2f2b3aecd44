"""Imports a project's tasks and declares its schedules. Only the settings name what is imported, never a job."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from importlib import import_module
from typing import Any

import django
from django.apps import apps
from django.conf import settings
from django.db import connections
from django.db.transaction import atomic
from django.utils.module_loading import import_string, module_has_submodule

from rota.app import Rota
from rota.codec import kind_and_message
from rota.django import sandbox
from rota.django.aliases import Alias, declare, declared_tasks, get_alias
from rota.django.config import Config
from rota.django.framework import exception, is_task
from rota.errors import ConfigError
from rota.rules.schedules.cron import Cron
from rota.rules.schedules.intervals import Every
from rota.rules.schedules.runs import Timing, timing_of
from rota.tasks.declaration.origin import current_origin
from rota.tasks.task import Task

log = logging.getLogger("rota")

_MAIL_BACKEND = "rota.mail.django.EmailBackend"


def load_app(alias: str = "default") -> Rota:
    """Return an alias's app with all of the project's tasks and schedules, as a worker needs it. Sets Django up if necessary.

    Raises `ConfigError` if the alias has an invalid option.
    """
    if not apps.ready:
        django.setup()
    state = get_alias(alias)
    for problem in state.config.problems():
        raise ConfigError(problem)
    app = state.app
    import_tasks(state.config)
    state.config.propagator()  # raises now instead of in each job
    for path in list(declared_tasks):
        state.executor(path)
    for name, entry in state.config.schedules.items():
        if name not in state.scheduled:
            add_schedule(state.config, name, _scheduled_task(state, name, entry))
            state.scheduled.add(name)
    return app


def load_at_first_use(alias: str) -> bool:
    """Load the app in a process that has not asked for that, and return whether this is done.

    It never raises, because a web process may lack what a task module imports. During an import it waits, to cause no cycle.
    """
    if not apps.ready or current_origin().is_import:
        return False
    modules = (*_task_modules(), *get_alias(alias).config.imports)
    errors = [error for name in modules if (error := _failure_of(partial(import_module, name)))]
    errors = errors or list(filter(None, [_failure_of(partial(load_app, alias))]))
    for error in errors:
        log.warning(
            "this process could not load all of the project's tasks, so it may lack hooks that they register: %s",
            kind_and_message(error),
            exc_info=error,
        )
    return True


def _failure_of(call: Callable[[], object]) -> BaseException | None:
    """A query that fails during an import must not break the caller's transaction."""
    try:
        with ExitStack() as savepoints:
            for connection in connections.all(initialized_only=True):
                if connection.in_atomic_block and not connection.needs_rollback and _can_break(connection):
                    savepoints.enter_context(atomic(connection.alias))
            call()
    except (Exception, SystemExit) as error:  # noqa: BLE001  # a module may raise anything
        return error
    return None


def _can_break(connection: Any) -> bool:
    """A test may count its queries, and has imported the modules for Django's checks."""
    return connection.vendor == "postgresql" and not sandbox.active()


def _task_modules() -> list[str]:
    configs = (each for each in apps.get_app_configs() if each.module is not None)
    return [f"{each.name}.tasks" for each in configs if module_has_submodule(each.module, "tasks")]


def import_tasks(config: Config) -> None:
    """Import each installed app's `tasks` module, and the modules, tasks and mailers that the settings name."""
    modules = [import_module(name) for name in _task_modules()]
    modules += [import_listed(config, name) for name in config.imports]
    for module in modules:
        for value in list(vars(module).values()):
            if is_task(value):  # a task that is declared for another backend has not been seen yet
                declare(value)
    for path in config.tasks:
        configured_task(config, path)
    for where, mailer in mailer_paths():
        import_mailer(where, mailer)


def import_listed(config: Config, name: str) -> Any:
    """Import a module of the `imports` option. Raises `ConfigError` if it does not exist."""
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if not f"{name}.".startswith(f"{error.name}."):
            raise
        raise ConfigError(f"{config.where('imports')} lists {name!r}, but there is no such module: correct the name") from None


def configured_task(config: Config, path: str) -> Any:
    """Import a task of the `tasks` option. Raises `ConfigError` unless the path is the name of a Django task."""
    where = config.where("tasks")
    task = import_task(where, path)
    if isinstance(task, Task):
        raise ConfigError(f"{where} names {path!r}, which is a plain Rota task: give its options to its decorator")
    if task.module_path != path:
        raise ConfigError(f"{where} names {path!r}, which is defined elsewhere: write {task.module_path!r}")
    return task


def import_task(where: str, path: object) -> Any:
    """Import a Django task or a plain Rota task. Raises `ConfigError` if the path leads to neither."""
    if not isinstance(path, str):
        raise ConfigError(f"{where} names no task: set 'task' to an import path, such as 'shop.tasks.send_report'")
    try:
        task = declared_tasks.get(path) or import_string(path)
    except (ImportError, ValueError, TypeError, exception("InvalidTask")) as error:
        if path not in declared_tasks:  # the import may have declared a task that is not an attribute of its module
            raise ConfigError(f"{where} names {path!r}, which cannot be imported ({error}): correct the path") from error
    task = declared_tasks.get(path) or task
    if is_task(task):
        declare(task)
    elif not isinstance(task, Task):
        raise ConfigError(f"{where} names {path!r}, which is not a task: decorate it with @task, or correct the path")
    return task


def add_schedule(config: Config, name: str, task: Task[..., Any, Any]) -> None:
    """Declare a schedule of the `schedules` option for a task. Raises `ConfigError` if it is invalid."""
    entry = config.schedules[name]
    args, kwargs = entry.get("args", ()), entry.get("kwargs", {})
    try:
        if not isinstance(args, list | tuple) or not isinstance(kwargs, Mapping):
            raise ConfigError("'args' must be a list and 'kwargs' a dict")
        bound = task.using(queue=entry.get("queue_name"), priority=entry.get("priority"), key=entry.get("key"))
        task.signature.by_name(task.signature.encode(tuple(args), kwargs, task.client.max_payload))
        bound.schedule(_timing(name, entry), *args, **kwargs)
    except (ConfigError, TypeError, ValueError) as error:
        raise ConfigError(f"{config.where('schedules', name)} is invalid: {error}") from None


def _timing(name: str, entry: Mapping[str, Any]) -> Timing:
    options = {option: entry[option] for option in ("catch_up", "start", "until") if option in entry}
    zone = entry.get("zone")
    if "every" in entry:
        if "cron" in entry:
            raise ConfigError("'every' and 'cron' cannot be combined: omit one of them")
        return Every(entry["every"], zone="UTC" if zone is None else zone, name=name, **options)
    when = entry.get("cron", "")
    if zone is None:
        zone = settings.TIME_ZONE or "UTC"
    if options.keys() & {"start", "until"}:
        return Cron(when, zone=zone, name=name, **options)
    return timing_of(when, zone=zone, name=name, **options)


def _scheduled_task(alias: Alias, name: str, entry: Mapping[str, Any]) -> Task[..., Any, Any]:
    where = alias.config.where("schedules", name)
    task = import_task(where, entry.get("task"))
    if not isinstance(task, Task):
        return alias.executor(task.module_path).rota_task
    if alias.app.tasks.get(task.name) is not task:
        raise ConfigError(f"{where} names a task of another Rota app: declare it on get_app({alias.name!r})")
    return task


def import_mailer(where: str, path: object) -> None:
    """Import a mailer, which declares its task. Raises `ConfigError` if the path leads to no `Mailer`."""
    from rota.mail.django import load_mailer  # needs the `mail` extra

    if not isinstance(path, str):
        raise ConfigError(f"{where} names no mailer: set it to a Mailer's import path, such as 'shop.tasks.mailer'")
    try:
        load_mailer(path)
    except ImportError as error:
        raise ConfigError(f"{where} names {path!r}, which cannot be imported ({error}): correct the path") from error


def mailer_paths() -> Iterator[tuple[str, object]]:
    """Yield each setting that names a mailer, and its value."""
    default = getattr(settings, "ROTA_MAILER", None)
    if default:
        yield "ROTA_MAILER", default
    for name, params in (getattr(settings, "MAILERS", None) or {}).items():
        if params.get("BACKEND") == _MAIL_BACKEND and (path := params.get("OPTIONS", {}).get("mailer")):
            yield f"MAILERS[{name!r}]['OPTIONS']['mailer']", path
