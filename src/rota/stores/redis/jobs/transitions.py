"""Cancels, retries, edits, deletes and prunes jobs in batches of one script call each."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Changed, Edit, State, Transition
from rota.model.admin import PruneRule
from rota.model.workflows import Restart
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import compact_id, exact_digits

_STEP = 250
"""Jobs changed per script call. Changing a job takes longer than reading it."""

_state_changes = msgpack.Decoder(list[tuple[State | None, State | None]]).decode
_state_change = msgpack.Decoder(tuple[State | None, State | None] | None).decode
_pruned_tasks = msgpack.Decoder(tuple[int, bool, Micros, int]).decode
_pruned = msgpack.Decoder(tuple[int, bool, int]).decode
_counts = msgpack.Decoder(list[int]).decode


def change(
    client: Client, transition: Transition, ids: Sequence[str], now: Micros | None, only: Collection[State], fresh: bool = False
) -> list[Changed]:
    """`Store.change`. Each batch is atomic. If the store becomes unavailable between batches, the call can be repeated."""
    if transition not in (Transition.CANCEL, Transition.RETRY, Transition.DELETE):
        raise ValueError(f"{transition} is not a change that can be requested: use cancel, retry or delete")
    changes: dict[str, Changed] = {}
    # Retried jobs rejoin their sequences oldest first, or a job could stand ahead of its own parent. Others are removed newest
    # first, so that a follower is gone before the removal of its parent could start it.
    ordered = _oldest_first(client, ids) if transition is Transition.RETRY else sorted(set(ids), reverse=True)
    for batch in batched(ordered, _STEP):
        compact, last = [compact_id(id) for id in batch], batch[-1] == ordered[-1]
        reply = client.run("change", transition.value, compact, _states(only), fresh, last, now=now)
        changes |= _changes(batch, reply)
    return [changes[id] for id in ids]


def retry_from(client: Client, id: str, restart: Restart, now: Micros | None, only: Collection[State]) -> Changed | None:
    """`ExtendedStore.retry_from`."""
    fields = (restart.claim, restart.names, restart.items, restart.signals)
    reply = client.run("retry_from", compact_id(id), _states(only), *fields, now=now)
    states = _state_change(reply)
    return None if states is None else Changed(id, *states)


def edit(client: Client, wanted: Edit, ids: Sequence[str], now: Micros | None, only: Collection[State]) -> list[Changed]:
    """`Store.edit`, batched like `change`."""
    fields = (wanted.priority, wanted.queue, wanted.run_at, wanted.delay, exact_digits(wanted.run_at))
    changes: dict[str, Changed] = {}
    for batch in batched(dict.fromkeys(ids), _STEP):
        reply = client.run("edit", [compact_id(id) for id in batch], _states(only), *fields, now=now)
        changes |= _changes(batch, reply)
    return [changes[id] for id in ids]


def set_arguments(client: Client, id: str, expected: str, args: str) -> bool:
    """`ExtendedStore.set_arguments`."""
    return msgpack.decode(client.run("set_arguments", compact_id(id), expected, args), type=bool)


def prune(client: Client, ages: Mapping[State, Micros], limit: int, now: Micros | None) -> dict[State, int]:
    """The part of `Store.prune` that deletes jobs.

    A busy server takes turns between its clients, so a script must delete as many jobs as a worker's script can finish.
    """
    deleted, left = dict.fromkeys(ages, 0), limit
    for state, age in ages.items():
        offset = 0
        while state in FINAL and left > 0:
            count, more, halted = _pruned(client.run("prune", state.value, age, min(left, MAX_PER_SCRIPT), offset, now=now))
            offset += halted
            deleted[state] += count
            left -= count
            if not more:
                break
    return deleted


def prune_tasks(
    client: Client, rule: PruneRule, since: Micros, limit: int, now: Micros | None, dry_run: bool
) -> tuple[int, Micros]:
    """`ExtendedStore.prune_tasks`."""
    total, offset, more, tasks = 0, 0, True, dict.fromkeys(rule.tasks, True)
    while more and total < limit:
        terms = (since, tasks, rule.others, dry_run, limit - total)
        reply = client.run("prune", rule.state.value, rule.age, MAX_PER_SCRIPT, offset, *terms, now=now)
        count, more, since, offset = _pruned_tasks(reply)
        total += count
    return total, since


def prunable(client: Client, ages: Mapping[State, Micros], now: Micros | None) -> dict[State, int]:
    """`Store.prunable`."""
    wanted = [(state, age) for state, age in ages.items() if state in FINAL]
    counts = _counts(client.run("prunable", [(state.value, age) for state, age in wanted], now=now))
    return dict(zip([state for state, _ in wanted], counts, strict=True))


def _oldest_first(client: Client, ids: Sequence[str]) -> list[str]:
    """Sort jobs by the store's clock at their insert. Their ids follow the clocks of the hosts that enqueued them."""
    unique = list(set(ids))
    if len(unique) == 1:
        return unique
    times = [at for batch in batched(map(compact_id, unique)) for at in _counts(client.run("created", batch))]
    return [id for _, id in sorted(zip(times, unique, strict=True))]


def _states(only: Collection[State]) -> list[str] | None:
    return [state.value for state in only] or None


def _changes(ids: Sequence[str], reply: bytes) -> dict[str, Changed]:
    return {id: Changed(id, before, after) for id, (before, after) in zip(ids, _state_changes(reply), strict=True)}
