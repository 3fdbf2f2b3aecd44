"""The queues that a worker is given: their names, their weights and slots, and those that it leaves out."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from rota.codec.values import brief
from rota.errors import ConfigError
from rota.rules.options import MAX_INT32, check_name, check_queues

QueuesOption = Sequence[str] | Mapping[str, int]
"""The values accepted for a worker's `queues`: names, or the weight of each name."""
SlotsOption = int | Mapping[str | None, int] | Mapping[str, int]
"""The values accepted for a worker's `concurrency`: its slots, or those under `None` and the most for some queues."""
DEFAULT_SLOTS = 8

_WEIGHTED = re.compile(r"(.+?)\s*=\s*([-+.0-9]{1,20})")


class QueueChoice(Struct, frozen=True):
    names: list[str] | None
    """The queues to serve, or `None` for all but the `excluded` ones."""
    weights: Mapping[str, int] = {}
    excluded: list[str] = []

    def serves(self, queue: str) -> bool:
        return queue not in self.excluded if self.names is None else queue in self.names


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


def choose_slots(concurrency: SlotsOption, choice: QueueChoice) -> tuple[int, dict[str, int]]:
    """Validate a worker's option `concurrency`. Return its slots, and those of the queues with fewer. Raises `ConfigError`.

    >>> choose_slots({None: 4, "video": 2, "mail": 4}, QueueChoice(None))
    (4, {'video': 2})
    """
    given = slots_by_queue(concurrency)
    if not _is_count(total := given[None]):
        raise ConfigError(f"concurrency={brief(total)}: must be an integer of at least 1")
    by_queue = {name if name == "*" else check_name("queue", name): slots for name, slots in given.items() if name is not None}
    for queue, slots in by_queue.items():
        if queue == "*":
            problem = "name one queue; the worker's own slots are a plain number, or have the key None"
        elif not _is_count(slots):
            problem = "pass an integer of at least 1, or exclude the queue"
        elif slots > total:
            problem = f"a queue's slots are among the worker's {total}, so raise those too"
        elif not choice.serves(queue):
            problem = "this worker does not serve that queue, so add it to the queues or drop its slots"
        else:
            continue
        raise ConfigError(f"concurrency of {brief(slots)} for the queue {queue!r}: {problem}")
    return total, {queue: slots for queue, slots in by_queue.items() if slots < total}


def slots_by_queue(concurrency: SlotsOption, default: int = DEFAULT_SLOTS) -> dict[str | None, int]:
    """Return the option as a mapping that has the worker's own slots under `None`."""
    slots: dict[str | None, int] = {None: default}
    slots.update(concurrency.items() if isinstance(concurrency, Mapping) else [(None, concurrency)])
    return slots


def read_queues(entries: Sequence[str], declared: Collection[str] = ()) -> tuple[QueuesOption, list[str]]:
    """Parse the entries of `--queues`, each a name or `name=weight`. Return the queues, and a warning for each ambiguous entry.

    A name may itself end in `=3`. An entry is such a name if it is among the `declared` queues or makes no sense as a weight.

    >>> read_queues(["mail=3", "reports"])[0], read_queues(["shard=1", "shard=2"])[0], read_queues(["shard=3=1"])[0]
    ({'mail': 3, 'reports': 1}, ['shard=1', 'shard=2'], ['shard=3'])
    """
    matches = {entry: match for entry in entries if (match := _WEIGHTED.fullmatch(entry))}
    mentions = Counter(match[1] for match in matches.values())
    weighted: dict[str, tuple[str, int]] = {}
    warnings = []
    for entry, match in matches.items():
        name, number = match.groups()
        if entry in declared:
            reason = "a task declares it"
        elif not (number.isdigit() and 1 <= int(number) <= MAX_INT32):
            reason = f"a weight is a whole number from 1 to {MAX_INT32}"
        elif mentions[name] > 1:
            reason = f"{name!r} cannot have several weights"
        elif len(entries) == 1 and name not in declared and not _WEIGHTED.fullmatch(name):
            reason = "a weight needs a second queue"
        else:
            weighted[entry] = (name, int(number))
            continue
        warnings.append(f"--queues: {entry!r} is read as a queue's name, because {reason}. If that is meant, write '{entry}=1'")
    weights = dict(weighted.get(entry, (entry, 1)) for entry in entries)
    only_names = all(weight == 1 and _WEIGHTED.fullmatch(name) for name, weight in weighted.values())
    return list(weights) if only_names else weights, warnings


def write_queues(queues: QueuesOption) -> str:
    """Return the value of `--queues` for these names or weights. Raises `ConfigError` for an invalid weight.

    >>> write_queues({"mail": 3, "reports": 1}), write_queues({"mail": 3}), write_queues(["shard=3", "mail"])
    ('mail=3,reports=1', 'mail', 'shard=3=1,mail')
    """
    if isinstance(queues, Mapping):
        entries = [f"{name}={_check_weight(name, weight)}" for name, weight in queues.items()]
        if len(entries) > 1:
            return ",".join(entries)
    return ",".join(f"{name}=1" if _WEIGHTED.fullmatch(name) else name for name in queues)


def _is_count(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 1


def _check_weight(queue: str, weight: object) -> int:
    if isinstance(weight, bool) or not isinstance(weight, int) or not 1 <= weight <= MAX_INT32:
        raise ConfigError(f"queue {queue!r} has the weight {brief(weight)}: pass a whole number from 1 to {MAX_INT32}")
    return weight
