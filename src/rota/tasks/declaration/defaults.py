"""Validates the `defaults` option of an app, a blueprint or a Django alias."""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Any

from rota._utils.celery_hints import celery_hint
from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.limits import key_arguments, limits_of
from rota.rules.options import CALL_DEFAULTS, check_timeout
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
        self.pickled: dict[str, bytes] | None = None
        """The options as they are passed to an isolated process, once `isolation/task_defaults.py` has needed them."""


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
