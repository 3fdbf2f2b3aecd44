"""The operations of `RedisStore` for pruning."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping

from msgspec import json, msgpack

from rota._utils.clock import Micros, monotonic
from rota.model import FINAL, RepairProgress, State
from rota.model.admin import PrunePosition, PruneRule
from rota.stores.redis import records
from rota.stores.redis.client import MAX_PER_SCRIPT
from rota.stores.redis.feature import RedisFeature
from rota.stores.redis.jobs import transitions
from rota.stores.redis.jobs.transitions import decode_counts
from rota.stores.redis.keys import store as keys
from rota.stores.redis.limits import store as limits
from rota.stores.redis.repair import Repair

_MAINTENANCE_INTERVAL = 10.0
"""Seconds between checks for damage and unused partitions while pruning works through a backlog."""
_pruned_tasks = msgpack.Decoder(tuple[int, bool, Micros, int]).decode


class RedisRetention(RedisFeature):
    _repair: Repair
    _maintain_by = 0.0
    """The monotonic time at which maintenance is due even if pruning is behind."""

    def prune(self, ages: Mapping[State, Micros], limit: int, now: Micros | None = None) -> dict[State, int]:
        deleted = transitions.prune(self._ready(), ages, limit, now)
        is_behind = 0 < limit <= sum(deleted.values())
        # Maintenance takes more round trips than the batch of jobs, so it runs only at intervals while there is a backlog.
        if not is_behind or monotonic() >= self._maintain_by:
            self._maintain_by = monotonic() + _MAINTENANCE_INTERVAL
            limits.prune_partitions(self._client, now)
            keys.prune(self._client, now)
            self._repair.advance(now)
        return deleted

    def repair(self, now: Micros | None = None) -> Generator[RepairProgress, None, None]:
        self._ready()
        return self._repair.run_to_end(now)

    def retentions(self) -> dict[str, dict[State, Micros]]:
        found = self._ready().send(b"HGETALL", self._client.key("task_retention"))
        assert isinstance(found, list)
        return {name.decode(): records.retention(text) for name, text in zip(found[::2], found[1::2], strict=True)}

    def prune_tasks(
        self,
        rule: PruneRule,
        since: Micros,
        limit: int,
        now: Micros | None = None,
        *,
        dry_run: bool = False,
        out_of_time: Callable[[], bool] | None = None,
    ) -> tuple[int, Micros]:
        tasks = dict.fromkeys(rule.tasks, True)  # in Lua, a set is a table whose values are true
        total = offset = 0
        more = True
        while more and total < limit:
            rule_arguments = (since, tasks, rule.others, dry_run, limit - total)
            reply = self._ready().run("prune", rule.state.value, rule.age, MAX_PER_SCRIPT, offset, *rule_arguments, now=now)
            # The next call continues at the finish time `since`, after the first `offset` jobs with that time.
            count, more, since, offset = _pruned_tasks(reply)
            total += count
            if out_of_time and out_of_time():
                break
        return total, since

    def prune_positions(self) -> dict[str, PrunePosition]:
        found = self._ready().send(b"GET", self._client.key("pruning"))
        return json.decode(found, type=dict[str, PrunePosition]) if isinstance(found, bytes) else {}

    def save_prune_positions(self, positions: Mapping[str, PrunePosition]) -> None:
        self._ready().run("save_prune_positions", json.encode(positions).decode())

    def prunable(self, ages: Mapping[State, Micros], now: Micros | None = None) -> dict[State, int]:
        client = self._ready()
        wanted = [(state, age) for state, age in ages.items() if state in FINAL]
        counts = decode_counts(client.run("prunable", [(state.value, age) for state, age in wanted], now=now))
        return dict(zip([state for state, _ in wanted], counts, strict=True))
