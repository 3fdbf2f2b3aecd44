"""Completes a task's own options from the defaults of its blueprint, app or Django alias."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from rota.errors import ConfigError
from rota.rules.limits import Limit, takes_arguments
from rota.rules.options import check_timeout
from rota.rules.retry import DEFAULT
from rota.rules.retry.policies import Never, policy_of
from rota.tasks.batches import REFUSED_OPTIONS


def with_defaults(
    own: Mapping[str, Any], layers: Iterable[Mapping[str, Any]], *, is_coroutine: bool, is_batch: bool = False
) -> dict[str, Any]:
    """Return a task's options, completed from each layer of defaults in turn.

    A default is left out if the task or an earlier layer sets it, or sets an option that excludes it.

    >>> with_defaults({"at_most_once": True}, [{"queue": "mail"}, {"queue": "low", "retry": 5}], is_coroutine=False)
    {'at_most_once': True, 'queue': 'mail'}
    """
    unsupported: set[str] = set()
    if is_batch:
        unsupported.update(REFUSED_OPTIONS)
    if is_coroutine:
        unsupported.add("soft_timeout")
    options = dict(own)
    for layer in layers:
        options |= {
            name: value
            for name, value in layer.items()
            if name not in options and name not in unsupported and not _is_excluded(name, value, options)
        }
    if is_batch:
        for name in ("fair", "concurrency", "rate"):
            if name not in own and _reads_arguments(options.get(name)):
                raise ConfigError(
                    f"the default for {name} has a function of a task's arguments, but that of a batch takes one item: "
                    f"give the batch its own {name}=, or {name}=None"
                )
    return options


def _is_excluded(name: str, value: Any, chosen: Mapping[str, Any]) -> bool:
    """Return whether this default contradicts an option that is already chosen."""
    match name:
        case "retry" | "pausable":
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
    """Return whether the timeout would end an attempt before its soft timeout."""
    return None not in (soft, timeout) and check_timeout("soft_timeout", soft) >= check_timeout("timeout", timeout)


def _reads_arguments(option: object) -> bool:
    """Return whether a value of `fair`, `concurrency` or `rate` has a function of a job's arguments."""
    if isinstance(option, list | tuple):
        return any(_reads_arguments(each) for each in option)
    return bool(option.key or takes_arguments(option.cost)) if isinstance(option, Limit) else callable(option)
