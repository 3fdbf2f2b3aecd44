"""`rota send --from --wait`: writes each row with the outcome of its job, in the order of the file."""

from __future__ import annotations

import json
import math
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import islice
from typing import Any, NamedTuple

from rota._utils.clock import monotonic
from rota._utils.progress_bar import ProgressBar
from rota.app import Rota
from rota.cli.backfill.runs import Backfill
from rota.cli.backfill.source import Source
from rota.cli.commands.jobs.wait import lacks_result
from rota.cli.output.console import echo
from rota.cli.output.csv import write_csv, write_json_lines
from rota.cli.output.secrets import redactor_of
from rota.codec.cells.row_fields import fold
from rota.errors import StoreUnavailable
from rota.files import Row, Rows
from rota.files.columns import targets_of
from rota.files.written import INEXACT, OUTCOME, READ_WITH, added_name, needed_options
from rota.model import JobRow, State
from rota.model.states import WAITING
from rota.tasks.job_record import decode_payload
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.texts import without_url_passwords
from rota.tasks.redaction.values import REDACTED, masked_json

_MIN_POLL, _MAX_POLL = 0.02, 1.0
_EXPLAIN_AFTER = 10.0
"""Seconds without an outcome after which the command says why the first job has not started."""
_MAX_READ = 200
"""The most jobs in one read. Each may have a large result."""
_GONE = "the job was deleted before its outcome was read"
_GONE_OR_TAKEN = f"the row's key was taken, or {_GONE}"
_OTHER_ARGUMENTS = "the job with this row's key succeeded with other arguments"
_MAYBE_REPLACED = "the job succeeded, but a later call may have replaced this row's arguments"


class _Outcome(NamedTuple):
    """The values of the columns in `OUTCOME`."""

    status: str
    result: Any
    error: str | None
    job_id: str


def count_unsuccessful(counts: Counter[str]) -> int:
    """Return how many rows are not done. A duplicate is done, because the job with its key has succeeded."""
    return counts.total() - counts[State.SUCCEEDED.value] - counts["duplicate"]


