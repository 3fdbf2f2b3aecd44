"""Checks the options of a task, completes them from the defaults, and makes the `Task`."""

from __future__ import annotations

from collections.abc import Callable, Collection
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from rota._utils.lazy_modules import LazyModule
from rota._utils.signatures import read_signature
from rota._utils.text import safe_repr
from rota.app.client import Client
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.limits import unnamed_limits
from rota.rules.logs import check_mode
from rota.rules.options import (
    Options,
    check_attempts,
    check_expires,
    check_flag,
    check_name,
    check_priority,
    check_timeout,
    with_call_defaults,
)
from rota.rules.retry import DEFAULT
from rota.rules.settings import check_task_strict_steps, task_retention
from rota.rules.versions import check_version
from rota.tasks.batches import BatchTask, is_item_function
from rota.tasks.declaration.decorators import is_coroutine_function
from rota.tasks.declaration.keys import FairKey, SequenceName, UniqueKey
from rota.tasks.declaration.names import name_of
from rota.tasks.limits.registry import declared_limits
from rota.tasks.soft_timeout import check_soft_timeout
from rota.tasks.task import Task, TaskDefaults, check_function, check_isolated

if TYPE_CHECKING:
    from rota.rules.retry import policies as retry_policies
    from rota.tasks.declaration import defaults as task_defaults
    from rota.tasks.declaration import inheritance
else:
    inheritance = LazyModule("rota.tasks.declaration.inheritance")
    task_defaults = LazyModule("rota.tasks.declaration.defaults")
    retry_policies = LazyModule("rota.rules.retry.policies")


