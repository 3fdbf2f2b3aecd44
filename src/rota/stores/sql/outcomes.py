"""The roles of `rota.stores.base.outcomes` on a SQL database."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from rota._utils.clock import Micros
from rota.model import Changed, Count, KeptOutcome, NewJob, State, Transition
from rota.rules.dependencies import MISSING
from rota.stores.base.dialect import Row
from rota.stores.shared.batches import chunked
from rota.stores.sql import transitions
from rota.stores.sql.database import Database, Run, run_steps
from rota.stores.sql.insert import add
from rota.stores.sql.links import link_children
from rota.stores.sql.settle import settle_if_pending

_KEPT_PAGE = 1_000
_MAX_KEPT_PAGES = 50


class SqlOutcomes:
    """The part of `SqlStore` that keeps links true when jobs are retried or pruned."""

    _database: Database
    _last_kept = ""
    """Where the next search for unused kept outcomes begins."""

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        return next(map(kept_outcome, self._database.read("kept_outcomes", {"ids": [parent]})), None)

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        def replace(run: Run) -> bool:
            if not run("lock_claim", {"ids": [job], "worker": worker, "number": claim}):
                return False
            missing = run("missing_children", {"job_id": job, "name": name, "reason": MISSING})
            new = {n: children[n] for (n,) in missing if n in children}
            for chunk in chunked(list(new.values())):
                add(run, chunk, now)
            run_steps(run, link_children(job, name, [child.id for child in new.values()], new))
            return True

        return self._database.transaction(replace)

    def followed(self, ids: Sequence[str]) -> list[str]:
        return [id for (id,) in self._database.read("followed", {"ids": list(ids)})]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        found = self._database.read("unsettled_counts", {"now": now})
        return [Count(queue, task, State.SCHEDULED, jobs, since) for queue, task, jobs, since in found]

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        changes = self._database.transaction(lambda run: transitions.change(run, Transition.RETRY, ids, now, only, fresh=True))
        settle_if_pending(self._database, now)
        return [changes[job] for job in ids]

    def _prune_kept_outcomes(self) -> None:
        """Delete kept outcomes whose last follower is gone. A call stops at a page without any, and the next goes on there.

        They cannot be deleted with that follower, because a trigger deletes the links of a job that is not kept.
        """
        for _ in range(_MAX_KEPT_PAGES):
            page = self._database.read("kept_page", {"name": self._last_kept, "limit": _KEPT_PAGE})
            self._last_kept = page[-1][0] if len(page) == _KEPT_PAGE else ""
            if unused := [name for name, followed in page if not followed]:
                self._database.send([("delete_kept", {"names": unused})], durable=False)
            if not (unused and self._last_kept):
                return


def kept_outcome(row: Row) -> KeptOutcome:
    id, task, state, result, reason = row
    return KeptOutcome(id, task, State(state), result, reason)
