"""Stores the last request to each worker name, so that the request also reaches a worker that a supervisor starts later.

The supervisor cannot pass the request on, because the supervisor never opens the store.
"""

from __future__ import annotations

import logging
from collections.abc import Collection

from msgspec import Struct

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.rules.history.series import SUPERVISOR_REQUESTS, position_of
from rota.stores.base import Store
from rota.stores.shared.series import encoded, series_table

log = logging.getLogger("rota")


class SupervisorRequest(Struct, frozen=True):
    name: str
    """The name of a supervisor or of one of its workers, or `*`."""
    request: str
    at: Micros


def save_request(store: Store, request: SupervisorRequest) -> None:
    try:
        if (table := series_table(store)) is not None:
            table.put(encoded(SUPERVISOR_REQUESTS, position_of(request.name), request))
    except StoreUnavailable:
        raise
    except StoreError as error:  # a database role may lack the grant
        log.warning("the request does not reach a supervised worker that is restarting: %s", error)


def last_request(store: Store, names: Collection[str]) -> SupervisorRequest | None:
    """Return the latest request to any of these names."""
    if (table := series_table(store)) is None:
        return None
    try:
        requests = table.records(SUPERVISOR_REQUESTS, SupervisorRequest, map(position_of, names))
    except StoreUnavailable:
        raise
    except StoreError as error:  # a database role may lack the grant
        log.warning("cannot read the requests that were made while this worker started: %s", error)
        return None
    found = [each for each in requests if each.name in names]
    return max(found, key=lambda each: each.at, default=None)
