"""The role `WorkflowStore` on a SQL database."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.clock import Micros
from rota.model import Link, NewJob, State, Waiting
from rota.model.workflows import Joined
from rota.rules.dependencies import DELETED
from rota.stores.base.dialect import Params, Row, Steps
from rota.stores.base.gates import WORKFLOWS
from rota.stores.shared.batches import chunked
from rota.stores.sql.database import Database, Run, run_steps
from rota.stores.sql.gate import require_steps
from rota.stores.sql.insert import add
from rota.stores.sql.links import link_children

_MIN_ID = "00000000-0000-0000-0000-000000000000"


class SqlWorkflows:
    """The part of `SqlStore` that reads links and saves steps."""

    _database: Database

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        start = max(after or ("", -1), (name or "", -1))
        if name is not None and start[0] != name:
            return []
        params = {"job_id": job, "name": start[0], "number": start[1], "limit": limit}
        return [link(row) for row in self._database.read("links" if name is None else "named_links", params)]

    def steps(self, job: str) -> list[Link]:
        return [link(row) for row in self._database.read("steps", {"job_id": job})]

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        params = {"job_id": parent, "before": after or _MIN_ID, "limit": limit}
        return [id for (id,) in self._database.read("followers", params)]

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        return {
            id: Waiting(total, succeeded, finished - succeeded, total - finished)
            for id, total, succeeded, finished in self._database.read("waiting", {"ids": list(ids), "name": name})
        }

    def save_step(
        self,
        worker: str,
        job: str,
        claim: int,
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> bool:
        def save(run: Run) -> bool:
            if not run("lock_claim", _claim(worker, job, claim)):
                return False
            if run("insert_step", {"job_id": job, "name": name, "result": result}):
                run_steps(run, _mark_steps(worker, job, claim))
                for chunk in chunked(children):
                    add(run, chunk, now)
                if children:
                    run_steps(run, link_children(job, name, [child.id for child in children]))
            return True

        return self._database.transaction(save)

    def prepare_steps(self, worker: str, job: str, claim: int) -> None:
        """Do the part of `join_steps` that takes locks."""
        self._database.transaction(lambda run: run_steps(run, _mark_steps(worker, job, claim)))

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        self._database.transaction(lambda run: run("reset_attempts", _claim(worker, job, claim)))


def join_steps(worker: str, job: str, claim: int, links: Sequence[tuple[str, str]], *, prepared: bool) -> Steps[Joined]:
    """Save steps, by name and value, in the caller's transaction. The result is that of the last.

    The job is not locked, so its lease can be lost before the commit. The primary key still lets only one attempt commit.
    """
    if not (yield "holds_claim", _claim(worker, job, claim)):
        return Joined.LOST
    if not prepared:
        yield from _mark_steps(worker, job, claim)
    inserted: list[Row] = []
    for name, result in links:
        inserted = yield "insert_step", {"job_id": job, "name": name, "result": result}
    return Joined.SAVED if inserted else Joined.EXISTS


def has_written_steps() -> Steps[bool]:
    """Return whether the caller's transaction may have written anything."""
    return bool((yield "has_written", {}))


def _mark_steps(worker: str, job: str, claim: int) -> Steps[None]:
    yield "mark_steps", _claim(worker, job, claim)
    yield from require_steps(WORKFLOWS)


def _claim(worker: str, job: str, claim: int) -> Params:
    return {"ids": [job], "worker": worker, "number": claim}


def link(row: Row) -> Link:
    """Convert a link's row. Only a link that has ended has an outcome, and the lack of one then means a deleted parent."""
    job, name, n, parent, strict, output, stage, outcome, result, reason = row
    if stage not in ("ended", "counted"):
        return Link(job, name, n, parent, bool(strict), bool(output))
    if outcome is None:
        outcome, reason = State.CANCELLED, DELETED
    return Link(job, name, n, parent, bool(strict), bool(output), State(outcome), result, reason)