class TaskFactory:
    """Makes tasks. `builtin_defaults` has every option of `Rota.task`, with the default in its signature."""

    def __init__(self, builtin_defaults: dict[str, Any]) -> None:
        self._builtin_defaults = builtin_defaults

    def check(self, options: dict[str, Any]) -> None:
        """Validate the options of a task as far as that needs no function. Raises `ConfigError`."""
        self._maker(options)

    def checked_defaults(self, defaults: TaskDefaults | None) -> task_defaults.Defaults | None:
        """Validate the `defaults` of an app or a blueprint. Raises `ConfigError`."""
        if defaults is None or defaults == {}:
            return None
        checked = task_defaults.Defaults(defaults)
        self.check(checked.options)
        return checked

    def new_task(
        self, client: Client, function: Callable[..., Any], given: dict[str, Any], *defaults: task_defaults.Defaults | None
    ) -> Task[..., Any, Any]:
        """Return a task with these options. Earlier `defaults` win over later ones. Raises `ConfigError`."""
        check_function(function)
        options = given
        if layers := [each.options for each in defaults if each is not None]:
            is_coroutine = is_coroutine_function(function)
            is_batch = is_item_function(function)
            options = inheritance.with_defaults(given, layers, is_coroutine=is_coroutine, is_batch=is_batch)
        try:
            task = self._maker(options)(client, function)
            if layers and task.isolated:
                check_isolated(task)
        except ConfigError as error:
            if inherited := [name for name in options if name not in given]:
                error.add_note(f"{brief(function)} does not set these options, so `defaults` does: {', '.join(inherited)}")
            raise
        for option in ("key", "sequence"):
            _check_constant(task, option, options.get(option))
        task._retry_mistake = self._retry_mistake(task.name if "retry" in given else "defaults", options)
        task._needs_result = task.keep_result and "keep_result" in given
        task._sets_priority = "priority" in options
        task._unnamed_limits = unnamed_limits(given.get("concurrency"), given.get("rate"))
        return task

    def _retry_mistake(self, subject: str, options: dict[str, Any]) -> str | None:
        if options.get("retry", DEFAULT) is DEFAULT:
            return None
        default_attempts = None if "max_attempts" in options else self._builtin_defaults["max_attempts"]
        mistake = retry_policies.retry_mistake(options["retry"], default_attempts)
        return None if mistake is None else f"{subject}: {mistake}"

    def _maker(self, given: dict[str, Any]) -> Callable[[Client, Callable[..., Any]], Task[..., Any, Any]]:
        """Validate the options that need no function, and return what makes the task from a function."""
        chosen = SimpleNamespace(**self._builtin_defaults | given)
        options = Options(
            queue=check_name("queue", chosen.queue),
            priority=check_priority(chosen.priority),
            max_attempts=check_attempts(chosen.max_attempts),
            expires=None if chosen.expires is None else check_expires(chosen.expires),
        )
        options = with_call_defaults(options, given)
        policy = DEFAULT if chosen.retry is DEFAULT else retry_policies.policy_of(chosen.retry)
        if check_flag("at_most_once", chosen.at_most_once):
            if chosen.retry is not DEFAULT and not isinstance(policy, retry_policies.Never):
                raise ConfigError(
                    f"retry={safe_repr(chosen.retry)} contradicts at_most_once=True: omit retry, and raise rota.Retry in the "
                    "task where another attempt is safe"
                )
            policy = retry_policies.never
        timeout = None if chosen.timeout is None else check_timeout("timeout", chosen.timeout)
        if chosen.name is not None:
            check_name("task", chosen.name)
        check_flag("keep_result", chosen.keep_result)
        check_flag("isolated", chosen.isolated)
        check_task_strict_steps(chosen.strict_steps)
        if check_flag("pausable", chosen.pausable) and chosen.at_most_once:
            raise ConfigError(
                "pausable=True contradicts at_most_once=True, because a paused job starts again: set one of them to False"
            )
        check_mode(chosen.job_logs)
        check_version(chosen.version)
        retention = task_retention(chosen.keep_succeeded, chosen.keep_failed, chosen.keep_cancelled)

        def make(client: Client, function: Callable[..., Any]) -> Task[..., Any, Any]:
            name = check_name("task", name_of(function) if chosen.name is None else chosen.name)
            is_coroutine = is_coroutine_function(function)
            soft_timeout = None
            if chosen.soft_timeout is not None:
                soft_timeout = check_soft_timeout(
                    chosen.soft_timeout, timeout, isolated=chosen.isolated, is_coroutine=is_coroutine
                )
            is_limited = chosen.concurrency is not None or chosen.rate is not None
            return (BatchTask if is_item_function(function) else Task)(
                client,
                function,
                name,
                options,
                policy=policy,
                timeout=timeout,
                keep_result=chosen.keep_result,
                isolated=chosen.isolated,
                is_coroutine=is_coroutine,
                limits=declared_limits(name, function, chosen.concurrency, chosen.rate) if is_limited else (),
                at_most_once=chosen.at_most_once,
                soft_timeout=soft_timeout,
                fair=None if chosen.fair is None else FairKey(name, function, chosen.fair),
                strict_steps=chosen.strict_steps,
                pausable=chosen.pausable,
                job_logs=chosen.job_logs,
                version=chosen.version,
                retention=retention,
                unique_key=UniqueKey(name, function, chosen.key) if options.computes_key else None,
                sequence=SequenceName(name, function, chosen.sequence) if options.computes_sequence else None,
            )

        return make


def check_limits_are_own(task: Task[..., Any, Any], declared: Collection[Task[..., Any, Any]]) -> None:
    """Refuse a `Limit` without a name that another task has too: it looks shared, but is not."""
    for limit in task._unnamed_limits:
        for other in declared:
            if other.name != task.name and any(limit is own for own in other._unnamed_limits):
                raise ConfigError(
                    f"{other.name} and {task.name} have the same Limit({limit.size!r}), but it has no name, so each task "
                    "would get all of it: to share it, add name=…; otherwise give each task a Limit of its own"
                )


def _check_constant(task: Task[..., Any, Any], option: str, key: object) -> None:
    """Refuse `key="url"` beside a parameter `url`: it looks like the argument, but is one key for all jobs."""
    if not isinstance(key, str):
        return
    try:
        parameters = read_signature(task.function).parameters
    except (TypeError, ValueError, NameError):  # the first enqueue reports a signature that cannot be read
        return
    if key in parameters:
        raise ConfigError(
            f"{task.name}: {option}={key!r} would be one {option} for all its jobs, whatever their argument {key}: write "
            f"{option}=lambda {key}: {key} for a {option} per value, or {option}=lambda {key}: {key!r} for a single {option}"
        )
