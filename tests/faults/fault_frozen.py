"""A worker of `fault_limited` that freezes itself once in the middle of a claim, while it holds the partition's lock."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Sequence

import fault_limited

from rota.stores.base.dialect import QueryCall, Row
from rota.stores.postgres import stalled
from rota.stores.postgres.session import Transaction

stalled._IDLE_TIMEOUT = "1s"
send = Transaction.send


def freezing(exchange: Transaction, calls: Sequence[QueryCall]) -> list[list[Row]]:
    results = send(exchange, calls)
    if any(name == "lock_partitions" for name, _ in calls):
        Transaction.send = send  # type: ignore[method-assign]
        os.kill(os.getpid(), signal.SIGSTOP)
        time.sleep(0.2)  # the signal may stop another thread first
    return results


if __name__ == "__main__":
    Transaction.send = freezing  # type: ignore[method-assign]
    sys.modules["fault_limited"] = fault_limited
    sys.exit(fault_limited.main())
