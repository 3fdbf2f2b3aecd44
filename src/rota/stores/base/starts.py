"""The store role that records which claimed jobs have started."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from rota.model import Start, StartResult


class StartStore(Protocol):
    """A store that records starts. Optional: `Feature.STARTS`. Its other operations follow these rules.

    - `lost` releases a job on its last attempt if its worker has `records_starts` and this claim has no recorded start. The
      attempt does not count, and the job is not returned, though it counts toward the limit of the call.
    - A start with `at_most_once` stays in force until the job finishes, or `finish` records `Again`, `Snoozed` or a `Released`
      that has `withdraws_start`. Meanwhile `lost`, `leave` and `reconcile` fail the job instead of requeuing it, with the
      attempt outcome `lost` and a reason that begins with "interrupted: ". A requested cancellation still comes first.
    - `workers` reports `records_starts`, and `dump` and `load` transfer `ExportedJob.start`.
    - The first start with `at_most_once` shuts out older workers (`GatedStore`).
    """

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        """Record that these jobs start now, and return a result for each, in order. Repeating a start changes nothing.

        A start with `at_most_once` is durable on return, and so is its claim. Any other survives the death of the worker, but
        like a claim it need not survive a crash of the store.
        """
        ...
