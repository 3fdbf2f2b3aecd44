"""The operations of `SqlStore` for dependencies and sequences."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.model import Count, JobRow, KeptOutcome, Link, State, Waiting
from rota.model.workflows import VERSION_LINK, Head, SequenceBacklog, SequencePosition, SequenceSample
from rota.stores.sql import rows
from rota.stores.sql.feature import MIN_ID, SqlFeature
from rota.stores.sql.previews import SqlReader
from rota.stores.sql.steps import save


class SqlDependencies(SqlFeature):
    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        if name == VERSION_LINK:
            return save.version_links(self._database.read, job)
        return SqlReader(self._database).links(job, limit, name, after)

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        params = {"job_id": parent, "before": after or MIN_ID, "limit": limit}
        return [id for (id,) in self._database.read("followers", params)]

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        return {
            id: Waiting(total, succeeded, finished - succeeded, total - finished)
            for id, total, succeeded, finished in self._database.read("waiting", {"ids": list(ids), "name": name})
        }

    def blocking_halted(self, limit: int) -> list[str]:
        return [id for (id,) in self._database.read("blocking_halted", {"limit": limit})]

    def halted_job(self, sequence: str) -> JobRow | None:
        return next(map(rows.job, self._database.read("halted_job", {"name": sequence})), None)

    def sequence_backlogs(self, limit: int) -> SequenceSample:
        found = self._database.read("first_sequences", {"limit": limit + 1})
        is_partial = len(found) > limit
        if is_partial:
            found = self._database.read("due_sequences", {"limit": limit}) + found
        backlogs = {
            name: SequenceBacklog(Head(id, queue, task, State(state), attempt, due), jobs, *next_job)
            for name, id, queue, task, state, attempt, due, jobs, *next_job in found
            if jobs > 0
        }
        return SequenceSample(list(backlogs.values())[:limit], is_partial)

    def sequence_position(self, job: str) -> SequencePosition | None:
        found = self._database.read("sequence_position", {"job_id": job})
        return SequencePosition(*found[0]) if found else None

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        return next(map(save.kept_outcome, self._database.read("kept_outcomes", {"ids": [parent]})), None)

    def followed(self, ids: Sequence[str]) -> list[str]:
        return [id for (id,) in self._database.read("followed", {"ids": list(ids)})]

    def unfinished_followers(self, ids: Sequence[str], limit: int) -> list[tuple[str, str]]:
        return [(parent, id) for parent, id in self._database.read("unfinished_followers", {"ids": list(ids), "limit": limit})]

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        found = self._database.read("unsettled_counts", {"now": now})
        return [Count(queue, task, State.SCHEDULED, jobs, since) for queue, task, jobs, since in found]
