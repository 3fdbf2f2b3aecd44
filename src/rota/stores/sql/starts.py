"""The role `StartStore` on a SQL database."""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter

from rota.model import Start, StartResult
from rota.stores.base.dialect import Call
from rota.stores.base.gates import AT_MOST_ONCE
from rota.stores.sql.database import Database, run_steps
from rota.stores.sql.gate import require_steps
from rota.stores.sql.rows import as_json


class SqlStarts:
    """The part of `SqlStore` that records starts."""

    _database: Database

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        # Of two claims of one job, only the later can be current.
        entries = {start.id: (start.claim, start.at_most_once) for start in sorted(starts, key=attrgetter("claim"))}
        call: Call = ("record_starts", {"worker": worker, "ids": list(entries), "entries": as_json(entries)})
        if any(start.at_most_once for start in starts):
            owned, [[needs]] = self._database.send([call, ("needs", {})])
            if owned and needs < AT_MOST_ONCE.schema:
                self._database.transaction(lambda run: run_steps(run, require_steps(AT_MOST_ONCE)))
        else:
            [owned] = self._database.send([call], durable=False)
        results = {(id, claim): StartResult.RECORDED if first == claim else StartResult.REPEATED for id, claim, first in owned}
        return [results.get((start.id, start.claim), StartResult.LOST) for start in starts]