class Outcomes:
    def __init__(self, app: Rota, source: Source, run: Backfill, as_json: bool) -> None:
        self._app, self._source, self._run, self._as_json = app, source, run, as_json
        self._redactor = redactor_of(app)
        self._renamed = {fold(column): name for column, name in source.options.rename_column}
        self._read_with = needed_options(source.bound._task.signature, source.options.for_outcomes(), list(source.columns))
        self._bar = ProgressBar(source.bound._task.name, source.total)
        self._explain_at = monotonic() + _EXPLAIN_AFTER
        self._counts: Counter[str] = Counter()

    def write(self) -> Counter[str]:
        """Wait for all jobs, and return their number by status."""
        table = self._source.rows()
        rows = enumerate(table)
        has_note = not self._as_json and bool(self._read_with or not all(map(table.fits_csv, table)))
        if not self._as_json:
            write_csv([self._header([*OUTCOME, *[READ_WITH] * has_note])])
        try:
            while window := {self._run.job_id(at): row for at, row in islice(rows, min(_MAX_READ, self._source.chunk))}:
                outcomes = self._finished(window)
                if self._as_json:
                    write_json_lines(
                        {"line": row.line, "row": self._json_row(row.cells)} | outcomes[id]._asdict()
                        for id, row in window.items()
                    )
                else:
                    write_csv(self._csv_row(row, outcomes[id], table if has_note else None) for id, row in window.items())
        finally:
            self._bar.close()
        return self._counts

    def _header(self, added: list[str]) -> list[str]:
        """An added column is not named like a parameter, which it would fill if the file were sent again."""
        source = self._source
        targets = targets_of(source.bound._task.signature, source.options, source.constants)
        taken = {*source.columns, *(name for name in added if any(target.name_for(name) for target in targets))}
        return [*source.columns, *(added_name(name, taken) for name in added)]

    def _csv_row(self, row: Row, outcome: _Outcome, table: Rows | None) -> list[object]:
        note = [] if table is None else [self._read_with if table.fits_csv(row) else INEXACT]
        return [*self._cells(row.cells), *outcome, *note]

    def _finished(self, rows: Mapping[str, Row]) -> dict[str, _Outcome]:
        """Wait until the jobs of these rows have finished or are gone."""
        ids = list(rows)
        done: dict[str, _Outcome] = {}
        pause, is_unavailable = _MIN_POLL, False
        while True:
            try:
                job_ids = {self._job_id(id) for id in ids}
                found = {job.id: job for job in self._app.store.get(list(job_ids))}
                self._explain_delay(self._job_id(ids[0]), found.values())
            except StoreUnavailable as error:  # the jobs are safe, so wait for the store
                if not is_unavailable:
                    echo(f"rota: waiting for the store: {error}", err=True)
                is_unavailable = True
            else:
                for id in ids:
                    if (job := found.get(self._job_id(id))) is None or job.state.final:
                        done[id] = self._outcome(id, rows[id], job)
                        self._counts[done[id].status] += 1
                        pause = _MIN_POLL
                        self._explain_at = math.inf
                ids = [id for id in ids if id not in done]
                is_unavailable = False
            self._bar.update(self._counts.total(), count_unsuccessful(self._counts), None)
            if not ids:
                return done
            time.sleep(pause := min(pause * 1.5, _MAX_POLL))

    def _explain_delay(self, first: str, jobs: Iterable[JobRow]) -> None:
        if monotonic() >= self._explain_at:
            self._explain_at = math.inf
            if {job.state in WAITING for job in jobs} == {True}:
                echo(f"rota: no job has started yet: see rota jobs explain {first}", err=True)

    def _job_id(self, id: str) -> str:
        """Return the id of a row's own job, or of the job that had its key."""
        sent = self._run.sent.get(id)
        return id if sent is None else sent.job_id

    def _outcome(self, id: str, row: Row, job: JobRow | None) -> _Outcome:
        options = self._source.bound._options
        sent = self._run.sent.get(id)
        if job is None:
            return _Outcome("unknown", None, _GONE_OR_TAKEN if options.has_key else _GONE, self._job_id(id))
        secrets = JobSecrets(self._redactor, job, self._app.store)
        if job.state is not State.SUCCEEDED:
            return _Outcome(job.state.value, None, secrets.delivered_text(job.reason), job.id)
        if sent is not None and sent.args_hash != hash(job.args):
            return _Outcome("duplicate", None, _OTHER_ARGUMENTS, job.id)
        if sent is None and options.replace and self._source.job(row).args != job.args:  # it was sent before `--resume`
            return _Outcome("unknown", None, _MAYBE_REPLACED, job.id)
        if lacks_result(self._app, job):
            return _Outcome("no_result", None, secrets.delivered_text(job.reason), job.id)
        return _Outcome(job.state.value, decode_payload(secrets.delivered_result()), None, job.id)

    def _json_row(self, cells: Mapping[str, Any]) -> dict[str, object]:
        """A cell that is a list or an object stays one."""
        shown = {column: self._cell(column, value) for column, value in cells.items()}
        nested = (column for column, value in cells.items() if isinstance(value, dict | list))
        return shown | {column: decode_payload(str(shown[column])) for column in nested}

    def _cells(self, cells: Mapping[str, Any]) -> list[object]:
        return [self._cell(column, cells.get(column)) for column in self._source.columns]

    def _cell(self, column: str, value: object) -> object:
        value = self._redacted(column, value)
        if self._renamed and (name := self._renamed.get(fold(column))):
            value = self._redacted(name, value)
        return without_url_passwords(value) if isinstance(value, str) and self._redactor.hides else value

    def _redacted(self, name: str, value: object) -> object:
        text = json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, dict | list) else value
        if isinstance(text, str) and isinstance(decode_payload(text), dict | list):
            return masked_json(text, self._redactor.step(name, text))
        plain = decode_payload(value) if isinstance(value, str) else value
        return REDACTED if self._redactor.is_secret(name, plain) else value
