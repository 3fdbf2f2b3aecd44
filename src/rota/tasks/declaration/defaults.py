"""Default options for the tasks of an app, a blueprint or a Django alias, and how they combine with a task's own."""

from __future__ import annotations

import io
import pickle
from collections.abc import Iterable, Mapping
from difflib import get_close_matches
from functools import cached_property
from types import FunctionType
from typing import Any

from rota._utils.celery_hints import celery_hint
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.limits import Limit, key_arguments, limits_of, takes_arguments
from rota.rules.options import CALL_DEFAULTS, check_timeout
from rota.rules.retry import DEFAULT
from rota.rules.retry.policies import Never, policy_of
from rota.tasks.batches import REFUSED_OPTIONS
from rota.tasks.soft_timeout import check_soft_timeout
from rota.tasks.task import CALL_OPTIONS, TaskDefaults

OPTIONS = tuple(TaskDefaults.__annotations__)
_REFUSED = {
    **dict.fromkeys((*CALL_OPTIONS, "connection"), "it is an option of one job, so pass it to task.using(…)"),
    **dict.fromkeys(CALL_DEFAULTS, "set it on a task, or pass it to task.using(…)"),
    "name": "each task needs a name of its own",
    "version": "it counts the changes to one task's steps, so set it on that task",
}


class Defaults:
    """A validated `defaults` option. The caller validates the values that need no function, as for any task."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        if not isinstance(options, Mapping):
            raise ConfigError(f"defaults={brief(options)}: pass a dict of task options, for example {{'timeout': 300}}")
        for name in options:
            if name not in OPTIONS:
                raise _unknown(name)
        self.options = dict(options)
        limits_of("each task", options.get("concurrency"), options.get("rate"))
        if (fair := options.get("fair")) is not None:
            key_arguments("the function of `fair`", fair, "", None, "fair")
        if (soft := options.get("soft_timeout")) is not None:
            timeout = None if options.get("timeout") is None else check_timeout("timeout", options["timeout"])
            check_soft_timeout(soft, timeout, isolated=options.get("isolated", True), is_coroutine=False)

    @cached_property
    def exported(self) -> dict[str, bytes]:
        """The pickled options, for `adopt` in an isolated process."""
        return {name: _pickled(value) for name, value in self.options.items()}


def with_defaults(
    own: Mapping[str, Any], layers: Iterable[Mapping[str, Any]], *, is_coroutine: bool, is_batch: bool = False
) -> dict[str, Any]:
    """Return a task's options, completed from each layer of defaults in turn.

    A default is left out if the task or an earlier layer sets it, or sets an option that excludes it.

    >>> with_defaults({"at_most_once": True}, [{"queue": "mail"}, {"queue": "low", "retry": 5}], is_coroutine=False)
    {'at_most_once': True, 'queue': 'mail'}
    """
    options = dict(own)
    for layer in layers:
        options |= {
            name: value
            for name, value in layer.items()
            if name not in options
            and not (is_batch and name in REFUSED_OPTIONS)
            and not (is_coroutine and name == "soft_timeout")
            and not _is_excluded(name, value, options)
        }
    if is_batch:
        for name in ("fair", "concurrency", "rate"):
            if name not in own and _reads_arguments(options.get(name)):
                raise ConfigError(
                    f"the default for {name} has a function of a task's arguments, but that of a batch takes one item: "
                    f"give the batch its own {name}=, or {name}=None"
                )
    return options


def adopt(exported: Mapping[str, bytes], own: Defaults | None) -> Defaults | None:
    """Return the defaults that a worker has exported. `own` are those of the app that this process has found, if any."""
    known = {} if own is None else own.exported
    if exported == known:
        return own
    options = {}
    for name, data in exported.items():
        try:
            options[name] = own.options[name] if own and known.get(name) == data else pickle.loads(data)  # noqa: S301
        except Exception as error:
            raise ConfigError(
                f"the app's default for {name} cannot be passed to an isolated process: use only functions and classes that "
                "are defined at the top of a module, or run the task with `rota worker --app`"
            ) from error
    adopted = Defaults(options)
    adopted.exported = dict(exported)
    return adopted


def _is_excluded(name: str, value: Any, chosen: Mapping[str, Any]) -> bool:
    match name:
        case "retry":
            return bool(chosen.get("at_most_once"))
        case "at_most_once":
            retry = chosen.get("retry", DEFAULT)
            return bool(value) and retry is not DEFAULT and not isinstance(policy_of(retry), Never)
        case "soft_timeout":
            return chosen.get("isolated") is False or _is_never_raised(value, chosen.get("timeout"))
        case "timeout":
            return _is_never_raised(chosen.get("soft_timeout"), value)
        case _:
            return False


def _is_never_raised(soft: Any, timeout: Any) -> bool:
    return None not in (soft, timeout) and check_timeout("soft_timeout", soft) >= check_timeout("timeout", timeout)


def _reads_arguments(option: object) -> bool:
    if isinstance(option, list | tuple):
        return any(_reads_arguments(each) for each in option)
    return bool(option.key or takes_arguments(option.cost)) if isinstance(option, Limit) else callable(option)


def _unknown(name: object) -> ConfigError:
    if name in _REFUSED:
        return ConfigError(f"{name!r} cannot be in defaults: {_REFUSED[str(name)]}")
    if hint := celery_hint("declaration", [str(name)]):
        return ConfigError(f"defaults has no option {name!r}. {hint}")
    if name in ("retries", "attempts"):  # the nearest name, `retry`, is the delay
        return ConfigError(f"defaults has no option {name!r}: use max_attempts, which includes the first run")
    near = get_close_matches(str(name).lower(), OPTIONS, 1)
    advice = f"did you mean {near[0]!r}?" if near else f"the options are {', '.join(sorted(OPTIONS))}"
    return ConfigError(f"defaults has no option {brief(name)}: {advice}")


class _Pickler(pickle.Pickler):
    """Writes a lambda or a local function as its place in the source, which can be compared but not loaded."""

    def persistent_id(self, value: object) -> str | None:
        if isinstance(value, FunctionType) and "<" in value.__qualname__:
            return f"{value.__code__.co_filename}:{value.__code__.co_firstlineno}"
        return None


def _pickled(value: object) -> bytes:
    try:
        _Pickler(file := io.BytesIO()).dump(value)
    except Exception:  # noqa: BLE001  # `adopt` reports it, if the process needs the value
        return b""
    return file.getvalue()
