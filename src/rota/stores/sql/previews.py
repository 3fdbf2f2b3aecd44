"""Reads jobs and links from a SQL database, whole or with only the beginning of each large value."""

from __future__ import annotations

from collections.abc import Sequence

from rota.model import Filter, JobRow, Link, State
from rota.stores.sql import rows
from rota.stores.sql.database import Database
from rota.stores.sql.steps import save


class SqlReader:
    """Reads jobs and links.

    `suffix` is added to the names of the queries. Without one, values are read whole. With `queries.PREVIEW`, only their
    beginning is read. `queries.DETAIL` reads a longer beginning, and works only for `get`.
    """

    def __init__(self, database: Database, suffix: str = "") -> None:
        self._database = database
        self._suffix = suffix

    def get(self, ids: Sequence[str]) -> list[JobRow]:
        return [rows.listed_job(row) for row in self._database.read("get" + self._suffix, {"ids": list(ids)})]

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        if which.key is not None:
            query = "find_key"
        elif which.states == (State.FAILED,):
            query = "find_failed"
        else:
            query = "find"
        found = self._database.read(query + self._suffix, rows.find_params(which, limit, before))
        return [rows.listed_job(row) for row in found]

    def latest(self, state: State, limit: int) -> list[JobRow]:
        found = self._database.read("latest" + self._suffix, {"state": state.value, "limit": limit})
        return [rows.listed_job(row) for row in found]

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        # Links are ordered by name and number, and numbers begin at 0. So this position lies before the first wanted link.
        before_first = (name or "", -1)
        start_name, start_number = max(after, before_first) if after else before_first
        if name is not None and start_name != name:  # `after` is past the links with this name
            return []
        query = "links" if name is None else "named_links"
        params = {"job_id": job, "name": start_name, "number": start_number, "limit": limit}
        return [save.link(row) for row in self._database.read(query + self._suffix, params)]

    def steps(self, job: str, times: bool = False) -> list[Link]:
        query, convert = ("timed_steps", save.timed_link) if times else ("steps", save.link)
        return list(map(convert, self._database.read(query + self._suffix, {"job_id": job})))
