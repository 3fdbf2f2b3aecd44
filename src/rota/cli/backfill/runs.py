"""A run of `rota send --from`: the ids of its jobs, and where it resumes.

A row's job id follows from the run and the row's position. The store therefore shows how far a run got, even after `kill -9`,
and an insert that is repeated adds nothing.
"""

from __future__ import annotations

import re
import secrets
from dataclasses import dataclass, field
from typing import NamedTuple

import click

from rota._utils.clock import Micros
from rota._utils.ids import derived_id
from rota.app import Rota
from rota.cli.loader.options import current_time

_TOKEN = re.compile(r"([0-9a-f]{1,14})-([0-9a-f]{12})-([0-9a-f]{12}):([0-9]{1,15})(\+?)")


class Sent(NamedTuple):
    """A row whose job may be shared with other calls of the same key."""

    job_id: str
    args_hash: int
    """Identifies the row's arguments as they were sent. Their encoding may differ each time."""


@dataclass
class Backfill:
    started: Micros
    nonce: str
    digest: str
    """Identifies the task and the rows."""
    done: int = 0
    """The number of rows, from the first, that are known to be enqueued."""
    is_exact: bool = True
    """Whether no later row can have been enqueued."""
    duplicates: int = 0
    """How many rows of this process found their key taken."""
    replaced: int = 0
    """How many of those rows replaced the arguments of the job that had the key."""
    sent: dict[str, Sent] = field(default_factory=dict)
    """With `--wait`, the duplicate and debounced rows of this process, by their `job_id`."""

    @classmethod
    def start(cls, app: Rota, digest: str) -> Backfill:
        return cls(current_time(app), secrets.token_hex(6), digest)

    @classmethod
    def parse(cls, token: str) -> Backfill:
        if (found := _TOKEN.fullmatch(token.strip())) is None:
            raise click.BadParameter(f"{token!r} is not a token: copy the one that the interrupted command printed")
        return cls(int(found[1], 16), found[2], found[3], int(found[4]), not found[5])

    def token(self, *, exact: bool = True) -> str:
        return f"{self._name}:{self.done}{'' if exact and self.is_exact else '+'}"

    def job_id(self, position: int) -> str:
        return derived_id(self.started, self.nonce, position)

    def catch_up(self, app: Rota, total: int, chunk: int, retention: Micros) -> None:
        """Advance past the last row that has a job. Chunks are atomic and in order, so all rows before it were enqueued."""
        for end in range(total, self.done, -chunk):
            positions = {self.job_id(position): position for position in range(max(self.done, end - chunk), end)}
            if found := app.store.get(list(positions)):
                self.done, self.is_exact = max(positions[row.id] for row in found) + 1, False
                break
        if not self.is_exact and self.done < total and current_time(app) - self.started >= retention:
            raise click.ClickException(
                f"at least the first {self.done} of {total} rows were enqueued, but later jobs may have finished and been "
                "deleted since, because the run is older than the task's retention (keep_succeeded, keep_failed or "
                f"keep_cancelled). Find the number N of rows that were enqueued, and pass --resume {self._name}:N"
            )
        self.is_exact = True

    @property
    def _name(self) -> str:
        return f"{self.started:x}-{self.nonce}-{self.digest}"
