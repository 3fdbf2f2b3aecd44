"""Makes a call of `Store.admit` on SQLite take as many round trips as it does on Postgres or Redis.

The simulated link charges each call one round trip. At that price, any worker would reach its limits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.model import AdmissionResult
from rota.stores.base.dialect import QueryCall, Row
from rota.stores.sql.database import Database, Send
from rota.stores.sql.limits import store as sql_limits
from rota.stores.sql.limits.admit import admit_jobs
from rota.stores.sql.limits.claim import ClaimStep
from simulation.deployments.drawing import Deployment
from simulation.kernel import Kernel

Transaction = Callable[[Send, Send], ClaimStep]


@contextmanager
def distant_admission(kernel: Kernel, deployment: Deployment) -> Iterator[None]:
    """Charge the transactions of `Store.admit` the round trips of the deployment's store, until the block ends."""
    distant = {"postgres": _AsOnPostgres, "redis": _AsOnRedis}[deployment.store]

    def admit(database: Database, *arguments: Any) -> AdmissionResult:
        return admit_jobs(distant(database, kernel, deployment.round_trip), *arguments)

    with patch.object(sql_limits, "admit_jobs", admit):
        yield


class _DistantDatabase:
    """The real database, for one call of `Store.admit`. It sleeps around a transaction, since SQLite has one connection."""

    reads_before_locking = False

    def __init__(self, database: Database, kernel: Kernel, round_trip: float) -> None:
        self._database = database
        self._kernel = kernel
        self._round_trip = round_trip
        self._prepaid = 1
        """The round trips that the link charges, and that no transaction has used yet."""
        self._sends = 0
        """How often the last transaction sent queries."""

    def _run(self, transaction: Transaction) -> ClaimStep:
        def counted(send: Send) -> Send:
            def send_and_count(calls: Sequence[QueryCall]) -> list[list[Row]]:
                self._sends += 1
                return send(calls)

            return send_and_count

        self._sends = 0
        return self._database.fast_transaction(lambda send, commit: transaction(counted(send), counted(commit)))

    def _wait(self, round_trips: float) -> None:
        self._kernel.sleep(max(0, round_trips - self._prepaid) * self._round_trip)
        self._prepaid = 0


class _AsOnPostgres(_DistantDatabase):
    """Each batch of queries takes a round trip. The whole transaction takes effect after the first one."""

    def fast_transaction(self, transaction: Transaction) -> ClaimStep:
        self._wait(1.5)  # half a round trip is the previous reply, or the link's reply at the end of the call
        step = self._run(transaction)
        self._wait(self._sends - 1.5)
        if not step.next_in:
            return step
        # Postgres reads its clock for this value one round trip later.
        return replace(step, next_in=max(1, step.next_in - round(self._round_trip * SECOND)))


class _AsOnRedis(_DistantDatabase):
    """A claim takes one or two scripts. A recheck of partitions is part of the first."""

    def fast_transaction(self, transaction: Transaction) -> ClaimStep:
        step = self._run(transaction)
        if not step.due:
            self._wait(min(2, self._sends))
        return step
