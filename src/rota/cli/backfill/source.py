"""The input of `rota send --from`: a private copy of the file, and the job for each of its rows."""

from __future__ import annotations

import hashlib
import math
import stat
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any, BinaryIO, cast

import click
from msgspec.structs import replace

from rota._utils.formats import plural
from rota.cli.output.console import echo
from rota.errors import ArgumentsError
from rota.files import ReadOptions, Row, Rows, read_rows
from rota.files.conventions import find_conventions
from rota.files.written import is_listing
from rota.model import NewJob
from rota.tasks.limits.registry import LimitRegistry
from rota.tasks.redaction.placeholders import check_arguments
from rota.tasks.task import BoundTask

_MAX_REPORTED = 10
_BLOCK = 1 << 16
_CHUNK_ROWS, _CHUNK_SIZE = 1_000, 4_000_000
"""The most rows, and characters of arguments, in one transaction."""


@contextmanager
def snapshot(path: str) -> Iterator[BinaryIO]:
    """Yield a temporary copy of a file or of stdin, so that every pass reads the rows that were checked.

    A regular file is copied at once. Other input may never end, so it is copied only as far as it is read.
    """
    with ExitStack() as stack:
        with _copying(path):
            file = stack.enter_context(click.open_file(path, "rb"))
            copy = _Copy(path, file, stack.enter_context(tempfile.TemporaryFile()))
            if (before := _version(path)) is not None:
                copy.extend(math.inf)
                if _version(path) != before:
                    raise click.ClickException(f"{path} changed while it was read: wait until it is complete")
        yield cast(BinaryIO, copy)


class _Copy:
    """A seekable copy of a stream, which grows as it is read."""

    def __init__(self, path: str, source: IO[bytes], copy: IO[bytes]) -> None:
        self._path, self._source, self._copy = path, source, copy
        self._size = self._position = 0
        self._is_complete = False

    def seek(self, position: int) -> None:
        self._position = position

    def read(self, size: int) -> bytes:
        self.extend(self._position + size)
        self._copy.seek(self._position)
        block = self._copy.read(size)
        self._position += len(block)
        return block

    def extend(self, size: float) -> None:
        """Copy the source until it ends, or until the copy has `size` bytes."""
        while not self._is_complete and self._size < size:
            with _copying(self._path):
                block = self._source.read(_BLOCK)
                self._is_complete = not block
                self._copy.seek(self._size)
                self._size += self._copy.write(block)
                self._copy.flush()


@contextmanager
def _copying(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise click.ClickException(f"cannot copy {path} to {tempfile.gettempdir()}: {error.strerror}") from None


def _version(path: str) -> tuple[int, int] | None:
    found = None if path == "-" else Path(path).stat()
    return (found.st_size, found.st_mtime_ns) if found and stat.S_ISREG(found.st_mode) else None


@dataclass
class Source:
    """`check` sets the fields that have no argument, and the conventions of `options`."""

    file: BinaryIO
    options: ReadOptions
    bound: BoundTask[..., Any]
    constants: dict[str, Any]
    total: int = field(init=False, default=0)
    chunk: int = field(init=False, default=_CHUNK_ROWS)
    digest: str = field(init=False, default="")
    columns: dict[str, None] = field(init=False, default_factory=dict)

    def rows(self) -> Rows:
        return read_rows(self.file, self.bound._task.signature, self.options, self.constants)

    def job(self, row: Row) -> NewJob:
        if row.error is not None:
            raise ArgumentsError(row.error)
        if both := self.constants.keys() & row.kwargs.keys():
            raise ArgumentsError(f"{min(both)} is in the row and in --kwargs: remove one of them")
        return self.bound._new_job((), self.constants | row.kwargs)

    def check(self) -> None:
        """Build every job without storing it. Reports the first bad rows, and raises if there are any."""
        bad, errors = self._check_rows()
        # Only a refused file is searched, so that a convention never changes a file that can be read without it.
        conventions, doubts = find_conventions(self.rows(), self.options) if bad else ((), [])
        if conventions:
            self.options = replace(self.options, conventions=conventions)
            for convention in conventions:
                echo(f"rota: {convention}", err=True)
            bad, errors = self._check_rows()
        for error in errors:
            echo(error, err=True)
        if bad:
            for doubt in doubts:
                echo(f"rota: {doubt}", err=True)
            shown = f" (the first {_MAX_REPORTED} are shown)" if bad > _MAX_REPORTED else ""
            raise click.ClickException(f"{plural(bad, 'bad row')} of {self.total}{shown}, so nothing was enqueued")
        self.file.seek(0)
        digest = hashlib.sha256(f"{self.bound._task.name} {self.total} ".encode())
        while block := self.file.read(1 << 20):
            digest.update(block)
        self.digest = digest.hexdigest()[:12]

    def _check_rows(self) -> tuple[int, list[str]]:
        """Return the number of bad rows, and the errors of the first ones."""
        task = self.bound._task
        limits = LimitRegistry()
        bad = 0
        largest = 1
        if task.limits:
            limits.add(task)
        rows = self.rows()
        errors = []
        lists_jobs = is_listing(rows.columns)
        self.total = 0
        for row in rows:
            if lists_jobs and row.cells.get("task") == task.name:
                raise click.ClickException(
                    f"the file lists jobs of {task.name}, so its columns are not their arguments: use rota jobs retry"
                )
            self.total += 1
            try:
                job = self.job(row)
                check_arguments(task._redactor, task.name, job.args)
                limits.partitions(task.name, job.args)
                limits.units(task.name, job.args)
                largest = max(largest, len(job.args))
            except ArgumentsError as error:
                if (bad := bad + 1) <= _MAX_REPORTED:
                    errors.append(row.error or f"{rows.unit} {row.line}: {error}")
        self.columns = dict.fromkeys(rows.columns)
        self.chunk = max(1, min(_CHUNK_ROWS, _CHUNK_SIZE // largest))
        return bad, errors
