"""The argument and the work of the ordinary job, for every library."""

from __future__ import annotations

import logging
import sys
from datetime import UTC, datetime
from decimal import Decimal

import tally
from pydantic import BaseModel

log = logging.getLogger("shop")
log.setLevel(logging.INFO)


class Line(BaseModel):
    sku: str
    price: Decimal


class Order(BaseModel):
    id: int
    at: datetime
    lines: list[Line]


ORDER = Order(id=1, at=datetime.now(UTC), lines=[Line(sku=f"s{n}", price=Decimal("9.90")) for n in range(10)])


def log_to_stderr() -> None:
    """Write the job's log line through the same plain handler, whatever logging the library's worker configures."""
    handler = logging.StreamHandler(sys.__stderr__)  # some workers replace `sys.stderr` with a pipe or a logger
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s %(message)s"))
    log.addHandler(handler)
    log.propagate = False


def ship(order: Order) -> None:
    log.info("order %s", order.id)
    tally.body()
