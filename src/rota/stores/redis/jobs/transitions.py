"""Cancels, retries, edits, deletes and prunes jobs in batches of one script call each."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from msgspec import msgpack

from rota._utils.clock import Micros
from rota.model import FINAL, Changed, Edit, State, Transition
from rota.stores.redis.client import MAX_PER_SCRIPT, Client, batched
from rota.stores.redis.records import compact_id, exact_digits

_STEP = 250
"""Jobs changed per script call. Changing a job takes longer than reading it."""

_state_changes = msgpack.Decoder(list[tuple[State | None, State | None]]).decode
_pruned = msgpack.Decoder(tuple[int, bool, int]).decode
decode_counts = msgpack.Decoder(list[int]).decode


def change(
    client: Client, transition: Transition, ids: Sequence[str], now: Micros | None, only: Collection[State], fresh: bool = False
) -> list[Changed]:
    """`Store.change`. Each batch is atomic. If the store becomes unavailable between batches, the call can be repeated."""
    if transition not in (Transition.CANCEL, Transition.RETRY, Transition.DELETE):
        raise ValueError(f"{transition} is not a change that can be requested: use cancel, retry or delete")
    changes: dict[str, Changed] = {}
    # Retried jobs rejoin their sequences oldest first, because otherwise a job could stand ahead of its own parent. Jobs are
    # cancelled or deleted newest first, so that a follower is gone before the removal of its parent could start it.
    ordered = _oldest_first(client, ids) if transition is Transition.RETRY else sorted(set(ids), reverse=True)
    for batch in batched(ordered, _STEP):
        compact = [compact_id(id) for id in batch]
        is_last_batch = batch[-1] == ordered[-1]  # the last call also settles the links whose parents have ended
        reply = client.run("change", transition.value, compact, state_values(only), fresh, is_last_batch, now=now)
        changes |= _changes(batch, reply)
    return [changes[id] for id in ids]


def edit(client: Client, wanted: Edit, ids: Sequence[str], now: Micros | None, only: Collection[State]) -> list[Changed]:
    """`Store.edit`, batched like `change`."""
    fields = (wanted.priority, wanted.queue, wanted.run_at, wanted.delay, exact_digits(wanted.run_at))
    changes: dict[str, Changed] = {}
    for batch in batched(dict.fromkeys(ids), _STEP):
        reply = client.run("edit", [compact_id(id) for id in batch], state_values(only), *fields, now=now)
        changes |= _changes(batch, reply)
    return [changes[id] for id in ids]


def prune(client: Client, ages: Mapping[State, Micros], limit: int, now: Micros | None) -> dict[State, int]:
    """The part of `Store.prune` that deletes jobs.

    A busy server runs one script of each client in turn. To keep up with a worker, one prune script must therefore delete as
    many jobs as one of the worker's scripts can finish.
    """
    deleted = dict.fromkeys(ages, 0)
    left = limit
    for state, age in ages.items():
        offset = 0
        while state in FINAL and left > 0:
            count, more, halted = _pruned(client.run("prune", state.value, age, min(left, MAX_PER_SCRIPT), offset, now=now))
            offset += halted  # these jobs stay, so the next call starts after them
            deleted[state] += count
            left -= count
            if not more:
                break
    return deleted


def _oldest_first(client: Client, ids: Sequence[str]) -> list[str]:
    """Sort jobs by the time of their insert, on the store's clock.

    The order of the ids would not do, because ids follow the clocks of the hosts that enqueued the jobs.
    """
    unique = list(set(ids))
    if len(unique) == 1:
        return unique
    times: list[Micros] = []
    for batch in batched(map(compact_id, unique)):
        times += decode_counts(client.run("created", batch))  # the decoder takes any list of integers
    return [id for _, id in sorted(zip(times, unique, strict=True))]


def state_values(only: Collection[State]) -> list[str] | None:
    """Encode the eligible states for a script, which takes nil for any state."""
    return [state.value for state in only] or None


def _changes(ids: Sequence[str], reply: bytes) -> dict[str, Changed]:
    return {id: Changed(id, before, after) for id, (before, after) in zip(ids, _state_changes(reply), strict=True)}
