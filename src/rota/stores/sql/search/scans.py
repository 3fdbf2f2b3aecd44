"""Walks the jobs of a SQL database in the order of their ids, in short reads."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import zip_longest

from rota._utils.clock import Micros, monotonic
from rota.model import FINAL, Filter, State
from rota.model.queries import ScanStep, TextFilter, TextPattern
from rota.model.workflows import NEVER
from rota.stores.base.dialect import Params
from rota.stores.sql import rows
from rota.stores.sql.feature import MIN_ID, SqlFeature

_FIRST_STEP = 500
"""Jobs examined in the first step of a scan. Each further step is normally four times as large, up to a maximum."""
_MAX_STEP = 8_000
_MAX_TEXT_STEP = 32_000
_SLOW = 0.25
"""If a step of a text scan takes more seconds than this, as it can among large arguments, the next step is smaller."""
_MAX_ID = "ffffffff-ffff-ffff-ffff-ffffffffffff"
_PATTERNS = ("first", "second", "third")
"""The names of the query parameters for the patterns of a `TextFilter`."""


class SqlScans(SqlFeature):
    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        return self.scan_from(which, before)

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        """Yield the id of each job examined, and whether the job matches. The scan resumes just past the id `start`."""
        query, first_id = ("scan_oldest", MIN_ID) if oldest_first else ("scan", _MAX_ID)
        params = _params(which, attempted)
        step = _FIRST_STEP
        while True:
            found = self._database.read(query, {**params, "before": start or first_id, "limit": step})
            yield from ((id, bool(matches)) for id, matches in found)
            if len(found) < step:
                return
            start, _ = found[-1]
            step = min(4 * step, _MAX_STEP)

    def scan_text(
        self, which: Filter, text: TextFilter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[ScanStep]:
        """Like `scan_from`, with a text filter. Yields one `ScanStep` for each read, whose duration sizes the next."""
        query, first_id = ("scan_text_oldest", MIN_ID) if oldest_first else ("scan_text", _MAX_ID)
        is_sqlite = self._database.kind == "sqlite"
        translate = _glob if is_sqlite else _regex
        # The parameters for which the filter has no pattern are `None`.
        patterns = dict(zip_longest(_PATTERNS, map(translate, text.patterns)))
        patterns["loose"] = _like(text.patterns[0], ignores_case=is_sqlite)
        params = {**_params(which, attempted), **patterns, "keeps_escaped": text.keeps_escaped}
        step = _FIRST_STEP
        while True:
            began = monotonic()
            [(examined, lowest, highest, ids)] = self._database.read(
                query, {**params, "before": start or first_id, "limit": step}
            )
            took = monotonic() - began
            start = highest if oldest_first else lowest
            if start is not None:
                matches = ids.split(",") if ids else []
                yield ScanStep(sorted(matches, reverse=not oldest_first), examined, start)
            if examined < step:
                return
            if took < _SLOW / 4:
                step = min(4 * step, _MAX_TEXT_STEP)
            elif took > _SLOW:
                step = max(step // 2, _FIRST_STEP)

    def scan_owned(self, which: Filter, owner: str, before: str | None) -> Iterator[ScanStep]:
        # `_params` sets `among_finished` only if succeeded jobs are wanted. This query needs it if any final state is wanted.
        params = {
            **_params(which, attempted=False),
            "among_finished": not FINAL.isdisjoint(which.states or FINAL),
            "owner": owner,
        }
        while True:
            found = self._database.read("scan_owned", {**params, "before": before or _MAX_ID, "limit": _FIRST_STEP})
            if not found:
                return
            ids = [id for (id,) in found]
            before = ids[-1]
            yield ScanStep(ids, len(ids), before)

    def scan_scheduled(self, which: Filter, after: tuple[Micros, str] | None) -> Iterator[tuple[Micros, str, bool]]:
        due, id = after or (-NEVER, MIN_ID)
        step = _FIRST_STEP
        while True:
            params = {"queue": which.queue, "task": which.task, "run_at": due, "before": id, "limit": step}
            found = self._database.read("scan_scheduled", params)
            for due, id, matches in found:  # the next step begins after the last `due` and `id`
                yield rows.number(due), id, bool(matches)
            if len(found) < step:
                return
            step = min(4 * step, _MAX_STEP)


def _params(which: Filter, attempted: bool) -> Params:
    """Return the parameters of a scan without a text filter.

    `among_finished` is true only if succeeded jobs are wanted, because failed and cancelled jobs have indexes of their own.
    """
    states = which.states or tuple(State)
    return dict.fromkeys((*_PATTERNS, "loose")) | {
        "states": [state.value for state in states],
        "queue": which.queue,
        "task": which.task,
        "among_live": not FINAL.issuperset(states),
        "among_finished": State.SUCCEEDED in states,
        "attempted": attempted,
        "keeps_escaped": False,
    }


def _like(pattern: TextPattern, *, ignores_case: bool) -> str:
    """Return a `like` pattern that matches at least the texts that `pattern` matches.

    Each element of `pattern` has the characters that may stand at one position. `ignores_case` is whether the database's `like`
    ignores the case of ASCII letters. `!` is the escape character.

    A position becomes `_`, which allows any character, if one of its characters is not ASCII. It also becomes `_` if it has
    several characters and `like` does not ignore case.
    """
    parts = []
    for letters in pattern:
        if not letters.isascii() or (len(letters) != 1 and not ignores_case):
            parts.append("_")
        elif letters[0] in "%_!":
            parts.append("!" + letters[0])
        else:
            parts.append(letters[0])
    return "%" + "".join(parts) + "%"


def _glob(pattern: TextPattern) -> str:
    """Return the pattern for SQLite's `glob`, in which brackets also escape a special character."""
    parts = [f"[{letters}]" if len(letters) > 1 or letters in "*?[" else letters for letters in pattern]
    return "*" + "".join(parts) + "*"


def _regex(pattern: TextPattern) -> str:
    """Return the regular expression for Postgres. It is ASCII, so that a database of any encoding accepts it."""
    parts = []
    for letters in pattern:
        escaped = "".join(f"\\U{ord(letter):08x}" for letter in letters)
        parts.append(f"[{escaped}]")
    return "".join(parts)
