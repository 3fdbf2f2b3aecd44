"""The `OPTIONS` of one alias in the `TASKS` setting, and their validation."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from copy import copy
from difflib import get_close_matches
from typing import Any

from asgiref.sync import iscoroutinefunction
from django.utils.module_loading import import_string

from rota._utils.celery_hints import keyword_hint
from rota.app.app import task_factory
from rota.errors import ConfigError
from rota.rules.options import CALL_DEFAULTS
from rota.tasks.declaration.defaults import Defaults
from rota.tasks.declaration.inheritance import with_defaults
from rota.tasks.propagation import ContextPropagator

TASK_OPTIONS = (
    "concurrency",
    "rate",
    "max_attempts",
    "retry",
    "timeout",
    "isolated",
    "expires",
    "at_most_once",
    "soft_timeout",
    "fair",
    "strict_steps",
    "pausable",
    "job_logs",
    "version",
    "keep_succeeded",
    "keep_failed",
    "keep_cancelled",
)
DJANGO_OPTIONS = ("queue_name", "priority")
_ENTRY_OPTIONS = (*TASK_OPTIONS, *CALL_DEFAULTS, "name", *DJANGO_OPTIONS)
"""The options of an entry in `tasks`."""
APP_OPTIONS = ("keep_succeeded", "keep_failed", "keep_cancelled", "max_payload", "history", "job_logs", "strict_steps")
DASHBOARD_OPTIONS = ("trusted_origins", "redact", "title", "links", "refresh", "max_wait", "max_pause", "ignore")
SCHEDULE_OPTIONS = (
    "task",
    "cron",
    "every",
    "start",
    "until",
    "args",
    "kwargs",
    "zone",
    "catch_up",
    "queue_name",
    "priority",
    "key",
)
_TYPES: dict[str, tuple[tuple[type, ...], str]] = {
    **dict.fromkeys(("database", "url", "app"), ((str,), "a string")),
    **dict.fromkeys(("store", "defaults", "tasks", "schedules", "worker", "dashboard"), ((Mapping,), "a dict")),
    "imports": ((list, tuple), "a list of module names"),
    "context": ((list, tuple), "a list of context variables or their import paths"),
}


class Config:
    """The options of an alias. Malformed entries are left out here and reported by `problems`, so that Django can start."""

    def __init__(self, alias: str, options: Mapping[str, Any]) -> None:
        self.alias = alias
        self.options = options
        valid: dict[str, Any] = {name: options[name] for name in _TYPES if isinstance(options.get(name), _TYPES[name][0])}
        self.database: str = valid.get("database", "default")
        """The database whose transactions jobs join, and which holds the store unless `url` or `app` is set."""
        self.url: str | None = valid.get("url")
        self.app: str | None = valid.get("app")
        self.store: Mapping[str, Any] = valid.get("store", {})
        self.defaults: Mapping[str, Any] = valid.get("defaults", {})
        self.worker: Mapping[str, Any] = valid.get("worker", {})
        self.dashboard: Mapping[str, Any] = valid.get("dashboard", {})
        self.imports: list[str] = [str(name) for name in valid.get("imports", ())]
        self.context: list[object] = list(valid.get("context", ()))
        self.tasks = _entries(valid.get("tasks", {}))
        self.schedules = _entries(valid.get("schedules", {}))
        self.app_options = {name: options[name] for name in APP_OPTIONS if name in options}

    @property
    def in_database(self) -> bool:
        """Whether the store is derived from the `DATABASES` setting."""
        return "url" not in self.options and "app" not in self.options

    def where(self, *keys: str) -> str:
        """Return the place of an option in the settings, for messages."""
        return f"TASKS[{self.alias!r}]['OPTIONS']" + "".join(f"[{key!r}]" for key in keys)

    def propagator(self) -> ContextPropagator | None:
        """Import the variables of the `context` option. Raises `ConfigError` if an entry is not a context variable."""
        try:
            variables: list[Any] = [import_string(each) if isinstance(each, str) else each for each in self.context]
            return ContextPropagator(variables) if variables else None
        except (ImportError, ConfigError) as error:
            raise ConfigError(f"{self.where('context')} is invalid: {error}") from error

    def task_options(self, task: Any, declared: Mapping[str, Any]) -> dict[str, Any]:
        """Return a task's options: its entry in `tasks` overrides its decorator, which overrides `defaults`."""
        own = {**declared, **self.tasks.get(task.module_path, {})}
        merged = with_defaults(own, [self.defaults], is_coroutine=iscoroutinefunction(task.func))
        for name in {"concurrency", "rate"} & (merged.keys() - own.keys()):  # an app refuses one unnamed Limit on two tasks
            limits = merged[name]
            merged[name] = [copy(each) for each in limits] if isinstance(limits, list | tuple) else copy(limits)
        only_own = own.keys() & {"name", *CALL_DEFAULTS}
        return {name: value for name, value in merged.items() if name in TASK_OPTIONS or name in only_own}

    def app_defaults(self) -> Defaults | None:
        """Return `defaults` for the plain tasks of the alias's app, or `None` if it is invalid, which the checks report."""
        options: Any = {name: value for name, value in self.defaults.items() if name in TASK_OPTIONS and name != "version"}
        with suppress(ConfigError):
            return task_factory.checked_defaults(options)
        return None

    def problems(self) -> Iterator[str]:
        """Yield a message for each unknown or malformed option. Imports nothing."""
        misplaced = [name for name in self.options if name in TASK_OPTIONS and name not in APP_OPTIONS]
        yield from unknown_options(
            self.where(), [name for name in self.options if name not in misplaced], (*_TYPES, *APP_OPTIONS)
        )
        for name in misplaced:
            yield f"{self.where(name)} is an option of a task: to set it for all, move it into {self.where('defaults')}."
        yield from unknown_options(self.where("dashboard"), self.dashboard, DASHBOARD_OPTIONS)
        for name, (types, description) in _TYPES.items():
            if name in self.options and not isinstance(self.options[name], types):
                yield f"{self.where(name)} is of type {type(self.options[name]).__name__}: set it to {description}."
        if self.app is not None:
            for name in ("url", "store", "context", *APP_OPTIONS):
                if name in self.options:
                    yield f"{self.where(name)} cannot be combined with 'app': set it where that app is created."
        yield from unknown_options(self.where("defaults"), self.defaults, TASK_OPTIONS)
        for section, known in (("tasks", _ENTRY_OPTIONS), ("schedules", SCHEDULE_OPTIONS)):
            entries = self.options.get(section)
            if not isinstance(entries, Mapping):
                continue
            for name, entry in entries.items():
                if isinstance(name, str) and isinstance(entry, Mapping):
                    yield from unknown_options(self.where(section, name), entry, known)
                else:
                    yield f"{self.where(section, name)} is invalid: use a string as the key and a dict of options as the value."


def misplaced_options(alias: str, params: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each key of an alias that Django would ignore although it is meant for Rota."""
    for name in params:
        if name in ("options", "queues"):
            yield f"TASKS[{alias!r}] has the key {name!r}, which Django ignores: write {name.upper()!r}."
        elif (option := str(name).lower()) in (*_TYPES, *APP_OPTIONS):
            yield f"TASKS[{alias!r}] has the key {name!r}, which Django ignores: move it into 'OPTIONS' as {option!r}."


def unknown_options(where: str, given: Collection[str], known: Collection[str]) -> Iterator[str]:
    """Yield a message for each given name that is not known."""
    for name in given:
        if name not in known:
            similar = get_close_matches(str(name).lower(), list(known), 1)
            advice = f"did you mean {similar[0]!r}?" if similar else f"the options are {', '.join(sorted(known))}."
            advice = (keyword_hint("django declaration", [name]) if "max_attempts" in known else "") or advice
            yield f"{where} has the unknown option {name!r}: {advice}"


def _entries(section: Mapping[Any, Any]) -> dict[str, Mapping[str, Any]]:
    return {name: entry for name, entry in section.items() if isinstance(name, str) and isinstance(entry, Mapping)}
