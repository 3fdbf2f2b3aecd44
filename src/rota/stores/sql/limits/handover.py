"""The queries that pass freed permits to held jobs, in the transaction that records the completions."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.model import ClaimRequest, Completion, Handover
from rota.rules.limits.handover import MAX_DUE_PARTITIONS
from rota.stores.base.dialect import QueryCall
from rota.stores.sql.rows import as_json, claim_bounds


def handover_calls(
    completions: Sequence[Completion], request: ClaimRequest, terms: Handover, now: Micros | None
) -> list[QueryCall]:
    """Return the queries to run after the completions, in place of `release_permits_calls`.

    A separate query locks the partitions first. The handover's statement then takes its snapshot after the locks, and so sees
    every earlier claim in those partitions.
    """
    freed = {partition for completion in completions for partition in completion.permits}
    cooldowns = [(*partition, completion.cooldown_for) for completion in completions for partition in completion.cooldowns]
    locked = freed.union((name, key) for name, key, _ in cooldowns)
    calls: list[QueryCall] = [("lock_partitions", {"partitions": as_json(sorted(locked))})]
    if cooldowns:
        calls.append(("start_cooldown", {"cooldowns": as_json(cooldowns), "now": now}))
    # The partitions of limits that the handover does not cover are marked for a recheck, as usual.
    if others := sorted((name, key) for name, key in freed if name not in terms.limits):
        calls.append(("recheck_partitions", {"partitions": as_json(others), "now": now}))
    handed_over = [(name, key, *terms.limits[name]) for name, key in freed if name in terms.limits]
    if handed_over:
        params = {"worker": request.worker, "queues": list(dict.fromkeys(request.queues)), "limit": request.limit, "now": now}
        limits = {"partitions": as_json(handed_over), "names": list(terms.names), "many": MAX_DUE_PARTITIONS}
        calls.append(("hand_over", params | claim_bounds(request) | limits))
    return calls
