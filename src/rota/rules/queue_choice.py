"""The queues that a worker is given: their names, their weights, and those that it leaves out."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import MAX_INT32, check_name, check_queues

QueuesOption = Sequence[str] | Mapping[str, int]
"""The values accepted for a worker's `queues`: names, or the weight of each name."""

_WEIGHTED = re.compile(r"(.+?)\s*=\s*([-+.0-9]{1,20})")


class QueueChoice(Struct, frozen=True):
    names: list[str] | None
    """The queues to serve, or `None` for all but the `excluded` ones."""
    weights: Mapping[str, int] = {}
    excluded: list[str] = []


def choose_queues(queues: QueuesOption | None, exclude: Sequence[str] | None) -> QueueChoice:
    """Validate a worker's options `queues` and `exclude_queues`. Raises `ConfigError`.

    >>> choose_queues({"mail": 3, "video": 1}, ["video"])
    QueueChoice(names=['mail'], weights={'mail': 3}, excluded=[])
    """
    if exclude is not None and (isinstance(exclude, str) or not isinstance(exclude, Iterable)):
        raise ConfigError(f"exclude_queues={brief(exclude)}: pass a list of names")
    excluded = list(dict.fromkeys(check_name("queue", name) for name in exclude or ()))
    if (given := check_queues(list(queues) if isinstance(queues, Mapping) else queues)) is None:
        return QueueChoice(None, excluded=excluded)
    if not given:
        raise ConfigError("queues=[]: name the queues to serve, or leave it out to serve all")
    if not (names := [name for name in given if name not in excluded]):
        raise ConfigError(f"every queue of this worker is excluded ({', '.join(given)}): leave it at least one")
    if not isinstance(queues, Mapping):
        return QueueChoice(names)
    return QueueChoice(names, {name: _check_weight(name, queues[name]) for name in names})


def read_queues(entries: Iterable[str]) -> QueuesOption:
    """Parse the entries of `--queues`, each a name or `name=weight`. Raises `ConfigError` for an invalid weight.

    >>> read_queues(["mail=3", "reports"]), read_queues(["mail", "region=eu"])
    ({'mail': 3, 'reports': 1}, ['mail', 'region=eu'])
    """
    found = {entry: _WEIGHTED.fullmatch(entry) for entry in entries}
    if not any(found.values()):
        return list(found)
    pairs = [(match[1], match[2]) if match else (entry, "1") for entry, match in found.items()]
    return {name: _check_weight(name, int(text) if text.isdigit() else text) for name, text in pairs}


def _check_weight(queue: str, weight: object) -> int:
    if isinstance(weight, bool) or not isinstance(weight, int) or not 1 <= weight <= MAX_INT32:
        raise ConfigError(f"queue {queue!r} has the weight {brief(weight)}: pass a whole number from 1 to {MAX_INT32}")
    return weight
